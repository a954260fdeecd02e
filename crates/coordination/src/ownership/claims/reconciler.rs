//! The job that keeps pins, claims and usage in step (reference/tenants.md#claims).
//!
//! It examines a CID when the change feed names it, or the index of pending work does. What it finds goes to `sizes`,
//! which every holder runs, or to `pins`, which one writer is enough for.

mod pins;
mod sizes;
mod tenants;

use super::ClaimService;
use crate::{SyncStatus, Tables, job_failures::JobFailures, pinset_reader::PinsetReader, roster::Roster};
use cluster_core::{
    Pin, PinKey, UnixMillis,
    claims::{self, Claim, Mismatch, Owner, usage},
    clocks::expiry_time,
    pinset::{ChangeKind, TrackedState, TrackerRow, read},
    ports::{
        BoxFuture,
        cluster_api::ApiError,
        consensus::Etag,
        datastore::{Snapshot, StoreError},
        pinset_api::{EventPage, EventStart},
    },
    tables::{Tenants, stored},
    tenant::Day,
    tracker::InFlight,
};
use cluster_fetch::ContentReader;
use cluster_runtime::{delay_after, now, round};
use futures_util::{FutureExt, TryStreamExt, future::join_all};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};

const SECOND: Duration = Duration::from_secs(1);

/// The pause between two passes over the index. They find what a peer has missed while it was off, or what an import has done.
const PASS_EVERY: Duration = Duration::from_mins(10);

/// How long a change or a size waits for others, with which it shares a read or a write.
const GATHER: Duration = Duration::from_millis(100);

/// How many CIDs are examined or changed at a time.
const PAGE: usize = 256;

/// How many CIDs wait in each list. The rest are left to a pass.
const MAX_WAITING: usize = 65_536;

/// How often the usage of the day is noted.
const NOTE_EVERY: Duration = Duration::from_mins(1);

/// Runs on every writer.
pub struct ClaimReconciler {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) claims: Arc<ClaimService>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) sync_status: Arc<SyncStatus>,

    pub(crate) content: Arc<ContentReader>,
    pub(crate) in_flight: InFlight,
    pub(crate) work: Work,
}

#[derive(Default)]
pub(crate) struct Work {
    to_reconcile: Mutex<BTreeSet<PinKey>>,
    to_size: Mutex<BTreeMap<Owner, BTreeSet<PinKey>>>,
    has_sizing: Notify,
    retries: Mutex<BTreeMap<PinKey, sizes::Retry>>,
    has_retries: Notify,
    needs_pass: Notify,
    /// Whether the change feed has begun anew.
    has_missed_changes: AtomicBool,
    failures: JobFailures,
}

impl Work {
    fn add(&self, list: &mut BTreeSet<PinKey>, key: PinKey) {
        match list.len() < MAX_WAITING {
            true => drop(list.insert(key)),
            false => self.needs_pass.notify_one(),
        }
    }
}

/// What the store has of a CID with claims.
struct Found {
    key: PinKey,
    claims: Vec<Claim>,
    pin: Option<(Pin, Etag)>,
    hides_operators_pin: bool,
    /// The time by which the claims expire.
    time: UnixMillis,
}

impl Found {
    fn read(view: &dyn Snapshot, key: PinKey) -> Result<Option<Self>, StoreError> {
        let claims = claims::read::on(view, &key, None)?;
        if claims.is_empty() {
            return Ok(None);
        }
        let pin = read::pin(view, &key)?;
        let hides_operators_pin = match &pin {
            Some((pin, _)) => claims::read::hides_operators_pin(view, pin, &claims)?,
            None => false,
        };
        Ok(Some(Self { key, claims, pin, hides_operators_pin, time: expiry_time(view, now())? }))
    }

    fn mismatch(&self) -> Option<Mismatch> {
        // Like an excess, a hidden pin waits for the rows of all writers: one of them may say that it was unpinned.
        claims::mismatch(self.pin.as_ref().map(|(pin, _)| pin), &self.claims, self.time)
            .or(self.hides_operators_pin.then_some(Mismatch::TooMuch))
    }

    fn without_size(&self) -> impl Iterator<Item = &Claim> {
        self.claims.iter().filter(|claim| claim.needs_size())
    }

    fn needs_reconciling(&self) -> bool {
        self.mismatch().is_some() || self.replaced().next().is_some()
    }

    fn replaced(&self) -> impl Iterator<Item = &Claim> {
        self.claims.iter().filter(|claim| claim.is_live() && claim.is_replaced())
    }
}

/// Returns how many bytes were fetched, if the fetch was stopped for the quota.
fn stopped_at(row: &TrackerRow) -> Option<u64> {
    (row.state == TrackedState::PinError && row.error == usage::NO_ROOM).then_some(row.size)
}

