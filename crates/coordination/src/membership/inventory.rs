//! Answers what this peer really holds and has not sent, whatever is allocated to it. Verdicts rest on these answers
//! (internals/wire-protocol.md#questions).

mod background_task;
mod kubo_copies;
mod last_copies;
mod leftovers;
mod local_state;
mod presence;
mod readings;
mod sizes;
mod store_state;
mod unclaimed;

pub(crate) use kubo_copies::{Exposure, KuboCopies};
pub(crate) use last_copies::LastCopyFinder;
pub(crate) use local_state::{LocalState, LocalStates, is_in_pinset};
pub use store_state::LOST_STATE_REMEDY;

use crate::{
    ownership::mfs::LocalFiles,
    pins::service::Reservations,
    pinset_reader::{PinsetReader, pages::PINS_PER_CALL},
    roster::{
        Roster,
        inventory_query::{Held, InventoryQuery, Root, Sizes, Strays, Uploads},
    },
};
use background_task::Slow;
use cluster_core::{
    Cid, PinKey, UnixMillis,
    backup::Ancestry,
    pinset::{
        TrackedState, TrackerRow,
        counters::{Counter, Counters},
        read::{self, Tracked, TrackedCursor},
    },
    ports::{BoxFuture, Consensus, IpfsConnector, cluster_api::ApiError},
};
use cluster_fetch::ContentReader;
use cluster_fetch::{read_intact, salvage};
use cluster_runtime::TrackerPort;
use cluster_unixfs::{LongCid, cid_format::lengthen};
use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::{
    collections::{BTreeSet, HashSet},
    sync::Arc,
    time::Duration,
};
use tokio::sync::Notify;

/// How many surplus copies are listed. More do not count as living copies.
const MAX_SURPLUS: usize = 8 * PINS_PER_CALL;

/// How many blocks are looked up at once.
const LOOKS_AT_ONCE: usize = 8;

/// The pins that are not measured after this time count with their whole size.
const MEASURE_LIMIT: Duration = Duration::from_secs(8);

/// How many salvaged pins are remembered.
const MAX_SALVAGED: usize = 100_000;

/// This peer's content and unsent changes.
pub(crate) struct Inventory {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) consensus: Arc<dyn Consensus>,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
    pub(crate) content: Arc<ContentReader>,
    pub(crate) tracker: Arc<dyn TrackerPort>,
    pub(crate) files: Arc<LocalFiles>,
    pub(crate) reservations: Arc<Reservations>,
    pub(crate) informers: crate::Informers,
    pub(crate) work: Work,
}

/// What is under way.
#[derive(Default)]
pub(crate) struct Work {
    /// Each upload that is arriving holds a clone.
    pub(crate) uploads: Arc<()>,
    /// Another writer has taken a backup.
    pub(crate) backup_taken: Arc<Notify>,
    strays: Slow<(), Strays>,
    sizes: Slow<(), Sizes>,
    discards: Slow<(), u64>,
    salvages: Slow<Cid, Vec<String>>,
    scrubs: Slow<Cid, ()>,
    readings: readings::Readings,
    /// The pins whose blocks are protected from garbage collection already.
    salvaged: Mutex<HashSet<Cid>>,
}

async fn measure_each<'a>(
    roots: Vec<Root>,
    measure: impl Fn(Cid) -> BoxFuture<'a, Option<u64>>,
) -> Vec<Option<u64>> {
    let mut sizes = vec![None; roots.len()];
    let each = Vec::from_iter(roots.iter().enumerate().map(|(place, root)| {
        let size = measure(root.cid);
        async move { (place, size.await) }
    }));
    let all = stream::iter(each).buffer_unordered(2).for_each(|(place, size)| {
        sizes[place] = size;
        std::future::ready(())
    });
    _ = tokio::time::timeout(MEASURE_LIMIT, all).await;
    sizes
}

