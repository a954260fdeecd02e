//! Copies each kind of state from the old holder of a peer's content to the new one, and lists what stays behind.

use super::MoveError;
use crate::left_behind::unpinned_blocks;
use crate::{StateError, progress::Progress};
use cluster_blockstore::Node;
use cluster_config::IpfsKind;
use cluster_core::{
    Cid, PinDepth, PinKey,
    claims::Owner,
    inventory::{KuboState, StateKind, is_pinned_by_ipfs_init},
    pinset::{
        TrackedState,
        counters::Counters,
        read::{self, TrackedCursor},
        removed,
    },
    ports::{
        ContentBlocks, Datastore, IpfsConnector, KeptBlocks,
        content::ContentBlock,
        ipfs_connector::{IpfsError, IpfsPinRequest, IpfsPinStatus},
        kept_roots::KeptRoots,
    },
    shards::RootCount,
};
use cluster_fetch::{Unavailable, copy_content};
use cluster_kubo::Kubo;
use cluster_mfs::is_empty_root;
use cluster_runtime::now;
use cluster_unixfs::cid_format::built_in;
use cluster_unixfs::cid_format::{lengthen, shorten};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{cell::Cell, sync::Arc};

/// Number of pins that are copied at once.
const AT_ONCE: usize = 4;

/// Number of pins that are read from the store at a time.
const PAGE: usize = 1024;

/// Number of uploaded blocks that are held in memory at a time.
const BLOCKS: usize = 32;

/// What the peer will not have after the move, each with its remedy.
type LeftBehind = Result<Vec<String>, MoveError>;

pub(super) struct Transfer<'a> {
    store: &'a dyn Datastore,
    kubo: Arc<Kubo>,
    node: Arc<Node>,
    target: IpfsKind,
    from: Arc<dyn IpfsConnector>,
    to: Arc<dyn IpfsConnector>,
    /// How many pins have arrived whole.
    pub(super) pins: Cell<u64>,
}

impl<'a> Transfer<'a> {
    pub(super) fn new(store: &'a dyn Datastore, kubo: Kubo, node: Node, target: IpfsKind) -> Self {
        let kubo = Arc::new(kubo);
        let node = Arc::new(node);
        let [from, to]: [Arc<dyn IpfsConnector>; 2] = match target {
            IpfsKind::Embedded => [kubo.clone(), node.clone()],
            IpfsKind::Kubo => [node.clone(), kubo.clone()],
        };
        Self { store, kubo, node, target, from, to, pins: Cell::new(0) }
    }

    pub(super) async fn run(&self) -> LeftBehind {
        let mut left = Vec::new();
        let own = match self.target {
            IpfsKind::Kubo => KuboState::default(),
            // A token for Kubo's API may allow only what the peer needs.
            IpfsKind::Embedded => self.kubo.kubo_state().await.unwrap_or_else(|error| {
                left.push(format!("any files (MFS) and keys of Kubo, which does not list them: {error}"));
                KuboState::default()
            }),
        };
        for kind in StateKind::ALL {
            left.extend(match (kind, self.target) {
                (StateKind::Pins, _) => {
                    self.copy_tracked(|state| state == TrackedState::Pinned || state.wants_pin()).await?;
                    self.copy_untracked().await?
                }
                (StateKind::SurplusCopies, _) => {
                    self.copy_tracked(TrackedState::is_kept).await.map(|()| Vec::new())?
                }
                // They are in the peer's store, which stays.
                (StateKind::UnsentChanges | StateKind::GuardedTables, _) => continue,
                (StateKind::UnpinnedUploads, IpfsKind::Kubo) => {
                    self.copy_uploads_of_node().await.map(|()| Vec::new())?
                }
                (StateKind::UnpinnedUploads, IpfsKind::Embedded) => self.copy_uploads_of_kubo().await?,
                (StateKind::MfsRoots, IpfsKind::Kubo) => self.copy_mfs_of_node().await?,
                (StateKind::KuboMfs, IpfsKind::Embedded) => self.copy_mfs_of_kubo(&own).await?,
                (StateKind::KuboKeys, IpfsKind::Embedded) => self.keys_of_kubo(own.clone())?,
                // Only the target can have them.
                (StateKind::MfsRoots, IpfsKind::Embedded)
                | (StateKind::KuboMfs | StateKind::KuboKeys, IpfsKind::Kubo) => continue,
            });
        }
        Ok(left)
    }

