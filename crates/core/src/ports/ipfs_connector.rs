//! The interface to this peer's IPFS daemon (reference/behaviour.md#calls-to-ipfs).

pub use super::{
    content::ContentBlock,
    ipfs_error::{IpfsError, says_damaged, says_no_room, says_not_fetched},
};

use super::content::LongCid;
use super::{BoxFuture, BoxStream, ContentBlocks, kept_blocks::KeptBlocks};
use crate::{PinDepth, UnixMillis};
use cid::Cid;
use libp2p_identity::PeerId;
use multiaddr::Multiaddr;
use std::sync::Arc;

/// Identity of an IPFS daemon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IpfsId {
    /// Peer ID of the daemon.
    pub id: PeerId,
    /// The daemon's addresses, each ending in `/p2p/<id>`. Addresses that fail to parse are omitted.
    pub addresses: Vec<Multiaddr>,
}

/// How a CID is pinned on the daemon (reference/objects.md#statuses).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IpfsPinStatus {
    /// Not pinned, or only pinned indirectly.
    Unpinned,
    /// The root block alone.
    Direct,
    /// The whole graph.
    Recursive,
}

impl IpfsPinStatus {
    /// Returns the status of a CID that is pinned at `depth`.
    pub fn of(depth: PinDepth) -> Self {
        if depth == PinDepth::DIRECT { Self::Direct } else { Self::Recursive }
    }

    /// Returns the depth to ask for when looking for a pin with this status.
    pub fn depth(self) -> PinDepth {
        if self == Self::Direct { PinDepth::DIRECT } else { PinDepth::RECURSIVE }
    }

    /// Returns whether this status already satisfies a request to pin at `depth`.
    pub fn satisfies(self, depth: PinDepth) -> bool {
        match self {
            Self::Unpinned => false,
            Self::Direct => depth == PinDepth::DIRECT,
            Self::Recursive => depth != PinDepth::DIRECT,
        }
    }
}

/// Who has last pinned a CID on a daemon that a follower shares with its volunteer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PinAuthor {
    /// It is not pinned.
    Nobody,
    /// The pin has this peer's name.
    ThisPeer,
    /// It has another name or none, or the daemon does not tell.
    Unknown,
}

/// One entry of the daemon's list of pins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IpfsPin {
    /// The pinned CID.
    pub cid: Cid,
    /// Whether the root alone or the whole graph is pinned.
    pub status: IpfsPinStatus,
}

/// Size of the daemon's repository, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RepoStat {
    /// Bytes that the repository uses.
    pub repo_size: u64,
    /// Bytes that the repository may use.
    pub storage_max: u64,
}

/// Progress of an in-flight pin request. The block and byte counts never decrease.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PinProgress {
    /// Blocks fetched.
    pub blocks: u64,
    /// Number of bytes fetched; `None` with Kubo versions before 0.40, which do not report it.
    pub bytes: Option<u64>,
    /// The bytes of all distinct blocks, in the last report of a pin that has walked them all.
    pub total: Option<u64>,
    /// Whether the pin is waiting for the daemon to finish a garbage collection, which blocks all pinning.
    pub waits_for_garbage_collection: bool,
    /// Set if the report is about a block that this peer has fetched. Kubo does not say where its blocks come from.
    pub fetched: Option<FetchedBlock>,
}

/// A block that has just arrived for a pin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchedBlock {
    /// Who has sent it.
    pub source: FetchSource,
    /// Its size in bytes.
    pub size: u64,
}

/// Where a block came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FetchSource {
    /// A peer of the cluster.
    Peer(PeerId),
    /// A gateway or the public network, by name.
    Outside(String),
}

/// Receives the progress of a running pin. Must not block.
pub type ProgressSink = Arc<dyn Fn(PinProgress) + Send + Sync>;

/// A request to pin a CID on the IPFS daemon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IpfsPinRequest {
    /// The root CID of the content to pin.
    pub cid: Cid,
    /// How deep below the root to pin.
    pub depth: PinDepth,
    /// Addresses of peers that are known to have the content.
    pub origins: Vec<Multiaddr>,
    /// A CID with mostly the same content. If it is pinned recursively, the daemon fetches only the difference.
    pub update_from: Option<Cid>,
    /// Says whom to ask for the blocks, and how urgent they are.
    pub holders: PinHolders,
}

