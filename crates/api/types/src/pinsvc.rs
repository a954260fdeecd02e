//! Structs for the JSON of the Pinning Service API (reference/pinning-service-api.md).

use crate::{AddrText, CidText, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The body of a pin request. Omitted fields are `None`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Pin {
    /// The CID to pin.
    pub cid: CidText,
    /// Display name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Addresses of IPFS nodes that have the content.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origins: Option<Vec<AddrText>>,
    /// Arbitrary key-value pairs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub meta: Option<BTreeMap<String, String>>,
}

/// The status of a pin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// The pin is waiting to be processed.
    #[default]
    Queued,
    /// Its content is being fetched.
    Pinning,
    /// The content is pinned.
    Pinned,
    /// The last attempt failed.
    Failed,
}

/// A pin and its status.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PinStatus {
    /// Identifies the pin in later requests.
    pub requestid: String,
    /// The pin's overall status across the cluster.
    pub status: Status,
    /// When the pin was requested. Unique per pin, because clients use this timestamp as the pagination cursor.
    pub created: Timestamp,
    /// The pin.
    pub pin: Pin,
    /// Addresses of the IPFS daemons that fetch the content. A client that has the content can connect to these
    /// daemons.
    pub delegates: Vec<AddrText>,
    /// Further information about the pin, such as why it failed.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub info: BTreeMap<String, String>,
}

/// A page of pins.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PinResults {
    /// The number of pins on this page and all following ones.
    pub count: u64,
    /// The pins of this page, newest first.
    pub results: Vec<PinStatus>,
}

/// The error object of the API.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Failure {
    /// What went wrong.
    pub error: FailureCause,
}

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FailureCause {
    /// A machine-readable error code, such as `NOT_FOUND`.
    pub reason: String,
    /// A human-readable description of the error.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub details: String,
}
