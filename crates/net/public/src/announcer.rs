//! Tells the DHT which blocks this peer has (reference/public-network.md#announcements).

mod keys;
mod region;
#[cfg(any(test, feature = "simulation"))]
pub mod simulation;

pub use keys::{AnnouncedKeys, Backlog};

use crate::{
    dht::{Dht, Key},
    holdings::Offered,
};
use cluster_core::{
    Backoff, ErrorChain, UnixMillis,
    ports::{datastore::StoreError, ipfs_connector::IpfsError},
};
use cluster_runtime::TaskGone;
use keys::{Entry, List};
use region::Lanes;
use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// Every key is renewed once in this time. With [`AHEAD`], that leaves an hour of the 22 that the network expects.
const CYCLE: Duration = Duration::from_secs(20 * 3600);

/// The length of a cycle on the timeline. A place on it is the number of the cycle, and then the first 64 bits of a key.
const LAP: u128 = 1 << 64;

/// Keys that are due within this part of a cycle are renewed with one that is due now.
const AHEAD: u128 = LAP / 20;

/// The most keys that are in memory for one list.
const PAGE: usize = 16 << 10;

/// How many regions are served at once for new keys. Each takes lookups, which mostly wait for dead servers.
const LANES: usize = 32;

/// The same for renewals, which have time.
const SWEEP_LANES: usize = 4;

/// How long other new blocks wait, so that their root goes first, and a region is looked up once for many.
const GATHER: Duration = Duration::from_secs(10);

/// How often the sweep looks whether a key is due.
const LOOK_EVERY: Duration = Duration::from_secs(60);

/// The pauses after a failure of the disk.
const RETRIES: Backoff = Backoff { first: Duration::from_secs(5), max: Duration::from_secs(600) };

