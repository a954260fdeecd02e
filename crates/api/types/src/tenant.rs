//! Tenants and their usage (reference/objects.md#tenants).

use crate::Timestamp;
use cluster_core::ports::tenant_api::{Account, UsedOnDay};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

/// A tenant, and what it uses now. A limit that it does not have is `null`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Tenant {
    /// Its name.
    pub name: String,
    /// Its pins.
    pub pins: u64,
    /// The sizes of its distinct CIDs.
    pub bytes: u64,
    /// Each size times the copies that it asks for.
    pub bytes_with_copies: u64,
    /// The most pins.
    pub max_pins: Option<u64>,
    /// The most bytes, without copies.
    pub max_bytes: Option<u64>,
    /// The most copies of a pin, and their default. Without it, the peer's default factors hold.
    pub replication: Option<u64>,
    /// The most requests a second to each peer.
    pub max_requests: Option<u64>,
    /// Whether its tokens are refused.
    pub suspended: bool,
    /// When it was made.
    pub created: Timestamp,
}

impl From<&Account> for Tenant {
    fn from(Account { name, tenant, usage, .. }: &Account) -> Self {
        Self {
            name: name.clone(),
            pins: usage.pins,
            bytes: usage.bytes,
            bytes_with_copies: usage.bytes_with_copies,
            max_pins: tenant.quota.max_pins,
            max_bytes: tenant.quota.max_bytes,
            replication: tenant.replication,
            max_requests: tenant.max_requests,
            suspended: tenant.is_suspended,
            created: tenant.created.into(),
        }
    }
}

/// Settings of a tenant. One that is left out stays as it is, and `null` removes a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct TenantEdit {
    /// The most pins.
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    pub max_pins: Option<Option<u64>>,
    /// The most bytes, without copies.
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    pub max_bytes: Option<Option<u64>>,
    /// The most copies of a pin, and their default.
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    pub replication: Option<Option<u64>>,
    /// The most requests a second to each peer.
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    pub max_requests: Option<Option<u64>>,
    /// Whether its tokens are refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspended: Option<bool>,
}

fn given<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Option<u64>>, D::Error> {
    Option::deserialize(from).map(Some)
}

impl TenantEdit {
    /// Changes `tenant`.
    pub fn apply(self, tenant: &mut cluster_core::tenant::Tenant) {
        tenant.quota.max_pins = self.max_pins.unwrap_or(tenant.quota.max_pins);
        tenant.quota.max_bytes = self.max_bytes.unwrap_or(tenant.quota.max_bytes);
        tenant.replication = self.replication.unwrap_or(tenant.replication);
        tenant.max_requests = self.max_requests.unwrap_or(tenant.max_requests);
        tenant.is_suspended = self.suspended.unwrap_or(tenant.is_suspended);
    }
}

/// The most that a tenant has used on a day.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct DayUsage {
    /// The name of the tenant.
    pub tenant: String,
    /// The day in UTC, such as 2026-01-31.
    pub day: String,
    /// Its pins.
    pub pins: u64,
    /// The sizes of its distinct CIDs.
    pub bytes: u64,
    /// Each size times the copies that it asked for.
    pub bytes_with_copies: u64,
}

impl From<&UsedOnDay> for DayUsage {
    fn from((tenant, day, usage): &UsedOnDay) -> Self {
        Self {
            tenant: tenant.clone(),
            day: Timestamp::from(day.start())
                .to_string()
                .chars()
                .take_while(|letter| *letter != 'T')
                .collect(),
            pins: usage.pins,
            bytes: usage.bytes,
            bytes_with_copies: usage.bytes_with_copies,
        }
    }
}
