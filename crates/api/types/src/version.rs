//! The response of `GET /version`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Version of a peer's software.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Version {
    /// The version, such as `1.1.6`.
    pub version: String,
}
