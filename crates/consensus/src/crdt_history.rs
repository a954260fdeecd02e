//! The Merkle-CRDT implementation of `History`.

use crate::{
    crdt::{
        CrdtInput, Cut, Floor, read_past,
        reconcile::{Asked, HistoryInput, Question, Said, Status, status_question},
    },
    crdt_inbox::ask,
};
use cluster_core::{
    PeerId,
    pinset::Input,
    ports::{
        BoxFuture, Datastore, History, Rpc,
        datastore::StoreError,
        history::{Past, PruneError, Standing},
        rpc::CallError,
    },
};
use cluster_runtime::{Pinset, blocking, now};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// How long a writer may take to get the blocks that are to be pruned.
const CATCH_UP: Duration = Duration::from_secs(10);

/// Pause before a writer that lacked them is asked again.
const ASK_AGAIN: Duration = Duration::from_millis(200);

/// How many writers are asked at once.
const ASKED_AT_ONCE: usize = 32;

/// Reports on the history of the pinset, and prunes it.
pub struct CrdtHistory {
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
        let deadline = Instant::now() + CATCH_UP;
        while !self.status(peer, question).await.is_ok_and(|status| !status.has.contains(&false)) {
            if Instant::now() > deadline {
                return Err(PruneError::Behind(Box::new(peer)));
            }
            sleep(ASK_AGAIN).await;
        }
        Ok(())
    }
}

impl History for CrdtHistory {
    fn past(&self) -> BoxFuture<'_, Result<Past, StoreError>> {
        Box::pin(self.read(|store| read_past(&*store.snapshot()?)))
    }

    fn standing(&self, peer: PeerId) -> BoxFuture<'_, Result<Standing, CallError>> {
        Box::pin(async move {
            let read = self.read(|store| status_question(&*store.snapshot()?)).await;
            let (question, _) = read.map_err(|error| CallError::Unreachable { cause: error.to_string() })?;
            let theirs = self.status(peer, &question).await?;
            let lacks_floor = matches!(&question.asked, Some(Asked::Status(ours)) if ours.floor.number > theirs.mark.number);
            Ok(Standing {
                has_pruned: !lacks_floor && !theirs.has_chore,
                is_catching_up: theirs.is_unfinished,
            })
        })
    }

    fn prune(&self, writers: Vec<PeerId>) -> BoxFuture<'_, Result<(), PruneError>> {
        Box::pin(async move {
            let plan = self.read(|store| {
                let view = store.snapshot()?;
                let (cut, asked) = (Cut::read(&*view)?, status_question(&*view)?);
                drop(view);
                store.sync()?;
                Ok((Floor::over(&cut, store, now())?, asked))
            });
            let (floor, (question, heads)) = plan.await?;
            let waits = Vec::from_iter(writers.into_iter().map(|peer| self.until_it_has(peer, &question)));
            stream::iter(waits).buffer_unordered(ASKED_AT_ONCE).try_collect::<()>().await?;
            let number = floor.number;
            let input = CrdtInput::History(0, Box::new(HistoryInput::Prune { floor, heads }));
            self.pinset.carry_out(vec![(Input::Backend(input), now())]).await.or(Err(PruneError::Busy))?;
            let stored =
                self.read(|store| store.sync().and_then(|()| Floor::read(&*store.snapshot()?))).await?;
            if stored.number >= number { Ok(()) } else { Err(PruneError::Busy) }
        })
    }
}
