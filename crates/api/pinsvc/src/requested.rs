//! Parses the body of a request that adds or replaces a pin.

use cluster_api_types::{json, pinsvc};
use cluster_core::{Cid, Multiaddr, NotACid, Pin, PinKind, PinOptions, parse_cid};
use std::collections::BTreeMap;

pub(crate) const MAX_NAME: usize = 255;

#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestedError {
    #[error("{cause}")]
    Json { cause: String },
    #[error("cid is missing")]
    NoCid,
    #[error("cid: {0}")]
    Cid(#[from] NotACid),
    #[error("name is longer than {MAX_NAME} characters")]
    Name,
    #[error("origins: \"{text}\" is not a multiaddress: {source}")]
    Origin { text: String, source: multiaddr::Error },
}

/// A parsed pin request. Omitted fields are `None`.
#[derive(Debug)]
pub(crate) struct Requested {
    pub(crate) cid: Cid,
    name: Option<String>,
    origins: Option<Vec<Multiaddr>>,
    metadata: Option<BTreeMap<String, String>>,
}

impl Requested {
    pub(crate) fn read(body: &[u8]) -> Result<Self, RequestedError> {
        let pinsvc::Pin { cid, name, origins, meta } =
            json::from_slice(body).map_err(|error| RequestedError::Json { cause: error.to_string() })?;
        if !cid.is_defined() {
            return Err(RequestedError::NoCid);
        }
        if name.as_ref().is_some_and(|name| name.chars().count() > MAX_NAME) {
            return Err(RequestedError::Name);
        }
        let address = |text: &str| {
            text.parse().map_err(|source| RequestedError::Origin { text: text.to_owned(), source })
        };
        let origins =
            origins.map(|origins| origins.iter().map(|text| address(text)).collect()).transpose()?;
        Ok(Self { cid: parse_cid(&cid)?, name, origins, metadata: meta })
    }

    pub(crate) fn pin(self) -> Pin {
        let mut pin = Pin::new(self.cid);
        pin.options.name = self.name.unwrap_or_default();
        pin.options.origins = self.origins.unwrap_or_default();
        pin.options.metadata = self.metadata.unwrap_or_default();
        pin
    }

    /// Builds the pin of a new request. It has the options of `old` that the body leaves out.
    pub(crate) fn after(self, old: &Pin) -> Pin {
        let mut pin = Pin { depth: old.depth, ..Pin::new(self.cid) };
        let options = old.options.clone();
        pin.options = PinOptions {
            name: self.name.unwrap_or(options.name),
            origins: self.origins.unwrap_or(options.origins),
            metadata: self.metadata.unwrap_or(options.metadata),
            pin_update: None,
            ..options
        };
        if pin.options.policy_entry().is_none() {
            pin.options.set_policy(old.options.policy_entry().unwrap_or_default());
        }
        pin
    }

    /// Builds the replacement for `old`. Fields omitted from the request are inherited from `old`.
    pub(crate) fn in_place_of(self, old: &Pin) -> Pin {
        let options = &old.options;
        let has_changes = self.origins.as_ref().is_some_and(|origins| *origins != options.origins)
            || self.metadata.as_ref().is_some_and(|metadata| *metadata != options.metadata);
        if !has_changes && self.cid != old.cid {
            let mut pin = Pin::new(self.cid);
            // With `pin_update`, everything except the name is copied from the old pin when the new one is stored, and
            // the IPFS daemon fetches only the blocks that differ.
            pin.options.name = self.name.unwrap_or_default();
            pin.options.pin_update = Some(old.cid);
            return pin;
        }
        let mut pin = self.after(old);
        if old.kind == PinKind::Meta && pin.cid != old.cid {
            // Only as a new version is it sharded too, and built from the old shards before they go.
            pin.options.pin_update = Some(old.cid);
        }
        pin.options.user_allocations.clone_from(&old.allocations);
        pin
    }
}