impl Inventory {
    pub(crate) async fn answer(self: &Arc<Self>, query: InventoryQuery) -> Result<Value, ApiError> {
        let this = self.clone();
        Ok(match query {
            InventoryQuery::Removal { number, peer } => {
                self.roster.removals.note(number, peer.and_then(|peer| peer.parse().ok()));
                Value::Null
            }
            InventoryQuery::SendAll => match self.consensus.history() {
                Some(history) => json!(history.pack_all().await?),
                None => json!(true),
            },
            InventoryQuery::Settle => match self.consensus.history() {
                Some(history) => json!(history.is_whole().await? && history.pack_all().await?),
                None => json!(true),
            },
            InventoryQuery::Held(roots) => json!(self.held(roots).await?),
            InventoryQuery::Surplus(among) => json!(self.surplus(among).await?),
            InventoryQuery::Intact(cids) => {
                let cids = stream::iter(Vec::from_iter(cids.iter().filter_map(|cid| cid.parse().ok())));
                let looks = cids.map(|cid| self.may_be_intact(cid)).buffered(LOOKS_AT_ONCE);
                json!(looks.try_any(std::future::ready).await?)
            }
            InventoryQuery::Presence(roots) => json!(self.presence(roots).await),
            InventoryQuery::NewBytes(roots) => {
                json!(measure_each(roots, |cid| self.ipfs.new_bytes(cid)).await)
            }
            InventoryQuery::UnsharedBytes(roots) => {
                // Pins that share nothing would be walked in full, only to find their sizes.
                let sizes = self.pinset.view(|view| Counters::read(view, Counter::Bytes)).await?;
                let shares = sizes > self.ipfs.repo_stat().await?.repo_size;
                let measure = |cid| {
                    if shares { self.ipfs.unshared_bytes(cid) } else { Box::pin(std::future::ready(None)) }
                };
                json!(measure_each(roots, measure).await)
            }
            InventoryQuery::HadOtherPeer(daemon) => {
                let mut gone = self.pinset.holders().await?;
                let running = self.roster.reachable();
                gone.retain(|peer| !running.contains(peer));
                json!(
                    gone.iter()
                        .filter_map(|peer| self.roster.last_ping(peer).ipfs_id)
                        .any(|id| id.to_string() == daemon)
                )
            }
            InventoryQuery::Companions => json!(self.companions().await?),
            InventoryQuery::Sizes => json!(self.work.sizes.get((), async move { this.sizes().await }).await?),
            InventoryQuery::Uploads => json!(self.uploads().await?),
            InventoryQuery::LocalState => json!(self.local_state().await?),
            InventoryQuery::CopyChanges(changes) => {
                let mut answers = Vec::new();
                for (owner, change) in changes {
                    answers.push(self.files.hurry(&owner, UnixMillis(change)).await?);
                }
                json!(answers)
            }
            InventoryQuery::Ancestry => json!(self.pinset.view(Ancestry::read).await?),
            InventoryQuery::BackupTaken => {
                self.work.backup_taken.notify_one();
                Value::Null
            }
            InventoryQuery::Strays => {
                json!(self.work.strays.get((), async move { this.strays(u64::MAX).await }).await?)
            }
            InventoryQuery::Salvage(root) => {
                let salvage = async move {
                    let is_new = !this.work.salvaged.lock().contains(&root.cid);
                    let gaps = salvage(&*this.ipfs, &this.content, (root.cid, root.depth()), is_new).await?;
                    let mut salvaged = this.work.salvaged.lock();
                    if salvaged.len() < MAX_SALVAGED {
                        salvaged.insert(root.cid);
                    }
                    Ok(gaps.iter().map(ToString::to_string).collect())
                };
                json!(self.work.salvages.get(root.cid, salvage).await?)
            }
            InventoryQuery::Read(copies) => json!(self.are_read(copies).await?),
            InventoryQuery::Verify(roots) => {
                for root in roots {
                    let this = self.clone();
                    self.work
                        .scrubs
                        .start(root.cid, Duration::from_mins(1), async move { this.verify(root).await });
                }
                Value::Null
            }
        })
    }

