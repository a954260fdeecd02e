//! The Merkle-CRDT implementation of `History`.

use crate::{
    CrdtInbox,
    crdt::{
        CrdtInput, Cut, Floor, Undelivered, read_past, read_progress,
        reconcile::{
            Asked, FloorMark, HistoryInput, Question, Said, Status, has_all, heads_and_mark, status_question,
        },
        rows::PendingRow,
    },
    crdt_inbox::ask,
    crdt_worker::warn_of_fork,
};
use cluster_core::{
    Backoff, PeerId,
    pinset::Input,
    ports::{
        BoxFuture, Datastore, History, Rpc,
        datastore::{Cursor, MAX_PAGE, StoreError, Tree},
        history::{Past, PeerHistory, PruneError},
        rpc::CallError,
    },
};
use cluster_runtime::{Pinset, blocking, now};
use futures_util::{
    StreamExt, TryStreamExt,
    stream::{self, FuturesUnordered},
};
use prost::Message;
use std::{future::ready, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// How long a writer may take to get the blocks that are to be pruned.
const CATCH_UP: Duration = Duration::from_secs(10);

/// How long blocks may take to arrive before this peer says that it lacks them.
const ARRIVAL: Duration = Duration::from_secs(2);

/// How long a change may take to reach another peer's disk.
const HAND_OVER: Duration = Duration::from_secs(5);

/// The pauses between two looks at whether blocks have arrived.
const LOOKS: Backoff = Backoff { first: Duration::from_millis(5), max: Duration::from_millis(200) };

/// How many writers are asked at once.
const ASKED_AT_ONCE: usize = 32;

/// Compares the history of the pinset with that of other peers, and prunes it.
pub struct CrdtHistory {
    /// Has the worker fetch what another peer has.
    pub inbox: CrdtInbox,
    /// The writer of the pinset.
    pub pinset: Pinset<CrdtInput>,
    /// The store of the pinset.
    pub store: Arc<dyn Datastore>,
    /// Calls other peers.
    pub rpc: Arc<dyn Rpc>,
    /// The ID of this peer.
    pub local: PeerId,
    /// The name of the cluster.
    pub cluster_name: Arc<str>,
}

impl CrdtHistory {
    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Datastore) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let store = self.store.clone();
        blocking(move || read(&*store)).await.unwrap_or(Err(StoreError::Closed))
    }

    async fn status(&self, peer: PeerId, question: &Question) -> Result<Box<Status>, CallError> {
        match ask(&*self.rpc.peer(peer), (self.local, &self.cluster_name), question).await?.said {
            Some(Said::Status(status)) => Ok(status),
            _ => Err(CallError::Refused { method: "Crdt.Reconcile" }),
        }
    }

    /// Waits until `peer` has the blocks in `question`.
    async fn until_it_has(&self, peer: PeerId, question: &Question) -> Result<(), PruneError> {
        let has = || async {
            Ok::<_, PruneError>(
                self.status(peer, question).await.is_ok_and(|status| !status.has.contains(&false)),
            )
        };
        until(CATCH_UP, has).await?.then_some(()).ok_or(PruneError::Behind(Box::new(peer)))
    }

    /// Waits until this peer has stored the heads and the pruning in the `status` of `peer`.
    async fn until_arrived(
        &self,
        peer: PeerId,
        Status { heads, mark, .. }: Status,
    ) -> Result<bool, CallError> {
        let has = || {
            let heads = heads.clone();
            self.read(move |store| {
                let view = store.snapshot()?;
                let has = has_all(&*view, &heads)? && !mark.is_news_to(FloorMark::of(&Floor::read(&*view)?));
                drop(view);
                if has { store.sync().map(|()| true) } else { Ok(false) }
            })
        };
        if has().await.map_err(unreadable)? {
            return Ok(true);
        }
        // Its announcement may have been lost, or have come before it was trusted.
        self.inbox.on_rust_peer(peer);
        until(ARRIVAL, has).await.map_err(unreadable)
    }

    async fn question_about_heads(&self) -> Result<Question, CallError> {
        Ok(self.read(|store| status_question(&*store.snapshot()?)).await.map_err(unreadable)?.0)
    }

    async fn undelivered(&self) -> Result<Option<Undelivered>, StoreError> {
        self.read(|store| Undelivered::read(&*store.snapshot()?)).await
    }

    /// Publishes again the pins that a floor from the other branch of a fork would drop. Returns whether that is done.
    async fn reconcile_fork(&self, undelivered: Undelivered) -> Result<bool, StoreError> {
        let mut elements = Cursor::all(Tree::Elements);
        let mut pins = 0;
        while !elements.is_done() {
            let undelivered = undelivered.clone();
            let page = self.read(move |store| {
                Ok((undelivered.next_at_risk(&*store.snapshot()?, &mut elements)?, elements))
            });
            let at_risk;
            (at_risk, elements) = page.await?;
            pins += at_risk.len();
            if !at_risk.is_empty() && !self.carry_out(CrdtInput::PublishAgain(at_risk)).await {
                return Ok(false);
            }
        }
        if pins > 0 {
            warn_of_fork(pins);
        }
        Ok(self.pack_all().await? && self.carry_out(CrdtInput::Delivered(undelivered.other_branch)).await)
    }

    /// Waits until one of `peers` has stored all blocks that this peer has now. Returns whether one has.
    fn until_stored(
        &self,
        peers: Vec<PeerId>,
        notes_delivery: bool,
    ) -> BoxFuture<'_, Result<bool, StoreError>> {
        Box::pin(async move {
            let read = self.read(|store| {
                let view = store.snapshot()?;
                let is_reconciling = read_progress(&*view)?.reconciling.is_some();
                Ok((status_question(&*view)?.0, Cut::read(&*view)?.max_priority, is_reconciling))
            });
            let (mut question, priority, is_reconciling) = read.await?;
            let Some(Asked::Status(asked)) = &mut question.asked else { return Ok(false) };
            asked.wants_sync = true;
            let question = &question;
            let wait_for = |peer| {
                until(HAND_OVER, move || async move {
                    // Its floor may cover this peer's blocks by mistake, and its blocks may show that another floor does.
                    let has_ours = !self.status(peer, question).await?.has.contains(&false);
                    Ok::<_, CallError>(has_ours && self.catch_up_with(peer).await?)
                })
            };
            let waits = FuturesUnordered::from_iter(peers.iter().copied().map(wait_for));
            let has_one = timeout(HAND_OVER, waits.any(|has| ready(has == Ok(true)))).await == Ok(true);
            if let Some(forked) = self.undelivered().await?.filter(|blocks| has_one && blocks.has_forked()) {
                return Ok(
                    self.reconcile_fork(forked).await? && self.until_stored(peers, notes_delivery).await?
                );
            }
            if notes_delivery && has_one && !is_reconciling {
                self.pinset.backend(CrdtInput::Delivered(priority)).await;
            }
            Ok(has_one)
        })
    }

    async fn carry_out(&self, input: CrdtInput) -> bool {
        self.pinset.carry_out(vec![(Input::Backend(input), now())]).await.is_ok()
    }

    /// Fails if one of `writers` answers, and has blocks that do not arrive.
    async fn catch_up_with_all(&self, writers: &[PeerId]) -> Result<(), PruneError> {
        let asked = stream::iter(Vec::from_iter(writers.iter().map(|peer| self.catch_up_with(*peer))));
        let lacks_blocks = asked.buffer_unordered(ASKED_AT_ONCE).any(|has| ready(has == Ok(false))).await;
        if lacks_blocks { Err(PruneError::Busy) } else { Ok(()) }
    }
}

