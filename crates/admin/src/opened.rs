//! Opens the store of a peer, upgrades its format, and records in it which peer it belongs to.

use crate::{BesideGo, StateError, go_store};
use cluster_config::{Config, ConsensusKind, Prepared};
use cluster_core::pinset::Sharing;
use cluster_core::{
    PeerId,
    pinset::{
        Backend, Writer, WriterConfig, events, format,
        mutation::LaneRule,
        store_origin::{self, StoreOrigin},
    },
    ports::{
        consensus::AppliedOn,
        datastore::{Datastore, StoreError, Tree},
    },
    tables::Change,
};
use cluster_datastore::{Generations, OpenError, StoreOptions};
use std::{
    ops::Bound,
    path::{Path, PathBuf},
    sync::Arc,
};

/// The store of a peer.
pub struct OpenedState {
    /// The store's generations: subfolders that each hold a complete store, one of which is current.
    pub generations: Generations,
    /// The open store of the current generation.
    pub store: Arc<dyn Datastore>,
    /// Folder of the store.
    pub path: PathBuf,
}

impl std::fmt::Debug for OpenedState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OpenedState").field("path", &self.path).finish_non_exhaustive()
    }
}

/// The folder, configuration and ID of the peer whose store it is.
type Owner<'a> = (&'a Path, &'a Config, PeerId);

/// What to do with a store that belongs to another peer ID.
#[derive(Clone, Copy)]
enum OtherOwner {
    Refuse,
    /// For a command that only reads the store or replaces it.
    Accept,
}

pub(crate) fn options(config: &Config) -> StoreOptions {
    StoreOptions { engine: config.datastore.engine, memory_budget: config.datastore.memory_budget.bytes() }
}

impl OpenedState {
    /// Opens the peer's store, creating an empty one if none exists.
    ///
    /// # Errors
    /// The store is corrupt, locked, written by a newer version, or belongs to another peer or consensus. Also fails,
    /// without creating anything, if the store is empty, a Go peer's state exists, and `beside_go` is `Refuse`.
    pub fn open(prepared: &Prepared, beside_go: BesideGo) -> Result<Self, StateError> {
        let path = prepared.base.join(&prepared.config.datastore.folder);
        Self::open_at(path, (&prepared.base, &prepared.config, prepared.identity.id()), beside_go)
    }

    /// Like [`OpenedState::open`], for a store at `path`.
    pub(crate) fn open_at(path: PathBuf, owner: Owner<'_>, beside_go: BesideGo) -> Result<Self, StateError> {
        Self::open_checked(path, owner, beside_go, OtherOwner::Refuse)
    }

    /// Like [`OpenedState::open`], but the store may belong to an identity that is lost.
    pub(crate) fn open_of_any_peer(prepared: &Prepared, beside_go: BesideGo) -> Result<Self, StateError> {
        let path = prepared.base.join(&prepared.config.datastore.folder);
        let owner = (prepared.base.as_path(), &prepared.config, prepared.identity.id());
        Self::open_checked(path, owner, beside_go, OtherOwner::Accept)
    }

    fn open_checked(
        path: PathBuf,
        owner: Owner<'_>,
        beside_go: BesideGo,
        other_owner: OtherOwner,
    ) -> Result<Self, StateError> {
        let kind = owner.1.consensus.kind();
        let opened = Self::open_any_at(path, owner, beside_go, other_owner).and_then(|opened| {
            opened.check_consensus(kind)?;
            Ok(opened)
        });
        match kind {
            ConsensusKind::Crdt => opened,
            ConsensusKind::Raft => opened.map_err(StateError::of_member),
        }
    }

    /// Like [`OpenedState::open`], but does not check that the state matches the configured consensus.
    ///
    /// # Errors
    /// As [`OpenedState::open`].
    pub(crate) fn open_any(prepared: &Prepared, beside_go: BesideGo) -> Result<Self, StateError> {
        let path = prepared.base.join(&prepared.config.datastore.folder);
        Self::open_any_at(
            path,
            (&prepared.base, &prepared.config, prepared.identity.id()),
            beside_go,
            OtherOwner::Refuse,
        )
    }

