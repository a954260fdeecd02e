//! Writes the tables, and keeps this peer's copy of them up to date (internals/tables.md).

mod anti_entropy;
mod large;
mod tombstone_gc;
mod trust;
mod with_pins;

use crate::{Informers, IpfsWatch, MetricsBoard, pinset_reader::PinsetReader, roster::Roster};
use anti_entropy::Exchanged;
use cluster_core::{
    Keypair, PeerId,
    ports::{Consensus, ConsistencyApi, Network, cluster_api::ApiError},
    release::Release,
    tables::{Audience, Rows, Table, Write, comparing::Scope, stored},
    trust::TrustSet,
};
use cluster_runtime::{now, round};
use futures_util::future::{join, join_all, join3};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};
use tokio::time::timeout;

/// How often the stored tables are looked at, and compared with what the pings of other peers say about theirs.
const COMPARE_EVERY: Duration = Duration::from_secs(1);

/// The tables, for writing. [`Roster::rows`] reads them.
pub struct Tables {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) consensus: Arc<dyn Consensus>,
    pub(crate) informers: Informers,
    pub(crate) watch: IpfsWatch,
    pub(crate) tracker: Arc<dyn cluster_runtime::TrackerPort>,
    pub(crate) trust: Arc<TrustSet>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) metrics: MetricsBoard,
    /// Signs the vouchers of this peer.
    pub(crate) key: Keypair,
    /// How long a tombstone stays at least.
    pub(crate) tombstone_age: Duration,
    pub(crate) state: State,
}

#[derive(Default)]
pub(crate) struct State {
    /// Held while the tables are read, so that an older reading cannot replace a newer one.
    reading: tokio::sync::Mutex<()>,
    /// Held from a decision until its write, so that the next decision sees it.
    writing: tokio::sync::Mutex<()>,
    /// What the last reading has found.
    summary: Mutex<Option<Summary>>,
    /// For each writer, whether it gave this peer its guarded rows when it was last asked.
    gives_guarded: Mutex<BTreeMap<PeerId, bool>>,
    /// The digest of the open tables when this process last made a key to seal rows.
    sealed_for: tokio::sync::Mutex<Option<u64>>,
    /// When this peer last checked that it may change claims.
    claims_checked: Mutex<Option<tokio::time::Instant>>,
    /// Whether the last attempt to save the record of trust has failed.
    is_trust_failing: AtomicBool,
    /// Wakes [`Tables::next_rows`].
    reloaded: tokio::sync::Notify,
}

/// Digests of the tables, as a ping has them.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Summary {
    open: u64,
    guarded: u64,
}

impl Tables {
    /// Waits until the small tables were read again since the last call, and returns them. It is for one caller.
    pub async fn next_rows(&self) -> Arc<Rows> {
        self.state.reloaded.notified().await;
        self.roster.rows()
    }

    /// Puts `key` into a set or takes it out; turns a switch on or off.
    pub(crate) async fn set<T: Table<Row = ()>>(&self, key: T::Key, is_in: bool) -> Result<(), ApiError> {
        let write = Write::set::<T>(&key, is_in);
        self.write(|_| Ok(vec![write])).await
    }

    /// Takes `key` out of a set if it is there.
    pub(crate) async fn clear<T: Table<Row = ()>>(&self, key: T::Key) -> Result<(), ApiError> {
        if self.roster.rows().has::<T>(&key) && !self.roster.is_follower {
            self.set::<T>(key, false).await
        } else {
            Ok(())
        }
    }

    /// Writes what `decide` makes of the newest rows, and tells the running peers before it returns.
    pub(crate) async fn write(
        &self,
        decide: impl FnOnce(&Rows) -> Result<Vec<Write>, ApiError>,
    ) -> Result<(), ApiError> {
        self.write_confirmed(decide).await.map(drop)
    }

    /// Like [`Self::write`]. Returns the other peers that have confirmed it.
    pub(crate) async fn write_confirmed(
        &self,
        decide: impl FnOnce(&Rows) -> Result<Vec<Write>, ApiError>,
    ) -> Result<Vec<PeerId>, ApiError> {
        self.check_may_write().await?;
        // A write wins only over those that its author has seen.
        match self.roster.is_raft {
            true => self.pinset.read_barrier().await?,
            false => self.compare().await,
        }
        let writing = self.state.writing.lock().await;
        self.reload().await?;
        let rows = self.stamp(decide(&self.roster.rows())?).await?;
        self.consensus.change_tables(rows.into()).await?;
        drop(writing);
        self.reload().await?;
        let roster = &self.roster;
        let mut told = self.roster.present();
        // Volunteers learn of it from the next ping.
        told.retain(|peer| *peer != roster.local && roster.is_rust_peer(peer) && !roster.is_volunteer(peer));
        Ok(self.exchange_with(Vec::from_iter(told)).await)
    }

    /// A drain is judged at once by which members run, and the rules for a claim depend on their releases. Pings tell both.
    async fn check_may_write(&self) -> Result<(), ApiError> {
        self.roster.may_write().await?;
        self.roster.until_members_are_heard().await;
        Ok(())
    }