fn unreadable(error: StoreError) -> CallError {
    CallError::Unreachable { cause: error.to_string() }
}

/// Repeats `holds` until it does, or `limit` has passed. Returns whether it does.
async fn until<E, F: Future<Output = Result<bool, E>>>(
    limit: Duration,
    holds: impl Fn() -> F,
) -> Result<bool, E> {
    let deadline = Instant::now() + limit;
    let mut pause = LOOKS.first;
    while !holds().await? {
        if Instant::now() > deadline {
            return Ok(false);
        }
        sleep(pause).await;
        pause = LOOKS.longer(pause);
    }
    Ok(true)
}

impl History for CrdtHistory {
    fn past(&self) -> BoxFuture<'_, Result<Past, StoreError>> {
        Box::pin(self.read(|store| read_past(&*store.snapshot()?)))
    }

    fn history_of(&self, peer: PeerId) -> BoxFuture<'_, Result<PeerHistory, CallError>> {
        Box::pin(async move {
            let question = self.question_about_heads().await?;
            let theirs = self.status(peer, &question).await?;
            let lacks_floor = matches!(&question.asked, Some(Asked::Status(ours)) if ours.floor.number > theirs.mark.number);
            Ok(PeerHistory {
                has_pruned: !lacks_floor && !theirs.has_cleanup,
                is_catching_up: theirs.is_unfinished || theirs.has_forked,
            })
        })
    }

    fn catch_up_with(&self, peer: PeerId) -> BoxFuture<'_, Result<bool, CallError>> {
        Box::pin(async move {
            let status = *self.status(peer, &self.question_about_heads().await?).await?;
            self.until_arrived(peer, status).await
        })
    }

    fn settled_heads(&self) -> BoxFuture<'_, Result<Option<Vec<u8>>, StoreError>> {
        Box::pin(async move {
            if !(self.is_whole().await? && self.pack_all().await?) {
                return Ok(None);
            }
            Ok(Some(self.read(|store| heads_and_mark(&*store.snapshot()?)).await?.encode_to_vec()))
        })
    }

    fn catch_up_to(&self, peer: PeerId, heads: Vec<u8>) -> BoxFuture<'_, Result<bool, CallError>> {
        Box::pin(async move {
            let status =
                Status::decode(&*heads).map_err(|error| CallError::Failed { message: error.to_string() })?;
            self.until_arrived(peer, status).await
        })
    }

    fn let_catch_up(&self, peer: PeerId) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let Ok(question) = self.question_about_heads().await else { return };
            let has = || async { self.status(peer, &question).await.map(|its| !its.has.contains(&false)) };
            _ = until(HAND_OVER, has).await;
        })
    }

    fn is_whole(&self) -> BoxFuture<'_, Result<bool, StoreError>> {
        Box::pin(async move {
            // Later walks do not count: on a busy cluster there always are some.
            let first_later = self.read(|store| Cut::read(&*store.snapshot()?)).await?.next_walk;
            let is_whole = || {
                self.read(move |store| {
                    let view = store.snapshot()?;
                    let have_ended = Cut::read(&*view)?.open_walks.iter().all(|walk| *walk >= first_later);
                    Ok(have_ended && read_progress(&*view)?.reconciling.is_none())
                })
            };
            until(ARRIVAL, is_whole).await
        })
    }

    fn give_up_missing_blocks(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.pinset.backend(CrdtInput::History(0, Box::new(HistoryInput::GiveUp))).await;
        })
    }

    fn pack_all(&self) -> BoxFuture<'_, Result<bool, StoreError>> {
        let began = now();
        Box::pin(until(HAND_OVER, move || async move {
            let pending = self.read(|store| store.snapshot()?.prefix(Tree::Pending, &[], MAX_PAGE)).await?;
            let is_later = |row: &[u8]| PendingRow::decode(row).is_some_and(|row| row.since() > began);
            let is_packed = pending.len() < MAX_PAGE && pending.iter().all(|(_, row)| is_later(row));
            if !is_packed {
                // If this fails, the rows are still there at the next look.
                self.carry_out(CrdtInput::Pack).await;
            }
            Ok(is_packed)
        }))
    }

    fn hand_over(&self, peers: Vec<PeerId>) -> BoxFuture<'_, Result<bool, StoreError>> {
        self.until_stored(peers, false)
    }

    fn note_delivery(&self, peers: Vec<PeerId>) -> BoxFuture<'_, Result<bool, StoreError>> {
        self.until_stored(peers, true)
    }

    fn has_undelivered(&self) -> BoxFuture<'_, Result<bool, StoreError>> {
        Box::pin(async { Ok(self.undelivered().await?.is_some()) })
    }

    fn prune(&self, writers: Vec<PeerId>) -> BoxFuture<'_, Result<(), PruneError>> {
        Box::pin(async move {
            self.catch_up_with_all(&writers).await?;
            let plan = self.read(|store| {
                let view = store.snapshot()?;
                let cut = Cut::read(&*view)?;
                let asked = status_question(&*view)?;
                drop(view);
                store.sync()?;
                Ok((Floor::over(&cut, store, now())?, asked))
            });
            let (floor, (question, heads)) = plan.await?;
            let waits = Vec::from_iter(writers.iter().map(|peer| self.until_it_has(*peer, &question)));
            stream::iter(waits).buffer_unordered(ASKED_AT_ONCE).try_collect::<()>().await?;
            // If a run has forked, the floor also covers the blocks of a branch that may not have arrived yet.
            self.catch_up_with_all(&writers).await?;
            let number = floor.number;
            let input = CrdtInput::History(0, Box::new(HistoryInput::Prune { floor, heads }));
            self.carry_out(input).await.then_some(()).ok_or(PruneError::Busy)?;
            let stored =
                self.read(|store| store.sync().and_then(|()| Floor::read(&*store.snapshot()?))).await?;
            if stored.number >= number { Ok(()) } else { Err(PruneError::Busy) }
        })
    }
}