    fn open_any_at(
        path: PathBuf,
        (base, config, id): Owner<'_>,
        beside_go: BesideGo,
        other_owner: OtherOwner,
    ) -> Result<Self, StateError> {
        crate::late_mount::check_store(base, config)?;
        let go_folder = go_store::find(base, &config.go_stores);
        if let (Some(folder), BesideGo::Refuse, false) = (&go_folder, beside_go, path.exists()) {
            return Err(go_store::refuse(folder.clone(), config.consensus.kind()));
        }
        let generations = Generations::open(&path, options(config))?;
        let store = generations.current()?;
        if store.snapshot()?.prefix(Tree::Meta, &[], 1)?.is_empty() {
            begin(&*store, StoreOrigin::Replacement)?;
        }
        let owner = match other_owner {
            OtherOwner::Refuse => id,
            OtherOwner::Accept => owner_of(&*store)?.unwrap_or(id),
        };
        make_ready(&*store, &path, &owner)?;
        if let Some(folder) = go_folder {
            match beside_go {
                BesideGo::Refuse => go_store::check(&*store, folder, config.consensus.kind())?,
                BesideGo::Accept => go_store::accept_empty(&*store)?,
                BesideGo::Ignore => {}
            }
        }
        Ok(Self { generations, store, path })
    }
}

/// The existing store, which a `state` command is about to replace.
pub(crate) struct OldState {
    pub(crate) generations: Generations,
    pub(crate) path: PathBuf,
    /// `None` if the store is damaged.
    pub(crate) store: Option<Arc<dyn Datastore>>,
}

impl OldState {
    /// Opens the state of a base folder. Tolerates a corrupt store and that of a lost identity, since either may be the reason
    /// for replacing it.
    pub(crate) fn open(prepared: &Prepared) -> Result<Self, StateError> {
        let path = prepared.base.join(&prepared.config.datastore.folder);
        let owner = (prepared.base.as_path(), &prepared.config, prepared.identity.id());
        match OpenedState::open_any_at(path.clone(), owner, BesideGo::Ignore, OtherOwner::Accept) {
            Ok(OpenedState { generations, store, path }) => {
                Ok(Self { generations, path, store: Some(store) })
            }
            Err(StateError::Open(OpenError::OtherEngine { .. })) => {
                let generations = Generations::open(&path, options(&prepared.config))?;
                let store = generations.current_of_any_engine()?;
                make_ready(&*store, &path, &owner_of(&*store)?.unwrap_or(prepared.identity.id()))?;
                Ok(Self { generations, path, store: Some(store) })
            }
            Err(damaged) if damaged.is_damage() => {
                tracing::warn!(
                    target: "service",
                    "the peer's existing data is damaged and will be replaced: {damaged}"
                );
                let generations = Generations::open(&path, options(&prepared.config))?;
                Ok(Self { generations, path, store: None })
            }
            Err(error) => Err(error),
        }
    }

    /// Closes the store. To be called before its folder is removed.
    pub(crate) fn close(self) -> Result<(), StateError> {
        Ok(self.store.map_or(Ok(()), |store| store.close())?)
    }
}

/// Reads the tables of a store that is being replaced, if it still can be read. The new store gets them, so that no revoked
/// token or removed peer comes back, and nobody is trusted who was not.
pub(crate) fn tables_of(store: Option<&dyn Datastore>) -> Change {
    store.and_then(|store| Change::of_store(&*store.snapshot().ok()?).ok()).unwrap_or_default()
}

/// For each consensus, the store trees that only it writes to. Used to detect which consensus a store belongs to.
const TREES_OF_CONSENSUS: &[(ConsensusKind, &[Tree])] = &[
    (ConsensusKind::Crdt, &[Tree::Elements, Tree::Tombstones, Tree::Heads, Tree::Frontier, Tree::Pending]),
    (ConsensusKind::Raft, &[Tree::RaftState, Tree::RaftLog]),
];

