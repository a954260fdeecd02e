//! A change of some options of a pin, and the answer to replacing a pin (reference/objects.md#pins).

use crate::{AddrText, ConvertError, PeerText, Pin, PinOptions, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;

/// The options to change. What is left out stays as it is; `null` clears an option.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct PinEdit {
    /// Display name.
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The minimum number of peers that must hold the pin. −1 means all peers, and 0 the peer's default.
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    pub replication_factor_min: Option<i32>,
    /// The maximum number of peers to allocate the pin to.
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    pub replication_factor_max: Option<i32>,
    /// Peers to prefer, if the factors call for other holders.
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    pub user_allocations: Option<Vec<PeerText>>,
    /// When the pin expires. The zero time means never.
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    pub expire_at: Option<Timestamp>,
    /// The lifetime from which `expire_at` was computed. It is sent in [`PinEdit::LIFETIME_HEADER`].
    #[serde(skip)]
    pub expire_in: Option<std::time::Duration>,
    /// Addresses of IPFS nodes that have the content.
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    pub origins: Option<Vec<AddrText>>,
    /// The keys of the metadata to set. A key with `null` is removed; all others stay.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, Option<String>>,
}

fn given<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<Option<T>, D::Error> {
    Ok(Some(Option::deserialize(from)?.unwrap_or_default()))
}

impl PinEdit {
    /// The header that lets the peer date the expiry by its own clock. Unlike a key of the body, 0.6.0 ignores it.
    pub const LIFETIME_HEADER: &str = "x-expire-in";

    /// Changes `options`.
    ///
    /// # Errors
    /// When a peer ID, an address or the time is not valid.
    pub fn apply(&self, options: &mut cluster_core::PinOptions) -> Result<(), ConvertError> {
        let parsed = cluster_core::PinOptions::try_from(PinOptions {
            user_allocations: self.user_allocations.clone(),
            expire_at: self.expire_at.unwrap_or_default(),
            origins: self.origins.clone(),
            ..PinOptions::default()
        })?;
        self.name.iter().for_each(|name| options.name.clone_from(name));
        options.replication.min = self.replication_factor_min.unwrap_or(options.replication.min);
        options.replication.max = self.replication_factor_max.unwrap_or(options.replication.max);
        options.user_allocations = parsed.user_allocations;
        if self.expire_at.is_some() {
            options.expire_at = parsed.expire_at;
        }
        if self.origins.is_some() {
            options.origins = parsed.origins;
        }
        for (key, value) in self.metadata.iter().filter(|(key, _)| !key.is_empty()) {
            match value {
                Some(value) => options.metadata.insert(key.clone(), value.clone()),
                None => options.metadata.remove(key),
            };
        }
        Ok(())
    }
}

/// A pin that was just stored, and what the pin that it replaces has lost.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct StoredPin {
    /// The pin.
    #[serde(flatten)]
    pub pin: Pin,
    /// Only with the header `X-Report-Dropped`: the options that the earlier pin had, and the request did not give.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dropped: Vec<String>,
}

impl StoredPin {
    /// The header of a request that asks for `dropped`.
    pub const HEADER: &str = "x-report-dropped";
}
