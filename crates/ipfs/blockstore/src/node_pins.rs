//! Ties the embedded node to its peer: tells it at each start which pins it must keep, stamps its disks, and answers the
//! questions of its collections (reference/embedded-node.md#garbage-collection).

use crate::{
    Node, pin_adoption,
    store::{LastCopyQuestion, failed},
};
use cluster_core::{
    Cid, PinKey,
    pinset::read,
    ports::{BoxFuture, Datastore, LastCopies},
    shards,
};
use cluster_runtime::{TrackerPort, blocking};
use futures_util::future::join3;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::{
    sync::{mpsc, watch},
    time::sleep,
};

/// How long the job waits after it has failed to compare the node with the pinset.
const AFTER_FAILURE: Duration = Duration::from_secs(10);

/// Each stamp costs a sync of the store and one of the disk, so a busy node makes no more than one in this time.
const BETWEEN_STAMPS: Duration = Duration::from_secs(1);

/// Only one collection runs at a time. If a cancelled one has left its question, the next waits.
const QUESTIONS: usize = 1;

/// Everything that the node needs of its peer.
#[derive(Clone)]
pub struct NodePins {
    /// The embedded node.
    pub node: Node,
    /// The store with the pinset.
    pub store: Arc<dyn Datastore>,
    /// Is told of copies that the pinset did not know of.
    pub tracker: Arc<dyn TrackerPort>,
    /// Is asked before each collection.
    pub last_copies: Arc<dyn LastCopies>,
    /// False while the pinset may be behind. The node then collects nothing by itself.
    pub in_touch: watch::Receiver<bool>,
}

impl NodePins {
    /// Returns the job, which never ends. From this call on, the node collects garbage only while the job runs.
    pub fn job(self) -> BoxFuture<'static, ()> {
        let (asker, questions) = mpsc::channel(QUESTIONS);
        self.node.store.set_pinset(&self.store, &self.tracker, asker);
        let in_touch = self.in_touch.clone();
        let store = Arc::downgrade(&self.store);
        let awaits_shards = move || {
            let view = store.upgrade().and_then(|store| store.snapshot().ok());
            view.is_some_and(|view| matches!(shards::read::awaiting_its_shards(&*view), Ok(Some(_))))
        };
        self.node.store.keep_garbage_while(Box::new(move || !*in_touch.borrow() || awaits_shards()));
        let deferral = self.node.defer_collections();
        Box::pin(async move {
            join3(self.adopt(Some(deferral)), self.stamp(), self.answer(questions)).await;
        })
    }

    async fn adopt(&self, mut deferral: Option<impl Send>) {
        while let Err(error) = pin_adoption::adopt(&self.node, self.store.clone()).await {
            tracing::warn!(target: "node", %error, "cannot compare the stored blocks with the pinset; trying again later");
            // The upkeep must go on, and may remove the cause.
            drop(deferral.take());
            sleep(AFTER_FAILURE).await;
        }
    }

    async fn stamp(&self) {
        loop {
            if let Err(error) = self.node.stamp_disks(self.store.clone()).await {
                tracing::debug!(target: "node", %error, "cannot stamp the disks; trying again later");
            }
            sleep(BETWEEN_STAMPS).await;
            self.node.store.disks.shared.needs_stamps.notified().await;
        }
    }

    async fn answer(&self, mut questions: mpsc::Receiver<LastCopyQuestion>) {
        while let Some(asker) = questions.recv().await {
            let found = self.last_copies.find().await.map_err(failed);
            _ = asker.send(found.map(|pins| pins.iter().map(|pin| pin.key()).collect()));
        }
    }

    /// Abandons those of the `broken` pins that the pinset does not want here: nobody would repair or remove them. An index
    /// from a backup has such pins. Leaves in `broken` what cannot be decided yet.
    pub(crate) async fn abandon_unwanted(&self, broken: &mut BTreeSet<Cid>) {
        if broken.is_empty() || !*self.in_touch.borrow() {
            return;
        }
        for cid in broken.clone() {
            let store = self.store.clone();
            let row = blocking(move || read::tracker_row(&*store.snapshot()?, &PinKey::from_cid(&cid)));
            let Ok(Ok(row)) = row.await else { return };
            let is_tracked = row.is_some_and(|row| row.state.may_hold());
            if is_tracked || self.node.abandon(cid).await.is_ok() {
                broken.remove(&cid);
            }
        }
    }
}