impl OpenedState {
    /// Fails if the store was written by a consensus other than `wanted`, which would find no history of its own and
    /// start from scratch.
    fn check_consensus(&self, wanted: ConsensusKind) -> Result<(), StateError> {
        match self.kept_by()?.filter(|kept_by| *kept_by != wanted) {
            None => Ok(()),
            Some(kept_by) => {
                let path = self.path.clone();
                let kept_by = kept_by.name();
                let wanted = wanted.name();
                Err(StateError::OtherConsensus { path, kept_by, wanted })
            }
        }
    }

    /// Returns the consensus under which the store was written, or `None` if the store is empty.
    pub fn kept_by(&self) -> Result<Option<ConsensusKind>, StoreError> {
        let view = self.store.snapshot()?;
        for (kept_by, trees) in TREES_OF_CONSENSUS {
            for tree in *trees {
                if !view.page(*tree, Bound::Unbounded, Bound::Unbounded, 1)?.is_empty() {
                    return Ok(Some(*kept_by));
                }
            }
        }
        Ok(None)
    }
}

/// Returns the peer that `store` belongs to.
pub(crate) fn owner_of(store: &dyn Datastore) -> Result<Option<PeerId>, StoreError> {
    Ok(format::bound_peer(store)?.and_then(|id| PeerId::from_bytes(&id).ok()))
}

/// Marks `store` as new.
pub(crate) fn begin(store: &dyn Datastore, origin: StoreOrigin) -> Result<(), StoreError> {
    store_origin::begin(store, origin, cluster_runtime::now())
}

/// Sets up the empty store with which a command replaces the state.
pub(crate) fn set_up(
    store: &dyn Datastore,
    path: &Path,
    peer: &PeerId,
    origin: StoreOrigin,
) -> Result<(), StateError> {
    make_ready(store, path, peer)?;
    go_store::accept_empty(store)?;
    Ok(begin(store, origin)?)
}

/// Upgrades `store` to the current format and records `peer` as its owner. Fails if another peer already owns it.
pub(crate) fn make_ready(store: &dyn Datastore, path: &Path, peer: &PeerId) -> Result<(), StateError> {
    format::ensure(store, path)?;
    cluster_consensus::crdt::upgrade(store)?;
    match format::bind_peer(store, &peer.to_bytes())? {
        // Give the pinset's change feed a random ID, so that clients resuming from a previous store's feed
        // can tell that they missed changes.
        None if events::history(&*store.snapshot()?)? == 0 => {
            Ok(events::begin_history(store, (cluster_runtime::random() as u32).max(1))?)
        }
        None => Ok(()),
        Some(bound) => Err(StateError::OtherPeer {
            path: path.to_owned(),
            bound: PeerId::from_bytes(&bound).map_or_else(|_| "unknown".to_owned(), |p| p.to_string()),
            found: peer.to_string(),
        }),
    }
}

/// Opens the pinset writer on a store. Call [`make_ready`] first.
pub fn writer<B: Backend>(
    store: Arc<dyn Datastore>,
    config: &Config,
    local: PeerId,
    backend: B,
) -> Result<Writer<B>, StateError> {
    let writer = WriterConfig {
        local,
        replication: config.cluster.replication(),
        lanes: LaneRule {
            max_age: config.tracker.priority_pin_max_age,
            max_retries: config.tracker.priority_pin_max_retries,
        },
        applied_on: match config.consensus.kind() {
            ConsensusKind::Crdt => AppliedOn::Local,
            ConsensusKind::Raft => AppliedOn::Quorum,
        },
    };
    let sharing = match config.follower_limit() {
        Some(_) => Sharing::Always,
        None if config.cluster.follower_mode
            && !config.cluster.pin_only_on_untrusted_peers
            && config.consensus.crdt().is_some() =>
        {
            Sharing::IfCollaborative
        }
        None => Sharing::Never,
    };
    let opened = Writer::open(store, backend, writer)
        .map(|writer| {
            writer
                .with_sharing(sharing)
                .sharing_kubo(config.cluster.follower_mode && config.embedded.is_none())
        })
        .map_err(StateError::from);
    match config.consensus.kind() {
        ConsensusKind::Crdt => opened,
        ConsensusKind::Raft => opened.map_err(StateError::of_member),
    }
}
