//! API operations for those who run a cluster: tokens, invitations, the audit log, and getting pins and content back.

use super::{
    BoxFuture, BoxStream,
    api_error::ApiError,
    content::LongCid,
    follower_api::{FollowerHealth, FollowersReport, Opened},
    history::{HistoryReport, PruneOptions},
};
use crate::disk::{DiskAction, DiskReport};
use crate::takedown::{Takedown, Takedowns};
use crate::{
    Multiaddr, PeerId, Pin, PinKey, UnixMillis,
    access::{Caller, Grant, Rights},
    backup::{Backup, BackupKeys, Contents},
    claims::Owner,
    pinset::removed::Removed,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use zeroize::Zeroizing;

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

/// How much of a pin's content the running peers still have, pinned or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Presence {
    /// Nobody has its root.
    Gone,
    /// Each peer lacks some of its blocks.
    Partial,
    /// A peer that may have it has not said so, or has not looked at all blocks in time.
    Unknown,
    /// A peer has all its blocks.
    Whole,
}

/// The result of inviting.
pub struct Invited {
    /// The word for the newcomer.
    pub word: Zeroizing<String>,
    /// What the operator should know.
    pub notes: Vec<String>,
}

impl std::fmt::Debug for Invited {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Invited").field("notes", &self.notes).finish_non_exhaustive()
    }
}

/// Names a token. Each tenant has names of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenName {
    /// Whose token it is; `None` for one of the operator.
    pub tenant: Option<Owner>,
    /// Its name.
    pub name: String,
}

/// What is known of a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownToken {
    /// Its name.
    pub name: String,
    /// What it allows.
    pub grant: Grant,
    /// When one of the running peers last took it.
    pub last_used: Option<UnixMillis>,
}

/// The operations.
pub trait OperatorApi: Send + Sync + 'static {
    /// Returns whose token this is; `None` if it is unknown, revoked or expired. Does not block.
    fn caller_of(&self, token: &str) -> Option<Caller>;

    /// Comes before [`OperatorApi::caller_of`]. A follower has no tokens, and asks a trusted peer here.
    fn look_up_token(&self, token: &str) -> Option<BoxFuture<'static, ()>>;

    /// Restricts trust, and makes the copies of followers extra.
    fn open_to_followers(&self) -> BoxFuture<'_, Result<Opened, ApiError>>;

    /// Lists the followers, and what they cover.
    fn followers(&self) -> BoxFuture<'_, Result<FollowersReport, ApiError>>;

    /// Says how this peer is doing as a follower.
    fn follower_health(&self) -> BoxFuture<'_, Result<FollowerHealth, ApiError>>;

    /// Makes a token that holds on all peers, and returns it. Only its hash is stored.
    fn create_token(
        &self,
        name: TokenName,
        rights: Rights,
        lifetime: Option<Duration>,
    ) -> BoxFuture<'_, Result<Zeroizing<String>, ApiError>>;

    /// Lists all tokens or those of a tenant, by name, expired ones too.
    fn tokens(&self, tenant: Option<Owner>) -> BoxFuture<'_, Vec<KnownToken>>;

    /// Revokes a token. All running peers know it when this returns.
    fn revoke_token(&self, name: TokenName) -> BoxFuture<'_, Result<(), ApiError>>;

    /// Makes an invitation for a trusted member, or for a follower.
    fn invite(&self, follower: bool) -> BoxFuture<'_, Result<Invited, ApiError>>;

    /// Writes to the audit log that a request has changed something other than a pin.
    fn record(&self, by: &Caller, request: String);

    /// Reports what the history of the pinset costs, and what holds up its pruning.
    fn history(&self) -> BoxFuture<'_, Result<HistoryReport, ApiError>>;

    /// Begins to prune the history on all peers. Returns the report from before.
    fn prune(&self, options: PruneOptions) -> BoxFuture<'_, Result<HistoryReport, ApiError>>;

    /// Catches up with the other writers, and streams one snapshot of the pins and tables.
    fn backup(&self, keys: BackupKeys) -> BoxFuture<'_, Result<Backup, ApiError>>;

    /// Counts what this peer's store has, and names what else is on this peer. It asks no other peer.
    fn backup_preview(&self) -> BoxFuture<'_, Result<(Contents, Vec<String>), ApiError>>;

    /// Reads the audit logs of all peers.
    fn audit(&self, query: AuditQuery) -> BoxFuture<'_, Result<AuditTrail, ApiError>>;

    /// Streams the pins that can be restored, of the operator or of a tenant.
    fn removed(&self, tenant: Option<Owner>) -> BoxStream<'static, Result<Vec<Removed>, ApiError>>;

    /// Pins a removed pin again, as it was.
    fn restore(&self, key: PinKey, by: Caller) -> BoxFuture<'_, Result<Pin, ApiError>>;

    /// Looks for the blocks of these pins, which may be removed ones. Answers in the same order.
    fn presence(&self, keys: Vec<PinKey>) -> BoxFuture<'_, Result<Vec<Presence>, ApiError>>;

    /// Reads a block from this peer, or else from another.
    fn block(&self, cid: LongCid) -> BoxFuture<'_, Result<Bytes, ApiError>>;

    /// Reads the first few of `cids` that this peer stores, without hashing them. It stops before one that it cannot read.
    fn stored_blocks(&self, cids: Vec<LongCid>) -> BoxFuture<'_, Vec<Bytes>>;

    /// Like `stored_blocks`, but also asks other peers. `cids` are among the blocks below `root`.
    fn blocks_below(&self, root: LongCid, cids: Vec<LongCid>) -> BoxFuture<'_, Vec<Bytes>>;

    /// Streams the blocks of a file or folder below `root`, in the order of reading them. It ends before one that cannot be read.
    fn tree(&self, root: LongCid, cid: LongCid) -> BoxStream<'static, (LongCid, Bytes)>;

    /// Streams the first `length` bytes of a file.
    fn file(&self, root: LongCid, length: u64) -> BoxStream<'static, Result<Bytes, ApiError>>;

    /// Returns where the gateway of this peer, or that of its Kubo, listens.
    fn gateway(&self) -> BoxFuture<'_, Option<Multiaddr>>;

    /// Returns the URL under which browsers reach a gateway, if the operator has named one.
    fn gateway_url(&self) -> Option<&str>;

    /// Lists the disks of this peer, and unless `is_local` those of the trusted peers that answer.
    fn disks(&self, is_local: bool) -> BoxFuture<'_, Vec<DiskReport>>;

    /// Changes a disk of this peer.
    fn change_disk(&self, action: DiskAction, path: String) -> BoxFuture<'_, Result<(), ApiError>>;

    /// Returns the public URL of the API with this section, such as "restapi".
    fn api_url(&self, api: &str) -> Option<&str>;

    /// Denies a block on all peers, or with `None` for a reason allows it again. Returns warnings about peers that may still serve it.
    fn deny(
        &self,
        cid: LongCid,
        reason: Option<String>,
        by: Caller,
    ) -> BoxFuture<'_, Result<Vec<String>, ApiError>>;

    /// Lists what is denied, the oldest first.
    fn denied(&self) -> Vec<Takedown>;

    /// Returns the denied blocks.
    fn takedowns(&self) -> &Takedowns;
}
