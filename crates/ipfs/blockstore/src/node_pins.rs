//! The background job that tells the embedded node at each start which pins it must keep, once the pinset can be relied on
//! (reference/embedded-node.md#rebuilding-the-index).

use crate::{Node, UnknownPins, pin_adoption};
use cluster_core::{
    Cid, PinKey, UnixMillis,
    pinset::{
        counters::Counters,
        read::{self, TrackedCursor},
    },
    ports::{
        BoxFuture, Consensus, Datastore, Network,
        datastore::{MAX_PAGE, StoreError},
        ipfs_connector::IpfsError,
    },
};
use cluster_runtime::TrackerPort;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// How long the pinset must look complete, if there are other peers. Their heads come a moment after they are seen.
const STEADY_FOR: Duration = Duration::from_secs(2);

/// How long a peer that still has its own pinset waits for the others. A crash must not stop collections for good.
const WAIT_FOR_OTHERS: Duration = Duration::from_mins(10);

/// How long collections wait for the peer to catch up after its start, before they fail.
const GRACE: Duration = Duration::from_secs(10);

/// How often the log says what the job waits for.
const WARN_EVERY: Duration = Duration::from_mins(10);

/// Compares the node's pins with the pinset.
#[derive(Clone)]
pub struct NodePins {
    /// The embedded node.
    pub node: Node,
    /// The store with the pinset.
    pub store: Arc<dyn Datastore>,
    /// Says whether the pinset is complete.
    pub consensus: Arc<dyn Consensus>,
    /// Is told of copies that the pinset did not know of.
    pub tracker: Arc<dyn TrackerPort>,
    /// Whether Raft has caught up.
    pub ready: watch::Receiver<bool>,
    /// Says whether there are other peers.
    pub network: Arc<dyn Network>,
    /// Whether the peer was started with `--bootstrap`.
    pub joins: bool,
}

/// Why the pinset cannot be relied on yet.
#[derive(Debug, thiserror::Error)]
enum NotReady {
    #[error("this peer has not caught up with the other peers")]
    Behind,
    #[error(
        "the pinset has no pin that is older than the index, so it is not the one that the content belongs to"
    )]
    Unrelated,
    #[error(
        "the pinset is from a backup that is older than the content, so it may lack later pins and MFS writes"
    )]
    Outdated,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Node(#[from] IpfsError),
}

impl NodePins {
    /// Returns the job, which ends once the node knows its pins. It waits for the pinset only if the index was built again.
    pub fn job(self) -> BoxFuture<'static, ()> {
        self.node.store.set_pinset(&self.store, &self.tracker);
        let deferral = self.node.defer_collections();
        Box::pin(self.adopt(Some(deferral)))
    }

    async fn adopt(self, mut deferral: Option<impl Send>) {
        let began = Instant::now();
        let mut next_warning = began;
        loop {
            let looked = Instant::now();
            let Err(why) = self.try_adopt(began).await else { return };
            // A peer that joins has an empty pinset at first.
            deferral.take_if(|_| {
                began.elapsed() >= GRACE || (self.is_alone() && !matches!(why, NotReady::Behind))
            });
            if deferral.is_none() && looked >= next_warning {
                next_warning = looked + WARN_EVERY;
                tracing::warn!(
                    target: "node", %why,
                    "no garbage is collected, because it is not known which blocks are pinned. Connect this peer to its \
                     cluster, or import its pins. If its pinset is complete as it is, stop it and run `cluster-service ipfs \
                     trust-pinset`"
                );
            }
            sleep(cluster_runtime::delay_after(looked, LOOK_EVERY).min(GRACE)).await;
        }
    }

    async fn try_adopt(&self, began: Instant) -> Result<(), NotReady> {
        let id = self.read(pin_adoption::pinset_id).await?;
        if let Some(UnknownPins { since, pinset }) = self.node.unknown_pins().await? {
            let is_same = pinset == Some(id);
            if !(is_same && began.elapsed() >= WAIT_FOR_OTHERS) {
                self.check_caught_up().await?;
            }
            if !is_same && !self.read(move |store| has_pin_from_before(store, since)).await? {
                return Err(NotReady::Unrelated);
            }
            if !is_same && self.read(pin_adoption::is_older_than_content).await? {
                return Err(NotReady::Outdated);
            }
        }
        Ok(pin_adoption::adopt(&self.node, self.store.clone(), id).await?)
    }

    /// Abandons those of the `broken` pins that the pinset does not want here: nobody would repair or remove them. An index
    /// from a backup has such pins. Leaves in `broken` what cannot be decided yet.
    pub(crate) async fn abandon_unwanted(&self, broken: &mut BTreeSet<Cid>) {
        let has_pins = |store: &dyn Datastore| Ok(Counters::load(&*store.snapshot()?)?.pins() > 0);
        if broken.is_empty()
            || !matches!(self.node.unknown_pins().await, Ok(None))
            || !matches!(self.read(has_pins).await, Ok(true))
            || self.check_caught_up().await.is_err()
        {
            return;
        }
        for cid in broken.clone() {
            let row = self.read(move |store| read::tracker_row(&*store.snapshot()?, &PinKey::from_cid(&cid)));
            let Ok(row) = row.await else { return };
            let is_wanted = row.is_some_and(|row| pin_adoption::keeps_content(row.state));
            if is_wanted || self.node.abandon(cid).await.is_ok() {
                broken.remove(&cid);
            }
        }
    }

    fn is_alone(&self) -> bool {
        !self.joins && self.network.known_peers().is_empty()
    }

    async fn check_caught_up(&self) -> Result<(), NotReady> {
        let is_alone = self.is_alone();
        let is_caught_up = async || match self.consensus.crdt_health().await? {
            Some(crdt) if crdt.is_dirty() => Err(NotReady::Behind),
            Some(_) if is_alone || self.consensus.members().len() > 1 => Ok(()),
            None if *self.ready.borrow() => self.consensus.read_barrier().await.or(Err(NotReady::Behind)),
            _ => Err(NotReady::Behind),
        };
        if !is_alone {
            is_caught_up().await?;
            sleep(STEADY_FOR).await;
        }
        is_caught_up().await
    }

    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Datastore) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let store = self.store.clone();
        cluster_runtime::blocking(move || read(&*store)).await.unwrap_or(Err(StoreError::Closed))
    }
}

/// Pins have their time in whole seconds. So if the index was built in this second, waits for the next: no new pin must pass
/// for one from before.
pub async fn await_next_second(node: &Node) {
    if let Ok(Some(UnknownPins { since, pinset: None })) = node.unknown_pins().await {
        let left = UnixMillis((since.0 / 1000 + 1) * 1000).since(cluster_runtime::now());
        sleep(left.min(Duration::from_secs(1))).await;
    }
}

/// A pinset that was lost and has got new pins since is no better than an empty one.
fn has_pin_from_before(store: &dyn Datastore, time: UnixMillis) -> Result<bool, StoreError> {
    let mut cursor = TrackedCursor::all();
    loop {
        let page = cursor.next_page(store, MAX_PAGE)?;
        let mut pins = page.iter().filter_map(|tracked| tracked.pin.as_ref());
        let has_one = pins.any(|pin| pin.timestamp.is_none_or(|made| made.millis() <= time));
        if has_one || page.is_empty() {
            return Ok(has_one);
        }
    }
}