impl ClaimReconciler {
    /// Runs the job. It does nothing until there is a tenant or a claim.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let has_claims = || self.pinset.view(stored::has_had_claims);
            while (self.roster.rows().keys::<Tenants>().next().is_none()
                && !has_claims().await.unwrap_or(false))
                || !self.pinset.is_readable()
            {
                sleep(SECOND).await;
            }
            let parts = [
                self.follow_changes().boxed(),
                self.make_passes().boxed(),
                self.reconcile().boxed(),
                self.follow_tenants().boxed(),
                self.note_usage().boxed(),
                self.find_sizes().boxed(),
                self.retry_sizes().boxed(),
            ];
            join_all(parts).await;
        })
    }

    async fn follow_changes(&self) {
        loop {
            let followed = async {
                let mut pages = self.pinset.changes(EventStart::Now, true).await?;
                self.work.needs_pass.notify_one();
                self.work.has_missed_changes.store(true, Relaxed);
                while let Some(page) = pages.try_next().await? {
                    let EventPage::Changes(events) = page else { continue };
                    let matters = |kind| match kind {
                        ChangeKind::Status(state) => {
                            matches!(state, TrackedState::Pinned | TrackedState::PinError)
                        }
                        kind => kind != ChangeKind::UnpinnedHere,
                    };
                    let is_busy = events.len() >= PAGE;
                    let keys = events
                        .into_iter()
                        .filter(|event| matters(event.change.kind))
                        .map(|event| event.change.key);
                    self.examine(keys.collect()).await?;
                    if !is_busy {
                        sleep(GATHER).await;
                    }
                }
                Ok(())
            };
            self.work.failures.report("follow the changes of claims", followed.await);
            sleep(SECOND).await;
        }
    }

    async fn make_passes(&self) {
        loop {
            _ = timeout(PASS_EVERY, self.work.needs_pass.notified()).await;
            let pass = async {
                let mut after = None;
                loop {
                    let began = Instant::now();
                    let keys = self
                        .pinset
                        .view(move |view| claims::read::pending(view, after.as_ref(), PAGE))
                        .await?;
                    after = keys.last().cloned();
                    if after.is_none() {
                        return Ok(());
                    }
                    self.examine(keys.into_iter().collect()).await?;
                    sleep(delay_after(began, Duration::ZERO)).await;
                }
            };
            self.work.failures.report("read the pending claims", pass.await);
            sleep(SECOND).await;
        }
    }

    async fn examine(&self, keys: BTreeSet<PinKey>) -> Result<(), ApiError> {
        let examined = self.pinset.read(move |store| {
            let view = store.snapshot()?;
            let mut all = Vec::new();
            for key in keys {
                let Some(found) = Found::read(&*view, key)? else { continue };
                let row =
                    found.without_size().next().map(|_| read::tracker_row(&*view, &found.key)).transpose()?;
                all.push((row.flatten(), found));
            }
            Ok(all)
        });
        let work = &self.work;
        let examined = examined.await?;
        let mut writers = None;
        let mut outdated = Vec::new();
        for (row, found) in examined {
            outdated
                .extend(found.claims.iter().any(|claim| self.is_outdated(claim)).then(|| found.key.clone()));
            if found.needs_reconciling() {
                work.add(&mut work.to_reconcile.lock(), found.key.clone());
            }
            if found.without_size().next().is_none() {
                work.retries.lock().remove(&found.key);
            }
            let can_size = row.is_some_and(|row| match &found.pin {
                // Followers and Go peers have no claims. If only they hold the pin, the writers read its blocks from them.
                Some((pin, _)) if pin.is_remote_for(&self.roster.local) => {
                    let writers = writers.get_or_insert_with(|| self.roster.known_writers([]));
                    !pin.allocations
                        .iter()
                        .any(|peer| writers.contains(peer) && !self.roster.is_foreign(peer))
                }
                _ => row.state == TrackedState::Pinned || stopped_at(&row).is_some(),
            });
            for claim in found.without_size().filter(|_| can_size) {
                work.add(work.to_size.lock().entry(claim.owner.clone()).or_default(), found.key.clone());
                work.has_sizing.notify_one();
            }
        }
        self.apply_settings(outdated).await
    }

    async fn note_usage(&self) {
        loop {
            sleep(NOTE_EVERY).await;
            let rows = self.roster.rows();
            let peers = self.roster.own_members().len();
            let noted = async {
                let changed = self.pinset.read(move |store| {
                    let view = store.snapshot()?;
                    let today = Day::of(now());
                    let mut changed = Vec::new();
                    for name in rows.keys::<Tenants>() {
                        changed.extend(usage::note(&*view, &name, today, usage::now(&*view, &name, peers)?)?);
                    }
                    Ok(changed)
                });
                for writes in changed.await?.chunks(PAGE) {
                    self.tables.write_many(writes.to_vec()).await?;
                }
                Ok(())
            };
            if self.tables.is_first_writer() {
                self.work.failures.report("record the usage of tenants", round(noted).await);
            }
        }
    }
}