    /// Copies the pins whose state `is_meant`.
    async fn copy_tracked(&self, is_meant: fn(TrackedState) -> bool) -> Result<(), MoveError> {
        let progress = self.store.snapshot().and_then(|view| {
            let stored = Counters::load(&*view)?.pins();
            let sharded = RootCount::read(&*view).unwrap_or_default();
            Ok(Progress::of_pins_to_store("moving", stored).with_shards(sharded.shards))
        });
        let progress = progress.map_err(StateError::from)?;
        let mut cursor = TrackedCursor::all();
        loop {
            let page = cursor.next_page(self.store, PAGE).map_err(StateError::from)?;
            if page.is_empty() {
                return Ok(());
            }
            let copies = page.into_iter().map(async |tracked| {
                let cid = tracked.key.cid();
                let state = tracked.row.state;
                if is_meant(state) {
                    let depth = match tracked.pin {
                        Some(pin) => pin.depth,
                        None => self.from.pin_status(cid, PinDepth::DIRECT).await?.depth(),
                    };
                    if self.copy(cid, depth, state == TrackedState::Pinned).await? {
                        self.pins.update(|count| count + 1);
                    } else {
                        tracing::warn!(target: "node", %cid, "this pin is not complete yet; the cluster will fetch the rest");
                    }
                }
                progress.advance(1);
                Ok::<_, MoveError>(())
            });
            stream::iter(copies).buffer_unordered(AT_ONCE).try_collect::<()>().await?;
        }
    }

    /// Copies the pins that the store does not know to be here, as after an import of an older export.
    async fn copy_untracked(&self) -> LeftBehind {
        let mut untracked = Vec::new();
        let mut staying = Vec::new();
        let mut left = Vec::new();
        for status in [IpfsPinStatus::Recursive, IpfsPinStatus::Direct] {
            let mut pins = self.from.pin_ls(status);
            while let Some(pin) = pins.try_next().await? {
                let state = self.state_of(&pin.cid)?;
                if state.is_none_or(|state| state == TrackedState::Remote)
                    && !is_pinned_by_ipfs_init(&pin.cid)
                {
                    untracked.push((pin.cid, status.depth(), state.is_some()));
                }
            }
        }
        for (cid, depth, is_in_pinset) in untracked {
            // Other programs may use that Kubo. Their pins must neither fill the node nor be published by it.
            if self.target == IpfsKind::Embedded && !is_in_pinset {
                if !self.kubo.is_guard(lengthen(&cid)).await?
                    && !self.to.pin_status(cid, depth).await?.satisfies(depth)
                {
                    staying.push(cid);
                }
            } else if self.try_copy(cid, depth).await? {
                self.pins.update(|count| count + 1);
            } else {
                left.push(format!("the pin {cid}, which lacks blocks or does not fit"));
            }
        }
        left.extend(staying.first().map(|cid| {
            format!(
                "pins of Kubo that are not in the pinset: {}, such as {cid}. `ipfs dag export` and `cluster-ctl add --format \
                 car` hand one over",
                staying.len()
            )
        }));
        if self.target == IpfsKind::Kubo
            && (self.node.has_unknown_pins().await? || self.node.unclaimed_bytes() > 0)
        {
            left.push(
                "the unclaimed blocks, and any pins and files that the node has forgotten when its index was built again".to_owned(),
            );
        }
        Ok(left)
    }

    /// Describes what Kubo has, and the node still lacks after [`Transfer::run`].
    pub(super) async fn blocks_only_in_kubo(&self) -> Option<String> {
        let mut cids = Vec::new();
        let is_moved = |cid: &_| {
            built_in(cid).is_some()
                || shorten(cid).is_some_and(|cid| self.node.has_here(&cid).unwrap_or(false))
        };
        match self.kubo.each_block(None, |cid| cids.extend((!is_moved(&cid)).then(|| cid.to_bytes()))).await {
            Ok(_) => Some(
                unpinned_blocks(&self.kubo, &cids).await?
                    + ". Once the peer runs, `ipfs adopt --keep-unpinned` keeps them. It also adopts all pins that Kubo has, so run it before you remove any",
            ),
            Err(error) => Some(format!("any unpinned blocks, which Kubo does not list: {error}")),
        }
    }

    /// Returns the state of a CID on this peer, where one that was removed lately counts as being unpinned.
    fn state_of(&self, cid: &Cid) -> Result<Option<TrackedState>, StateError> {
        let view = self.store.snapshot()?;
        let key = PinKey::from_cid(cid);
        Ok(match read::tracker_row(&*view, &key)? {
            Some(row) => Some(row.state),
            None => removed::get(&*view, &key, now())?.map(|_| TrackedState::UnpinQueued),
        })
    }

    /// They arrive as uploads, and so are protected for another hour.
    async fn copy_uploads_of_node(&self) -> Result<(), MoveError> {
        for cids in self.node.uploaded_blocks().await?.chunks(BLOCKS) {
            let mut blocks = Vec::new();
            for &cid in cids {
                blocks.extend(self.node.get_block(cid).await?.map(|data| ContentBlock { cid, data }));
            }
            if !blocks.is_empty() {
                self.to.put_blocks(stream::iter(blocks).boxed()).await?;
            }
        }
        Ok(())
    }