    /// Like [`Inventory::answer`], but tells nothing of what else a volunteer's Kubo has.
    pub(crate) async fn answer_about_share(
        self: &Arc<Self>,
        query: InventoryQuery,
    ) -> Result<Value, ApiError> {
        match query {
            InventoryQuery::Strays => Ok(json!(Strays::default())),
            InventoryQuery::LocalState => Ok(json!(self.local_state().await?.without_kubo())),
            query => self.answer(query).await,
        }
    }

    async fn may_be_intact(&self, cid: LongCid) -> Result<bool, ApiError> {
        Ok(read_intact(&*self.ipfs, cid).await?.is_some() || self.ipfs.denies(cid).await)
    }

    async fn tracked(&self, roots: &[Root]) -> Result<Vec<Tracked>, ApiError> {
        let keys = roots.iter().map(Root::key).collect();
        self.pinset.read(move |store| Ok(read::tracked_pins(&*store.snapshot()?, keys)?)).await
    }

    async fn held(&self, roots: Vec<Root>) -> Result<Vec<Held>, ApiError> {
        let keys = Vec::from_iter(roots.iter().map(Root::key));
        let rows = self.pinset.read(move |store| Ok(read::tracker_rows(&*store.snapshot()?, &keys)?)).await?;
        let pinned = self.ipfs.held(roots.iter().map(Root::on_daemon).collect()).await?;
        let pinned = &HashSet::<PinKey>::from_iter(pinned.iter().map(|pin| PinKey::from_cid(&pin.cid)));
        let judge = |(root, row): (Root, Option<TrackerRow>)| async move {
            // A size is known only of content that was here.
            let (is_damaged, was_here) =
                row.map_or((false, false), |row| (row.is_damaged, row.size > 0 && row.state.may_hold()));
            Ok(match pinned.contains(&root.key()) {
                true if !is_damaged => Held::Whole,
                _ if is_damaged || was_here || self.ipfs.has_block(lengthen(&root.cid)).await? => Held::Part,
                _ => Held::Nothing,
            })
        };
        stream::iter(roots.into_iter().zip(rows)).map(judge).buffered(LOOKS_AT_ONCE).try_collect().await
    }

    async fn surplus(&self, among: Option<Vec<Root>>) -> Result<Vec<Root>, ApiError> {
        let tracked = match among {
            Some(roots) => self.tracked(&roots).await?,
            None => {
                let all = self.pinset.read(|store| {
                    let mut cursor = TrackedCursor::of(&[TrackedState::Surplus], BTreeSet::new());
                    let mut all = Vec::new();
                    for _ in 0..MAX_SURPLUS / PINS_PER_CALL {
                        all.extend(cursor.next_page(store, PINS_PER_CALL)?);
                    }
                    Ok(all)
                });
                all.await?
            }
        };
        // A new store does not know what the daemon holds, and calls it remote.
        let is_spare = |row: &TrackerRow| {
            matches!(row.state, TrackedState::Surplus | TrackedState::Remote) && !row.is_damaged
        };
        let kept = tracked.iter().filter(|tracked| is_spare(&tracked.row));
        let pins =
            Vec::from_iter(kept.filter_map(|tracked| Some(Root::of(tracked.pin.as_ref()?).on_daemon())));
        if pins.is_empty() {
            return Ok(Vec::new());
        }
        Ok(self.ipfs.held(pins).await?.iter().map(Root::from).collect())
    }

    async fn verify(&self, root: Root) -> Result<(), ApiError> {
        let Some(Tracked { pin: Some(pin), row, .. }) = self.tracked(&[root]).await?.pop() else {
            return Ok(());
        };
        if row.state == TrackedState::Pinned || row.state.is_kept() {
            self.scrubber().scrub(&pin, &row, (0.0, &mut Duration::default()), |_| false).await?;
        }
        Ok(())
    }
}
