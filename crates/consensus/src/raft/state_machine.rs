//! openraft's state machine: applies committed entries and snapshots by sending them to the pinset's writer thread.

mod failure;
mod installing;
mod snapshot_builder;

pub use failure::StateMachineError;
pub use snapshot_builder::SnapshotBuilder;

use super::{
    BUSY,
    apply_group::ApplyGroup,
    backend::RaftInput,
    cluster_id::Identity,
    codec::{self, StoredMembership},
    log_store::RaftLogStore,
    position::LogPosition,
    readiness::Readiness,
    rows::{APPLIED, AppliedRow, CLUSTER, INSTALLING, damaged, read_cluster, read_row},
    snapshot::{ChunkSource, Chunks, HeldSpool, SnapshotBody, Spool},
    type_config::{Entry, EntryApplied, LogId, TypeConfig},
    waiters::Waiters,
};
use cluster_core::{
    pinset::Outcome,
    ports::datastore::{Datastore, Tree},
};
use cluster_runtime::{Group, GroupFailed, Pinset};
use failure::blocking;
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use openraft::{
    OptionalSend,
    storage::{EntryResponder, RaftStateMachine as StateMachine},
};
use snapshot_builder::{Snapshot, SnapshotBuilt, SnapshotMeta};
use std::{io, sync::Arc, time::Duration};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The Raft state machine. It only tracks the last applied entry, and delegates changes to the pinset writer.
#[derive(Debug)]
pub struct RaftStateMachine {
    shared: Arc<Shared>,
    applied: AppliedRow,
    /// Whether openraft has built or installed a snapshot since the start.
    built: Arc<SnapshotBuilt>,
}

/// The parts needed to open a [`RaftStateMachine`].
pub struct MachineParts {
    /// The store of this peer.
    pub store: Arc<dyn Datastore>,
    /// The writer of this peer's pinset.
    pub pinset: Pinset<RaftInput>,
    /// Raft's log of this peer.
    pub log: RaftLogStore,
    /// The callers that submitted an operation to Raft and are waiting for its result.
    pub waiters: Arc<Waiters>,
    /// The shared cluster ID, which the state machine sets from the store.
    pub identity: Identity,
    /// Lets the state machine disable reads while it installs a snapshot.
    pub ready: Readiness,
    /// Cancelled when openraft shuts down, so that the state machine stops waiting for a busy store.
    pub stopping: CancellationToken,
}

struct Shared {
    store: Arc<dyn Datastore>,
    pinset: Pinset<RaftInput>,
    log: RaftLogStore,
    waiters: Arc<Waiters>,
    spool: Spool,
    progress: watch::Sender<Option<LogPosition>>,
    identity: Identity,
    ready: Readiness,
    stopping: CancellationToken,
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared").field("progress", &self.progress).finish_non_exhaustive()
    }
}

