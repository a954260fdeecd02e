//! One owner's file system on this peer, and what is stored of it.

use super::{MfsService, impossible, progress::Progress};

use cluster_core::{
    Cid, UnixMillis,
    claims::{ClaimId, Owner},
    pinset::{RowReader, RowWriter},
    ports::{
        cluster_api::ApiError,
        datastore::Durability,
        kept_roots::{KeptRoot, StagedRoot},
        tenant_api::Reservation,
    },
};
use parking_lot::Mutex;
use std::{
    collections::{BTreeSet, HashMap},
    sync::{Arc, Weak},
};
use tokio::sync::OwnedMutexGuard;

type Stagger = tokio::sync::Mutex<()>;
pub(super) type Turn = OwnedMutexGuard<()>;

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Root {
    pub(super) cid: Cid,
    pub(super) size: u64,
    /// It grows with each change, and numbers the claim on this root.
    pub(super) changed: UnixMillis,
    /// When the tenant was made. See [`Tenant::data_since`](cluster_core::tenant::Tenant).
    pub(super) owner_since: UnixMillis,
    /// The claims on this root and on those that led to it, oldest first. No others are ended by themselves.
    pub(super) claims: Vec<ClaimId>,
}

pub(super) struct System {
    pub(super) owner: Owner,
    /// Held from reading the root until it is replaced.
    turns: Arc<Stagger>,
    pub(super) state: Mutex<State>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) root: Option<Root>,
    /// Whether the disk may have another root, because the last write was not flushed, or has failed.
    is_unsure: bool,
    /// Whether the cluster's claims were searched for a newer root.
    pub(super) has_searched: bool,
    /// Whether a client has changed it since the start.
    pub(super) is_written: bool,
    /// The claims on other roots that the log has named.
    pub(super) logged: BTreeSet<UnixMillis>,
    pub(super) progress: Progress,
    /// The bytes that running changes have stored.
    pub(super) staged: u64,
    /// The bytes that no claim is charged for yet, and that uploads must not take.
    pub(super) unclaimed: Option<(u64, Box<dyn Reservation>)>,
    busy_paths: HashMap<String, Weak<Stagger>>,
}

impl Root {
    pub(super) fn id(&self) -> ClaimId {
        (self.cid, self.changed.0)
    }

    fn encode(&self) -> KeptRoot {
        let note = RowWriter::new(1).int(self.size).int(self.changed.0).int(self.owner_since.0);
        let note =
            self.claims.iter().fold(note, |note, (cid, request)| note.bytes(&cid.to_bytes()).int(*request));
        KeptRoot { cid: self.cid, note: note.finish() }
    }

    pub(super) fn decode(KeptRoot { cid, note }: &KeptRoot) -> Option<Self> {
        let mut note = RowReader::new(note, 1)?;
        let mut claims = Vec::new();
        let size = note.int()?;
        let changed = UnixMillis(note.int()?);
        let owner_since = UnixMillis(note.int()?);
        while !note.is_empty() {
            claims.push((note.bytes()?.try_into().ok()?, note.int()?));
        }
        Some(Self { cid: *cid, size, changed, owner_since, claims })
    }
}

impl State {
    pub(super) fn is_changing(&self) -> bool {
        self.staged > 0 || self.busy_paths.values().any(|turns| turns.strong_count() > 0)
    }

    pub(super) fn is_settled(&self) -> bool {
        self.root.as_ref().is_none_or(|root| Some(root.changed) == self.progress.settled)
    }
}

impl System {
    pub(super) fn new(owner: Owner, root: Option<Root>) -> Arc<Self> {
        Arc::new(Self { owner, turns: Arc::default(), state: Mutex::new(State { root, ..State::default() }) })
    }

    pub(super) fn root(&self) -> Option<Root> {
        self.state.lock().root.clone()
    }

    pub(super) async fn turn(&self) -> Turn {
        self.turns.clone().lock_owned().await
    }

    pub(super) fn turns_at(&self, paths: &str) -> Arc<Stagger> {
        let busy = &mut self.state.lock().busy_paths;
        busy.retain(|_, turns| turns.strong_count() > 0);
        let turns = busy.get(paths).and_then(Weak::upgrade).unwrap_or_default();
        busy.insert(paths.to_owned(), Arc::downgrade(&turns));
        turns
    }
}

impl MfsService {
    /// Replaces the root. The caller has the turn, and is not cancelled: a late write would undo the next one.
    pub(super) async fn store(
        &self,
        system: &System,
        staged: &dyn StagedRoot,
        root: Option<Root>,
        durability: Durability,
    ) -> Result<(), ApiError> {
        if std::mem::replace(&mut system.state.lock().is_unsure, true) {
            let stored = self.local.stored().await?.remove(&system.owner);
            if std::mem::replace(&mut system.state.lock().root, stored.clone()) != stored {
                return Err(impossible(
                    "a write to the disk has failed, so check the last changes and try again",
                ));
            }
        }
        staged.set(system.owner.as_str().to_owned(), root.as_ref().map(Root::encode), durability).await?;
        let mut state = system.state.lock();
        state.root = root;
        state.is_unsure = durability == Durability::Lazy;
        Ok(())
    }

    /// Changes the root in a way that needs no new blocks, and returns it.
    pub(super) async fn amend(
        &self,
        system: &Arc<System>,
        edit: impl FnOnce(&mut Option<Root>),
    ) -> Result<Option<Root>, ApiError> {
        let turn = system.turn().await;
        let this = self.clone();
        let system = system.clone();
        let mut root = system.root();
        let staged = self.local.node()?.stage();
        edit(&mut root);
        let stored = cluster_runtime::spawn(async move {
            let _turn = turn;
            this.store(&system, &*staged, root.clone(), Durability::Flushed).await.map(|()| root)
        });
        stored.await.map_err(impossible)?
    }

    /// Drops the root once its tenant is recorded as removed. If 0.4.0 has given the ID again, the root becomes an orphan.
    pub(super) async fn follow_owner(&self, system: &Arc<System>) -> Result<(), ApiError> {
        let tenant = self.claims.settings(&system.owner);
        let is_older = |root: &Root| root.owner_since < tenant.data_since;
        let is_removed = |root: &Root| {
            tenant.removed.is_some() && (tenant.data_since.0 == 0 || root.owner_since == tenant.created)
        };
        let Some(old) = system.root().filter(|root| is_older(root) || is_removed(root)) else {
            return Ok(());
        };
        if is_older(&old) {
            let orphan = self.system(system.owner.name().with_number(old.owner_since.0.max(1))).await?;
            self.amend(&orphan, |root| _ = root.get_or_insert(Root { claims: Vec::new(), ..old.clone() }))
                .await?;
        }
        self.amend(system, |root| _ = root.take_if(|root| root.owner_since == old.owner_since)).await?;
        let mut state = system.state.lock();
        state.unclaimed = None;
        // So that it goes on from its claims if the tenant is restored.
        state.is_written = false;
        Ok(())
    }
}