/// The peers that are to hold a pin.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PinHolders {
    /// Empty if all are.
    pub allocations: Vec<PeerId>,
    /// The pin's factors.
    pub replication: crate::ReplicationFactors,
}

/// Says whether a block is taken down; `None` if none is.
pub type DeniedBlocks = Option<Arc<dyn Fn(&LongCid) -> bool + Send + Sync>>;

/// What [`IpfsConnector::keep_dag`] has found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeptDag {
    /// All blocks are stored and protected. They have so many bytes, if the daemon says so.
    Complete(Option<u64>),
    /// This block is taken down.
    Denied(Box<LongCid>),
}

/// The result of garbage collection for one block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GcItem {
    /// The block was removed.
    Removed(LongCid),
    /// A block could not be removed.
    Error(String),
}

/// The IPFS daemon of this peer, or its embedded node.
///
/// # Contract
/// * Every call has its own deadline. A slow or dead daemon delays only the caller.
/// * The number of connections is limited. A call may wait for one, within its deadline.
/// * **Idempotence.** Pinning what is pinned succeeds, and so does unpinning what is not pinned.
/// * **Cancel safety.** Dropping a future ends the request; the daemon may or may not have carried it out.
pub trait IpfsConnector: ContentBlocks {
    /// Returns the daemon's identity. Also serves as a liveness check.
    fn id(&self) -> BoxFuture<'_, Result<IpfsId, IpfsError>>;

    /// Pins a CID, reporting progress from the start of the pin request until it completes or stalls. If the CID is
    /// already pinned, no pin request is sent: Kubo would remove the pin before re-adding it, exposing the content to
    /// garbage collection. The embedded node fetches nothing by itself, and fails with [`IpfsError::MissingBlock`].
    fn pin(&self, request: IpfsPinRequest, progress: ProgressSink) -> BoxFuture<'_, Result<(), IpfsError>>;