    async fn copy_uploads_of_kubo(&self) -> LeftBehind {
        let mut left = Vec::new();
        for root in self.kubo.ended().await?.iter().flat_map(|upload| &upload.roots).filter_map(shorten) {
            if self.state_of(&root)?.is_none()
                && copy_content(root, PinDepth::RECURSIVE, self.from.clone(), self.to.clone())
                    .await?
                    .is_some()
            {
                left.push(format!("the unfinished upload of {root}. Upload it again"));
            }
        }
        Ok(left)
    }

    async fn copy_mfs_of_node(&self) -> LeftBehind {
        let mut left = Vec::new();
        for (owner, root) in self.node.all().await?.into_iter().filter(|(_, root)| !is_empty_root(&root.cid))
        {
            let cid = root.cid;
            let is_operators = owner.is_empty();
            let whose = match is_operators {
                true => "the operator".to_owned(),
                false => owner.parse::<Owner>().map_or(owner, |tenant| tenant.to_string()),
            };
            let why = if !self.try_copy(cid, PinDepth::RECURSIVE).await? {
                format!("their root {cid} lacks blocks or does not fit")
            } else if !is_operators {
                format!(
                    "Kubo has pinned their blocks, but serves no tenant's MFS. On a peer with a node, run `cluster-ctl files \
                     take --tenant {whose} --root {cid}`"
                )
            } else if let Err(error) = self.kubo.add_to_mfs(&cid).await {
                format!(
                    "Kubo has pinned their blocks, but `ipfs files cp` from /ipfs/{cid} has failed: {error}"
                )
            } else {
                eprintln!(
                    "the operator's files are in Kubo's MFS now. The cluster does not copy later changes of them."
                );
                continue;
            };
            left.push(format!("the files (MFS) of {whose}: {why}"));
        }
        Ok(left)
    }

    /// Only a running peer can merge them with the files that it may have, and claim the result.
    async fn copy_mfs_of_kubo(&self, own: &KuboState) -> LeftBehind {
        let Some(root) = &own.mfs_root else { return Ok(Vec::new()) };
        let why = match root.parse() {
            Ok(cid) if self.try_copy(cid, PinDepth::RECURSIVE).await? => {
                format!(
                    "the node has pinned their blocks. Start the peer, and run `cluster-ctl files take --root {root}`"
                )
            }
            _ => format!("their root {root} lacks blocks or does not fit"),
        };
        Ok(vec![format!("Kubo's files (MFS): {why}")])
    }

    /// Kubo's API gives no private keys.
    fn keys_of_kubo(&self, own: KuboState) -> Result<Vec<String>, StateError> {
        let own = cluster_core::naming::read::without_imported_keys(&*self.store.snapshot()?, own)?;
        let remedy = "`ipfs key export` and `cluster-ctl name import` hand one over";
        Ok(Vec::from_iter(
            (!own.keys.is_empty()).then(|| format!("Kubo's IPNS keys: {}. {remedy}", own.key_names())),
        ))
    }

    /// Like [`Self::copy`], for content that the peer can run without.
    async fn try_copy(&self, cid: Cid, depth: PinDepth) -> Result<bool, MoveError> {
        match self.copy(cid, depth, false).await {
            Err(
                MoveError::Incomplete { .. }
                | MoveError::Ipfs(
                    IpfsError::NoSpace { .. } | IpfsError::NoSpaceWithFailedDisk | IpfsError::DiskFull { .. },
                ),
            ) => Ok(false),
            copied => copied,
        }
    }

    /// Copies what there is of a DAG, and pins it if it is whole. Returns whether it is.
    async fn copy(&self, root: Cid, depth: PinDepth, must_be_whole: bool) -> Result<bool, MoveError> {
        if self.to.pin_status(root, depth).await?.satisfies(depth) {
            return Ok(true);
        }
        match copy_content(root, depth, self.from.clone(), self.to.clone()).await? {
            Some(Unavailable { cid, failure }) if must_be_whole || failure.is_some() => {
                let why = match failure {
                    Some(failure) => failure.0,
                    None if self.kubo.denies(cid).await => format!("it {}", crate::kubo_setup::DENIED),
                    None => "it is not stored".to_owned(),
                };
                Err(MoveError::Incomplete { root: root.into(), block: cid.into(), why })
            }
            Some(_) => Ok(false),
            None => {
                let request = IpfsPinRequest {
                    cid: root,
                    depth,
                    origins: Vec::new(),
                    update_from: None,
                    holders: Default::default(),
                };
                match self.to.pin(request, Arc::new(drop)).await {
                    Err(IpfsError::BadContent { .. } | IpfsError::Api { .. }) if !must_be_whole => Ok(false),
                    pinned => Ok(pinned.map(|()| true)?),
                }
            }
        }
    }
}