impl RaftStateMachine {
    /// Loads the state machine from the store, first completing any interrupted snapshot installation.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn open(parts: MachineParts) -> Result<Self, StateMachineError> {
        let MachineParts { store, pinset, log, waiters, identity, ready, stopping } = parts;
        let read = {
            let store = store.clone();
            blocking(move || {
                let view = store.snapshot()?;
                let applied = view.get(Tree::RaftState, APPLIED)?;
                let installing = view.get(Tree::RaftState, INSTALLING)?;
                let cluster = view.get(Tree::RaftState, CLUSTER)?;
                Ok((
                    read_row(cluster, "cluster", read_cluster)?,
                    read_row(applied, "applied", AppliedRow::decode)?.unwrap_or_default(),
                    read_row(installing, "installing", AppliedRow::decode)?,
                    Spool::open(store.clone())?,
                ))
            })
        };
        let (adopted, applied, installing, spool) = read.await?;
        // The previous openraft instance may have applied entries without notifying their waiters, so the current
        // waiters must never be told that their proposal was not applied.
        waiters.mark_uncertain();
        let (progress, _) = watch::channel(applied.last);
        let shared = Arc::new(Shared {
            store: store.clone(),
            pinset,
            log,
            waiters,
            spool,
            progress,
            identity,
            ready,
            stopping,
        });
        shared.ready.set_whole(installing.is_none());
        shared.identity.set_adopted(adopted);
        shared.identity.set_founded(applied.cluster);
        let mut machine = Self { shared, applied, built: Arc::default() };
        match installing {
            Some(row) => {
                tracing::info!(
                    target: "raft",
                    "resuming a Raft snapshot installation that was interrupted when the peer last stopped"
                );
                let spool = machine.shared.spool.hold().ok_or(StateMachineError::Stopping)?;
                machine.install(row, spool).await?;
            }
            None => machine.clear_outdated_spool().await?,
        }
        Ok(machine)
    }

    /// Returns the spool, the staging area for incoming snapshot chunks.
    pub(super) fn spool(&self) -> Spool {
        self.shared.spool.clone()
    }

    /// Subscribes to the position of the last applied entry.
    pub fn progress(&self) -> watch::Receiver<Option<LogPosition>> {
        self.shared.progress.subscribe()
    }

    /// Applies `group` and sends the results to the waiting submitters. If the store is busy, the group is rebuilt from
    /// `entries` and retried.
    async fn apply_group(&mut self, group: ApplyGroup, entries: &[Entry]) -> Result<(), io::Error> {
        let mut group = Some(group);
        let mut pause = BUSY.first;
        let (outcomes, proposals, applied) = loop {
            let next = match group.take() {
                Some(group) => group,
                None => ApplyGroup::of(&self.applied, entries).map_err(io::Error::other)?,
            };
            let (inputs, proposals, applied) = next.finish();
            match self.send(inputs).await {
                Ok(outcomes) => break (outcomes, proposals, applied),
                Err(failed) => self.wait_while_busy(failed, &mut pause).await.map_err(io::Error::other)?,
            }
        };
        self.set_applied(applied);
        let mut outcomes: Vec<Option<Outcome>> = outcomes.into_iter().map(Some).collect();
        for (place, nonce) in proposals {
            if let Some(Outcome::Submit(answer)) = outcomes.get_mut(place).and_then(Option::take) {
                self.shared.waiters.answer(nonce, answer.map(|applied| *applied));
            }
        }
        self.shared.waiters.reach(self.applied.last.map_or(0, |last| last.term));
        self.clear_outdated_spool().await.map_err(io::Error::other)
    }

    /// Copies the chunks from `source` into the spool, the staging area from which snapshots are installed.
    async fn copy(&self, mut source: ChunkSource) -> Result<HeldSpool, io::Error> {
        let spool = self.shared.spool.hold();
        let mut spool = spool.ok_or_else(|| io::Error::other("another snapshot is arriving"))?;
        let copied = blocking(move || {
            while let Some(chunk) = source.next_chunk()? {
                spool.add(&chunk)?;
            }
            Ok(spool)
        });
        copied.await.map_err(io::Error::other)
    }

    /// Deletes the chunks of a partly received snapshot once this peer has caught up through the log instead.
    async fn clear_outdated_spool(&self) -> Result<(), StateMachineError> {
        let spool = &self.shared.spool;
        if !spool.is_outdated(self.applied.last) {
            return Ok(());
        }
        // Skip the cleanup while an incoming snapshot is using the spool. A later call will do it.
        let Some(mut spool) = spool.hold() else { return Ok(()) };
        blocking(move || spool.clear()).await
    }

    /// Backs off before a retry if the write failed only because the store is being exported. Returns any other
    /// failure, which stops openraft and makes a leader step down.
    async fn wait_while_busy(&self, failed: GroupFailed, pause: &mut Duration) -> Result<(), GroupFailed> {
        if !failed.is_busy {
            return Err(failed);
        }
        tokio::select! {
            biased;
            () = self.shared.stopping.cancelled() => Err(failed),
            () = tokio::time::sleep(*pause) => {
                *pause = BUSY.longer(*pause);
                Ok(())
            }
        }
    }

    async fn send(&self, group: Group<RaftInput>) -> Result<Vec<Outcome>, GroupFailed> {
        self.shared.pinset.carry_out(group).await
    }

    fn set_applied(&mut self, applied: AppliedRow) {
        self.shared.identity.set_founded(applied.cluster);
        self.shared.progress.send_replace(applied.last);
        self.applied = applied;
    }
}

impl StateMachine<TypeConfig> for RaftStateMachine {
    type SnapshotData = SnapshotBody;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let membership = codec::stored_membership(&self.applied.membership)
            .ok_or_else(|| io::Error::other(damaged("applied")))?;
        Ok((self.applied.last.map(codec::log_id), membership))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some(item) = entries.next().await {
            let mut group = ApplyGroup::after(&self.applied);
            let mut applied = Vec::new();
            let mut responders = Vec::new();
            let mut next = Some(item);
            while let Some(item) = next {
                let (entry, responder) = item?;
                // Fail on an undecodable entry: skipping it would make this peer's pinset diverge from the others.
                group.add(&entry).map_err(io::Error::other)?;
                applied.push(entry);
                responders.extend(responder);
                // Add the entries that are available now, without waiting for more.
                next = if group.is_full() { None } else { entries.next().now_or_never().flatten() };
            }
            if let Some(last) = group.last() {
                self.shared.log.wait_until_flushed(last.index).await?;
            }
            self.apply_group(group, &applied).await?;
            responders.into_iter().for_each(|responder| responder.send(EntryApplied));
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder::new(self.shared.store.clone(), self.built.clone())
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, body: SnapshotBody) -> Result<(), io::Error> {
        let SnapshotBody { clock, cluster, chunks } = body;
        let spool = match chunks {
            Chunks::Spooled(spool) => spool,
            Chunks::View(source) => self.copy(source).await?,
        };
        let row = AppliedRow {
            last: meta.last_log_id.as_ref().map(codec::position),
            membership: codec::membership_row(&meta.last_membership),
            clock,
            cluster,
        };
        self.shared.ready.set_whole(false);
        self.begin_installing(&row).await.map_err(io::Error::other)?;
        self.install(row, spool).await.map_err(io::Error::other)?;
        self.built.note();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        if !self.built.is_noted() {
            return Ok(None);
        }
        // Snapshots are not kept, so take a new one. It may be newer than the one that openraft knows of.
        let store = self.shared.store.clone();
        snapshot_builder::take(store).await.map(Some).map_err(io::Error::other)
    }
}