    async fn stamp(&self, writes: Vec<Write>) -> Result<Rows, ApiError> {
        // A peer that lacks a public row does no harm, so it cannot keep names from being renewed.
        let tables = writes
            .iter()
            .filter_map(Write::table)
            .filter(|spec| self.roster.is_raft || spec.audience != Audience::Public);
        if let Some(needed) = tables.map(|spec| spec.needs).max().filter(|needed| *needed > Release::Earlier)
        {
            self.roster.require(needed).await?;
        }
        let local = self.roster.local;
        let now = now();
        self.pinset.read(move |store| Ok(stored::stamp(&*store.snapshot()?, writes, local, now)?)).await
    }

    /// Returns whether this peer would hear it if a guarded row of `author` were deleted. If not, it must not honour the row.
    pub(crate) fn hears_of_deletions(&self, author: &PeerId) -> bool {
        let gives = self.state.gives_guarded.lock();
        !self.roster.is_follower && (gives.get(author) != Some(&false) || gives.values().any(|gives| *gives))
    }

    /// Runs the job that keeps the tables, and what this peer's ping says about itself, up to date.
    pub async fn keep_up(self: Arc<Self>) {
        let comparing = async {
            loop {
                round(async {
                    self.informers.report(|report| {
                        report.ipfs_down = self.watch.is_down();
                        report.ipfs_stalled = self.watch.is_stalled();
                        let is_failing = self.tracker.is_failing();
                        // That makes the planner look for pins to move.
                        report.misfits += u64::from(is_failing && !report.store_failing);
                        report.store_failing = is_failing;
                    });
                    if self.reload().await.is_ok() && !self.roster.is_raft {
                        self.compare().await;
                        self.write_what_is_due().await;
                    }
                })
                .await;
                tokio::time::sleep(COMPARE_EVERY).await;
            }
        };
        let large = join(self.compare_large(Scope::WithPins), self.compare_large(Scope::Public));
        join3(comparing, large, self.drop_tombstones()).await;
    }

    /// Hands the stored rows to the roster, if they have changed.
    pub(crate) async fn reload(&self) -> Result<(), ApiError> {
        let _reading = self.state.reading.lock().await;
        let before = *self.state.summary.lock();
        let read = self.pinset.read(move |store| {
            let view = store.snapshot()?;
            let open = stored::summary(&*view, Audience::Open)?;
            let guarded = stored::summary(&*view, Audience::Guarded)?;
            if before.is_some_and(|before| (before.open, before.guarded) == (open, guarded)) {
                return Ok(None);
            }
            Ok(Some((Summary { open, guarded }, stored::small_tables(&*view)?)))
        });
        let Some((summary, rows)) = read.await? else {
            self.save_trust().await;
            return Ok(());
        };
        self.informers.report(|report| {
            report.open = summary.open;
            report.guarded = summary.guarded;
        });
        let old = self.roster.rows();
        let stored_trust = rows.about_trust();
        self.roster.set_rows(rows);
        self.state.reloaded.notify_one();
        *self.state.summary.lock() = Some(summary);
        self.save_trust().await;
        self.follow_retirements(&self.roster.rows(), before.map(|_| &*old)).await;
        self.forget_volunteers_if_closed(&old);
        self.restore_trust_rows(&stored_trust).await;
        Ok(())
    }

    /// Returns whether this peer does the work for which one writer is enough.
    pub(crate) fn is_first_writer(&self) -> bool {
        let roster = &self.roster;
        roster.check_may_write().is_ok()
            && !roster.is_outvoted(&roster.local)
            && roster.last_ping(&roster.local).report.is_some_and(|report| !report.is_behind)
            && !self.others().any(|peer| {
                peer < roster.local
                    && roster.is_writer(&peer)
                    && !roster.is_foreign(&peer)
                    && !roster.is_outvoted(&peer)
            })
    }

    fn others(&self) -> impl Iterator<Item = PeerId> {
        let has_tables = |peer: &PeerId| *peer != self.roster.local && self.roster.is_rust_peer(peer);
        self.roster.running().into_iter().filter(has_tables)
    }
}

/// A peer that needs longer is no replica yet. The regular comparisons go on.
const SYNC_LIMIT: Duration = Duration::from_secs(8);

impl Tables {
    /// Syncs the guarded tables with `peers` in both directions, and returns how many of them have them now. Followers and
    /// Go peers never do.
    pub(crate) async fn count_replicas(&self, mut peers: Vec<PeerId>) -> usize {
        peers.retain(|peer| self.roster.is_writer(peer) && !self.roster.is_foreign(peer));
        let sync = |peer| async move {
            peer == self.roster.local
                || (self.exchange(peer, Scope::Small).await == Some(Exchanged::All)
                    && self.exchange(peer, Scope::WithPins).await == Some(Exchanged::All))
        };
        let synced = join_all(peers.into_iter().map(|peer| timeout(SYNC_LIMIT, sync(peer)))).await;
        synced.into_iter().filter(|is_synced| *is_synced == Ok(true)).count()
    }
}
