//! What the operator of a service sees: owners of pins, takedowns, certificates and public URLs (reference/rest-api.md#hosting).

use crate::{CidText, Pin, Timestamp};
use cluster_core::{UnixMillis, ports::name_api::CertificateState, takedown};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A tenant that keeps a pin.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct PinOwner {
    /// The tenant.
    pub tenant: String,
    /// Its name for the pin.
    pub name: String,
}

/// A pin with the tenants that keep it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct OwnedPin {
    /// The entry of the pinset.
    #[serde(flatten)]
    pub pin: Pin,
    /// Left out if there are none, or if they were not asked for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub owners: Vec<PinOwner>,
}

/// The tenants that keep a CID.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Owners {
    /// The CID.
    pub cid: CidText,
    /// Empty if only the operator keeps it, or nobody.
    pub owners: Vec<PinOwner>,
}

/// A CID that no peer serves.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Takedown {
    /// The CID.
    pub cid: CidText,
    /// The operator's note.
    pub reason: String,
    /// The user or token that has denied it.
    pub by: String,
    /// When.
    pub time: Timestamp,
    /// In the answer to a new takedown: the peers that may still serve it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A certificate for HTTPS.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Certificate {
    /// The domain, or the IP addresses.
    pub name: String,
    /// `null` while there is no certificate.
    pub expires: Option<Timestamp>,
    /// When the next one is ordered; in the past while that is under way. `null` for the operator's own certificate.
    pub next_order: Option<Timestamp>,
    /// Why the last attempt has failed; empty if it has not.
    pub error: String,
    /// What to do about that.
    pub remedy: String,
}

/// The URLs under which other machines reach this peer. Each is empty if the peer does not know it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Endpoints {
    /// The REST API.
    pub rest: String,
    /// The Pinning Service API.
    pub pinning: String,
    /// The IPFS proxy.
    pub proxy: String,
}

impl From<[String; 3]> for Endpoints {
    fn from([rest, pinning, proxy]: [String; 3]) -> Self {
        Self { rest, pinning, proxy }
    }
}

impl From<(String, String)> for PinOwner {
    fn from((tenant, name): (String, String)) -> Self {
        Self { tenant, name }
    }
}

impl From<takedown::Takedown> for Takedown {
    fn from(takedown::Takedown { cid, reason, by, time }: takedown::Takedown) -> Self {
        Self { cid: cid.into(), reason, by, time: time.into(), warnings: Vec::new() }
    }
}

impl From<CertificateState> for Certificate {
    fn from(CertificateState { name, expires, next_order, error, remedy }: CertificateState) -> Self {
        let [expires, next_order] =
            [expires, next_order].map(|time| time.map(|time| UnixMillis(time).into()));
        Self { name, expires, next_order, error, remedy }
    }
}