#[derive(Debug, thiserror::Error)]
enum DiskError {
    #[error(transparent)]
    Keys(#[from] StoreError),
    #[error(transparent)]
    Node(#[from] IpfsError),
    #[error(transparent)]
    Task(#[from] TaskGone),
}

type Result<T> = std::result::Result<T, DiskError>;

/// Announces new roots, other new blocks, and all blocks again. None of the three waits for another's page.
pub(crate) struct Announcer {
    pub(crate) dht: Arc<Dht>,
    /// How many servers `dht` dials at once. A lane needs about six.
    pub(crate) dials: usize,
    pub(crate) keys: Arc<AnnouncedKeys>,
    pub(crate) offered: Offered,
    /// Shifts the timeline, so that not all peers of the world visit the same servers at the same time.
    pub(crate) own: Key,
    pub(crate) clock: Box<dyn Fn() -> UnixMillis + Send + Sync>,
}

impl Announcer {
    pub(crate) async fn run(self) {
        tokio::join!(
            self.persist(|| self.announce_new(List::Roots)),
            self.persist(|| self.announce_new(List::Blocks)),
            self.persist(|| self.sweep()),
            self.persist(|| self.compare_with_node()),
        );
    }

    async fn persist<F: Future<Output = Result<()>>>(&self, work: impl Fn() -> F) {
        for failures in 1.. {
            let Err(error) = work().await else { return };
            let error = ErrorChain(&error).to_string();
            tracing::warn!(target: "public", %error, "cannot announce content; trying again later");
            sleep(RETRIES.after(failures)).await;
        }
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&AnnouncedKeys, &Offered) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let keys = self.keys.clone();
        let offered = self.offered.clone();
        cluster_runtime::blocking(move || work(&keys, &offered)).await?
    }

    async fn announce_new(&self, list: List) -> Result<()> {
        let mut lanes = Lanes::new(&self.dht, LANES.min(self.dials / 6));
        // Going round, so that a steady stream of new keys leaves none behind.
        let mut from = 0;
        loop {
            if self.keys.waiting(list) == 0 {
                self.keys.added(list).await;
                sleep(if list == List::Roots { Duration::ZERO } else { GATHER }).await;
            }
            while list == List::Blocks && self.keys.waiting(List::Roots) > 0 {
                sleep(GATHER).await;
            }
            let page = self.on_disk(move |keys, _| Ok(keys.page(list, from..=u128::MAX, PAGE)?)).await?;
            from = page.get(PAGE - 1).map_or(0, |last| last.key.0);
            let taken: Vec<_> = page.iter().map(|entry| entry.key).collect();
            lanes.announce(&self.still_offered(page).await?).await;
            self.on_disk(move |keys, _| Ok(keys.remove(list, &taken)?)).await?;
        }
    }

    /// Forgets the blocks that the node no longer has, and leaves out those that a denylist names.
    async fn still_offered(&self, page: Vec<Entry>) -> Result<Vec<Entry>> {
        self.on_disk(move |keys, Offered { holdings, denylist }| {
            let mut offered = Vec::new();
            let mut gone = Vec::new();
            for entry in page {
                match entry.cid() {
                    Some(cid) if denylist.denies_block(&cid) => {}
                    Some(cid) if holdings.has(&cid)? => offered.push(entry),
                    _ => gone.push(entry),
                }
            }
            keys.forget(gone, &**holdings)?;
            Ok(offered)
        })
        .await
    }

    /// Returns the place on the timeline that is due now.
    fn due_now(&self) -> u128 {
        (u128::from((self.clock)().0) << 64) / CYCLE.as_millis() + (self.own.0 >> 64)
    }

    /// Renews each key when its place comes round. The only state is how far that has got, so a restart goes on there.
    async fn sweep(&self) -> Result<()> {
        let mut lanes = Lanes::new(&self.dht, SWEEP_LANES);
        loop {
            let now = self.due_now();
            // One cycle makes up for any absence. And the clock may have been set back.
            let swept = self.on_disk(|keys, _| Ok(keys.swept()?)).await?;
            let from = swept.unwrap_or(now).clamp(now.saturating_sub(LAP), now + AHEAD);
            let lap = from - from % LAP;
            let to = (now + AHEAD).min(lap + LAP - 1);
            let place = |entry: &Entry| lap + (entry.key.0 >> 64);
            let range = (from - lap) << 64..=((to - lap) << 64) + (LAP - 1);
            let read = |limit| {
                let range = range.clone();
                self.on_disk(move |keys, _| Ok(keys.page(List::All, range, limit)?))
            };
            let swept = match read(1).await?.first().map(place).filter(|first| *first <= now) {
                Some(first) => {
                    let late = u64::try_from(((now - first) * CYCLE.as_millis()) >> 64).unwrap_or(0);
                    self.keys.due_since.store((self.clock)().0.saturating_sub(late), Relaxed);
                    let page = read(PAGE).await?;
                    let end = page.get(PAGE - 1).map_or(to, place);
                    lanes.announce(&self.still_offered(page).await?).await;
                    end + 1
                }
                None if to < now => to + 1,
                None => {
                    self.keys.due_since.store(0, Relaxed);
                    sleep(LOOK_EVERY).await;
                    from.max(now)
                }
            };
            self.on_disk(move |keys, _| Ok(keys.set_swept(swept)?)).await?;
        }
    }

    /// Adds the keys that the list lacks: those from before the peer went public, and those that a crash has lost.
    async fn compare_with_node(&self) -> Result<()> {
        loop {
            for list in [List::Roots, List::Blocks] {
                let mut last = None;
                loop {
                    let began = Instant::now();
                    let compared = self.on_disk(move |keys, Offered { holdings, .. }| {
                        let cids = match list {
                            List::Roots => holdings.roots_after(last.as_ref())?,
                            _ => holdings.blocks_after(last.as_ref())?,
                        };
                        keys.add_unknown(list, &cids)?;
                        Ok(cids.last().copied())
                    });
                    let Some(end) = compared.await? else { break };
                    last = Some(end);
                    // The disk has other work.
                    sleep(began.elapsed()).await;
                }
            }
            sleep(CYCLE).await;
        }
    }
}