    /// Like [`IpfsConnector::pin`], with a few verified blocks of the DAG, which the embedded node stores in the same step.
    fn pin_with(
        &self,
        request: IpfsPinRequest,
        _blocks: Vec<ContentBlock>,
        progress: ProgressSink,
    ) -> BoxFuture<'_, Result<(), IpfsError>> {
        self.pin(request, progress)
    }

    /// Checks that all blocks below `root` are stored, and protects them like those of an [upload](ContentBlocks::upload)
    /// with that root. A daemon fetches nothing for it, and fails with [`IpfsError::MissingBlock`].
    fn keep_dag(&self, root: LongCid, _denied: DeniedBlocks) -> BoxFuture<'_, Result<KeptDag, IpfsError>> {
        Box::pin(std::future::ready(Err(IpfsError::MissingBlock(root.into()))))
    }

    /// Reads a block from wherever a pin would get it, also from outside the cluster.
    fn fetch_block(&self, cid: LongCid) -> BoxFuture<'_, Result<bytes::Bytes, IpfsError>> {
        Box::pin(async move { self.get_block(cid).await?.ok_or_else(|| IpfsError::NobodyHas(cid.into())) })
    }

    /// Unpins a CID. If it is not pinned, that counts as success.
    fn unpin(&self, cid: Cid) -> BoxFuture<'_, Result<(), IpfsError>>;

    /// Queries a CID's pin status with a single `pin/ls`, restricted to the pin type that `depth` requires.
    fn pin_status(&self, cid: Cid, depth: PinDepth) -> BoxFuture<'_, Result<IpfsPinStatus, IpfsError>>;

    /// Finds out who has last pinned a CID.
    fn pin_author(&self, _cid: Cid) -> BoxFuture<'_, Result<PinAuthor, IpfsError>> {
        Box::pin(std::future::ready(Ok(PinAuthor::Unknown)))
    }

    /// Returns those of `pins` that the daemon holds. The answer rests on its disk, not only on its list of pins. Kubo is
    /// asked for many at a time.
    fn held(&self, pins: Vec<IpfsPin>) -> BoxFuture<'_, Result<Vec<IpfsPin>, IpfsError>> {
        Box::pin(async move {
            let mut held = Vec::new();
            for pin in pins {
                if self.pin_status(pin.cid, pin.status.depth()).await? == pin.status {
                    held.push(pin);
                }
            }
            Ok(held)
        })
    }

    /// Streams the daemon's pins of one kind (recursive or direct).
    fn pin_ls(&self, kind: IpfsPinStatus) -> BoxStream<'_, Result<IpfsPin, IpfsError>>;

    /// Resolves an IPFS path (`/ipfs/…`, `/ipns/…`, `/ipld/…`) to the CID it ends at.
    fn resolve(&self, path: String) -> BoxFuture<'_, Result<Cid, IpfsError>>;

    /// Connects the daemon to another one; the address ends in `/p2p/<id>`.
    fn swarm_connect(&self, address: Multiaddr) -> BoxFuture<'_, Result<(), IpfsError>>;

    /// Lists the peers the daemon is connected to.
    fn swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>, IpfsError>>;

    /// Runs garbage collection on the daemon, streaming a result for each block.
    fn collect_garbage(&self) -> BoxStream<'_, Result<GcItem, IpfsError>>;

    /// Returns a handle to the uploaded blocks that are protected from garbage collection while awaiting their pin, or
    /// `None` if this connector does not protect blocks.
    fn kept_blocks(&self) -> Option<&dyn KeptBlocks> {
        None
    }

    /// Returns whether a denylist of the daemon has the block. It then seems to be missing, even if it is stored.
    fn denies(&self, _cid: LongCid) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(false))
    }

    /// Returns when the last complete check of all blocks began, if the connector makes such checks by itself.
    fn verified_at(&self) -> Option<UnixMillis> {
        None
    }

    /// Reads blocks, and returns for each whether it is stored and intact. A damaged one is then fetched from other peers.
    fn are_intact(&self, cids: Vec<LongCid>) -> BoxFuture<'_, Result<Vec<bool>, IpfsError>> {
        Box::pin(async move {
            let mut intact = Vec::new();
            for cid in cids {
                intact.push(self.checks_reads() && self.get_block(cid).await?.is_some());
            }
            Ok(intact)
        })
    }

    /// Reads all blocks of a pin, and replaces the damaged and missing ones by those of other peers. A connector that
    /// reaches no other peers does nothing.
    fn repair(&self, _cid: Cid, _depth: PinDepth) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Returns the bytes of the [unclaimed](crate::garbage::BlockKind::Unclaimed) blocks. Does not block. Kubo has none.
    fn unclaimed_bytes(&self) -> u64 {
        0
    }

    /// Turns the unclaimed blocks into garbage, durably, and returns their bytes. Only a collection deletes them.
    fn discard_unclaimed(&self) -> BoxFuture<'_, Result<u64, IpfsError>> {
        Box::pin(std::future::ready(Ok(0)))
    }

    /// Returns whether a disk is out of service, but within its grace period. Its content and its room are expected back.
    fn awaits_disk(&self) -> bool {
        false
    }

    /// Estimates how many bytes a recursive pin of `cid` would add to those that are stored. May read a few blocks from
    /// other peers, and stores none. `None` if there is no reason to expect less than the pin's whole size.
    fn new_bytes(&self, _cid: Cid) -> BoxFuture<'_, Option<u64>> {
        Box::pin(std::future::ready(None))
    }

    /// Returns the bytes of a pin that no other pin needs; `None` if the daemon cannot tell.
    fn unshared_bytes(&self, _cid: Cid) -> BoxFuture<'_, Option<u64>> {
        Box::pin(std::future::ready(None))
    }

    /// Asks for the size of the repository.
    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat, IpfsError>>;

    /// Reads one value of the daemon's configuration by its dotted name (`Datastore.StorageMax`), as JSON text;
    /// `None` when there is no such key.
    fn config_value(&self, name: String) -> BoxFuture<'_, Result<Option<String>, IpfsError>>;
}
