//! Tokens, invitations, the audit log and removed pins (reference/objects.md#access).

use crate::{CidText, PeerText, Pin, Timestamp};
use cluster_core::{
    UnixMillis,
    pinset::removed::{KEPT_FOR, Removed},
    ports::{audit_api, restore_api},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Who the peer takes the client for.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Session {
    /// The name of the user or token; empty without either.
    pub name: String,
    /// Whether that is a token.
    pub token: bool,
    /// The tenant whose token it is; left out for the operator.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub tenant: String,
    /// What the client may do.
    #[schemars(schema_with = "crate::schemas::scopes")]
    pub scopes: Vec<String>,
    /// Whether the API refuses clients without a password or token.
    pub has_password: bool,
    /// Where the gateway of the peer, or of its Kubo, listens; empty if there is none.
    pub gateway: String,
    /// Where browsers reach a gateway: `cluster.gateway_url`, or else the domain of `api.https`.
    pub gateway_url: String,
}

/// What is known of a token.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct TokenInfo {
    /// Its name.
    pub name: String,
    /// What it may do.
    #[schemars(schema_with = "crate::schemas::scopes")]
    pub scopes: Vec<String>,
    /// When it was made.
    pub created: Timestamp,
    /// When it stops working; the zero time for never.
    pub expires: Timestamp,
    /// Whether that time has passed.
    pub expired: bool,
    /// When a running peer last took it; the zero time for never.
    pub last_used: Timestamp,
    /// The tenant whose token it is; left out for one of the operator.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub tenant: String,
}

/// An invitation to the cluster.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Invitation {
    /// The word for `init --join`. It is a secret, so `Debug` hides it.
    pub word: String,
    /// What the operator should know.
    pub notes: Vec<String>,
}

impl std::fmt::Debug for Invitation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Invitation").field("notes", &self.notes).finish_non_exhaustive()
    }
}

/// A change that somebody has made.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct AuditEntry {
    /// When.
    pub time: Timestamp,
    /// The name of the user or token; empty without either.
    pub by: String,
    /// Whether that is a token.
    pub token: bool,
    /// `pin`, `add`, `unpin` or `restore`; otherwise the method and path of the request.
    pub action: String,
    /// The CID of the pin; empty if the change is about none.
    pub cid: String,
    /// The name of the pin.
    pub name: String,
    /// The replication factors and the expiry of the pin.
    pub detail: String,
    /// The tenant whose pin or token it was; left out for the operator.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub tenant: String,
    /// The peer that took the request.
    pub peer: PeerText,
    /// Its display name.
    pub peername: String,
}

/// What the peers have in their audit logs.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct AuditTrail {
    /// The entries, newest first.
    pub entries: Vec<AuditEntry>,
    /// The peers whose entries are missing.
    pub missing: Vec<PeerText>,
}

impl From<audit_api::AuditTrail> for AuditTrail {
    fn from(trail: audit_api::AuditTrail) -> Self {
        let entries = trail.entries.into_iter().map(|(entry, peer, peername)| {
            let audit_api::AuditEntry { time, by, token, action, cid, name, detail, tenant } = entry;
            let time = UnixMillis(time).into();
            let peer = (&peer).into();
            AuditEntry { time, by, token, action, cid, name, detail, tenant, peer, peername }
        });
        Self { entries: entries.collect(), missing: trail.missing.iter().map(PeerText::from).collect() }
    }
}

/// A pin that can be restored.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct RemovedPin {
    /// The pin as it was.
    pub pin: Pin,
    /// When the peer learned of its removal.
    pub removed_at: Timestamp,
    /// Until when it can be restored.
    pub restorable_until: Timestamp,
    /// In the operator's list, the tenant whose it was.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub tenant: String,
}

impl From<&Removed> for RemovedPin {
    fn from(Removed { pin, at, owner }: &Removed) -> Self {
        Self {
            pin: pin.into(),
            removed_at: (*at).into(),
            restorable_until: at.plus(KEPT_FOR).into(),
            tenant: owner.to_string(),
        }
    }
}

/// Whether the content of a pin is still there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct ContentPresence {
    /// The root.
    pub cid: CidText,
    /// How much of it the running peers have.
    pub content: Presence,
}

/// How much of some content the running peers have, pinned or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum Presence {
    /// A peer has all its blocks.
    Whole,
    /// Each peer lacks some of its blocks.
    Partial,
    /// Nobody has its root.
    Gone,
    /// A peer that may have it has not said so, or has not looked at all blocks in time.
    #[serde(other)]
    Unknown,
}

impl From<restore_api::Presence> for Presence {
    fn from(presence: restore_api::Presence) -> Self {
        match presence {
            restore_api::Presence::Whole => Self::Whole,
            restore_api::Presence::Partial => Self::Partial,
            restore_api::Presence::Gone => Self::Gone,
            restore_api::Presence::Unknown => Self::Unknown,
        }
    }
}

/// What a path leads to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Resolved {
    /// Its CID.
    pub cid: CidText,
}
