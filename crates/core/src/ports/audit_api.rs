//! API operations on the audit log (reference/access.md#the-audit-log).

use super::{BoxFuture, cluster_api::Answer};
use crate::{PeerId, access::Caller};
use serde::{Deserialize, Serialize};

/// A change that somebody has made. This is also its form on disk and between peers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AuditEntry {
    /// When, in milliseconds since 1970.
    pub time: u64,
    /// The name of the user or token; empty for a client without either.
    pub by: String,
    /// Whether `by` names a token.
    pub token: bool,
    /// `pin`, `add`, `unpin` or `restore`; otherwise the method and path of the request.
    pub action: String,
    /// The CID of the pin.
    pub cid: String,
    /// The name of the pin.
    pub name: String,
    /// The replication factors and the expiry that the pin has got.
    pub detail: String,
    /// The tenant whose pin or token it was.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub tenant: String,
}

/// Which entries of the audit log to return.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AuditQuery {
    /// Only those about this CID.
    pub cid: Option<String>,
    /// Only those whose user, token or pin has this name.
    pub name: Option<String>,
    /// Only those from this time on, in milliseconds since 1970.
    pub since: Option<u64>,
    /// Only those up to this time.
    pub until: Option<u64>,
    /// Only those of this tenant.
    pub tenant: Option<String>,
    /// Only the newest so many.
    pub limit: usize,
}

impl AuditQuery {
    /// The greatest `limit`.
    pub const MAX_LIMIT: usize = 1000;
}

/// What the peers have logged.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditTrail {
    /// The entries, newest first, each with the ID and name of the peer that took the request.
    pub entries: Vec<(AuditEntry, PeerId, String)>,
    /// The peers whose entries are missing, because they gave none.
    pub missing: Vec<PeerId>,
}

/// Writes and reads the audit log.
pub trait AuditApi: Send + Sync + 'static {
    /// Writes to the audit log that a request has changed something other than a pin.
    fn record(&self, by: &Caller, request: String);

    /// Waits until a power cut can lose none of the entries so far that remove something, or are not about a pin.
    fn sync(&self) -> BoxFuture<'_, ()>;

    /// Reads the audit logs of all peers.
    fn read(&self, query: AuditQuery) -> Answer<'_, AuditTrail>;
}
