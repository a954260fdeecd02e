//! The interfaces to Kubo's file system, of which each owner has one on each peer with an embedded node (reference/files.md).

use super::{
    BoxFuture,
    cluster_api::{Answer, ApiError},
    content::ContentBlock,
    datastore::Durability,
};
use crate::{Cid, PeerId, UnixMillis, access::Caller, claims::Owner};

/// A root of a file system that the cluster keeps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClaimedRoot {
    /// The peer on which the file system is.
    pub peer: PeerId,
    /// Whose it is.
    pub owner: Owner,
    /// Its top folder.
    pub cid: Cid,
    /// The cumulative size of that folder.
    pub size: u64,
    /// The time of the change that led to this root.
    pub changed: UnixMillis,
}

/// What a file system takes over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FilesSource {
    /// A folder.
    Root(Cid),
    /// What is new or changed in a folder.
    Changes {
        /// The folder.
        root: Cid,
        /// An earlier state of it, which was taken before.
        since: Cid,
    },
    /// The newest root that the same owner has from this peer.
    Peer(PeerId),
}

/// What the removal of a file system does about files that no other one has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Untaken {
    /// It fails, and names one.
    Refuse,
    /// It unpins them too.
    GiveUp,
}

/// A change that a client asks for.
pub struct FilesRequest {
    /// Who asks.
    pub by: Caller,
    /// What the audit log calls it.
    pub action: &'static str,
    /// The paths that it concerns. Changes with the same paths wait for each other.
    pub paths: String,
}

/// The file systems of this peer, and the roots of all.
pub trait FilesApi: Send + Sync + 'static {
    /// Returns the present root; `None` if nothing was ever written.
    fn root(&self, owner: Owner) -> Answer<'_, Option<Cid>>;

    /// Begins a change of the caller's file system.
    fn begin(&self, request: FilesRequest) -> Answer<'_, Box<dyn FilesChange>>;

    /// Lists the roots of `owner`, or of all owners. Those of one file system come oldest first.
    fn list(&self, owner: Option<Owner>) -> Answer<'_, Vec<ClaimedRoot>>;

    /// Fetches a folder, adds its entries to the top folder, and returns the new root. Idempotent.
    fn take(&self, owner: Owner, source: FilesSource) -> Answer<'_, Cid>;

    /// Ends the claims of the file system on `peer`.
    fn forget(&self, owner: Owner, peer: PeerId, untaken: Untaken, by: Caller) -> Answer<'_, ()>;
}

/// A change of a file system. It has no effect unless it is committed.
pub trait FilesChange: Send + Sync {
    /// Stores blocks, and protects them while the change lasts.
    fn put(&mut self, blocks: Vec<ContentBlock>) -> Answer<'_, ()>;

    /// Returns the root, and keeps other changes from replacing it.
    fn lock(&mut self) -> BoxFuture<'_, Option<Cid>>;

    /// Stores the last `blocks`, and sets the root with its cumulative size. If this is cancelled, it may still happen.
    fn commit(
        self: Box<Self>,
        blocks: Vec<ContentBlock>,
        root: (Cid, u64),
        durability: Durability,
    ) -> BoxFuture<'static, Result<(), ApiError>>;
}
