//! What a backup would have (reference/rest-api.md#backups).

use crate::left_out::is_zero;
use cluster_core::backup::Contents;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What one peer would put into a backup.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct BackupPreview {
    /// The number of pins.
    pub pins: u64,
    /// The number of shards of the sharded roots among them.
    #[serde(skip_serializing_if = "is_zero")]
    pub shards: u64,
    /// The number of tenants.
    pub tenants: u64,
    /// The number of tokens.
    pub tokens: u64,
    /// The number of live claims.
    pub claims: u64,
    /// The number of published and followed names.
    pub names: u64,
    /// What else the peer has, besides content.
    pub lacks: Vec<String>,
}

impl BackupPreview {
    /// Converts from the types of the port.
    pub fn new(
        Contents { pins, shards, tenants, tokens, claims, names }: Contents,
        lacks: Vec<String>,
    ) -> Self {
        Self { pins, shards, tenants, tokens, claims, names, lacks }
    }

    /// Returns the counts.
    pub fn contents(&self) -> Contents {
        let Self { pins, shards, tenants, tokens, claims, names, .. } = *self;
        Contents { pins, shards, tenants, tokens, claims, names }
    }
}
