//! The status of a sharded root: for each holder, the worst status of its shards.

use super::{Sharding, Surveyed};
use crate::status::PinCall;
use cluster_core::{
    Cid, PeerId, PinDepth, PinKey, ReplicationFactors, TrackerStatus,
    ports::cluster_api::{ApiError, GlobalPinStatus, PinStatusOnPeer, Scope, ShardCounts},
    shards::{Record, State, read},
};
use futures_util::TryStreamExt;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

const PATIENCE: Duration = Duration::from_secs(5);

fn severity(status: TrackerStatus) -> u8 {
    use TrackerStatus as S;
    match status {
        S::Pinned => 0,
        S::PinQueued => 1,
        S::Pinning => 2,
        S::ClusterError => 3,
        S::UnexpectedlyUnpinned => 4,
        _ => 5,
    }
}

/// The shards of one holder.
struct Holder {
    worst: PinStatusOnPeer,
    shards: u64,
    bytes: u64,
}

impl Holder {
    fn add(&mut self, mut status: PinStatusOnPeer, size: u64) {
        use TrackerStatus as S;
        // It has not heard of the pin yet.
        if matches!(status.status, S::Unpinned | S::Remote | S::UnpinQueued | S::Unpinning) {
            status.status = S::PinQueued;
        }
        let verified =
            if self.shards == 0 { status.verified } else { self.worst.verified.min(status.verified) };
        let rank = |it: &PinStatusOnPeer| (severity(it.status), it.timestamp);
        if self.shards == 0 || rank(&status) > rank(&self.worst) {
            self.worst = status;
        }
        self.worst.verified = verified;
        self.shards += 1;
        self.bytes = self.bytes.saturating_add(size);
    }
}

impl Sharding {
    pub(super) async fn status_of(
        self: &Arc<Self>,
        record: &Record,
        scope: Scope,
    ) -> Result<GlobalPinStatus, ApiError> {
        self.status_within(record, scope, usize::MAX).await
    }

    /// Counts at most so many holders of each shard, and those with a copy first.
    pub(super) async fn status_within(
        self: &Arc<Self>,
        record: &Record,
        scope: Scope,
        most_holders: usize,
    ) -> Result<GlobalPinStatus, ApiError> {
        let mut pin = record.to_pin().ok_or(ApiError::NotPinned)?;
        let own = record.clone();
        let parts = self.pinset.view(move |view| read::judged_parts(view, &own)).await?;
        let mut counts = ShardCounts {
            is_splitting: record.state == State::Splitting,
            total: record.layout.map_or(0, |layout| layout.parts).max(parts.len() as u64),
            bytes: record
                .layout
                .map_or_else(|| parts.iter().map(|part| part.size).sum(), |layout| layout.bytes),
            ..ShardCounts::default()
        };
        let mut fewest = (counts.total > parts.len() as u64).then_some(0);
        let mut pages = self.survey(parts);
        let mut holders = BTreeMap::<PeerId, Holder>::new();
        while let Some(page) = pages.try_next().await? {
            for mut surveyed in page {
                let copies = (surveyed.pinned().count() + surveyed.surplus.len()).min(most_holders);
                surveyed.statuses.sort_by_key(|on_peer| severity(on_peer.status));
                surveyed.statuses.truncate(most_holders);
                counts.complete += u64::from(copies >= record.options.replication.needed());
                fewest = fewest.into_iter().chain([copies as u64]).min();
                for status in surveyed.statuses {
                    let first = || Holder { worst: status.clone(), shards: 0, bytes: 0 };
                    holders.entry(status.peer).or_insert_with(first).add(status, surveyed.part.size);
                }
            }
        }
        counts.fewest_copies = fewest.unwrap_or(0);
        if counts.is_splitting || counts.complete < counts.total {
            counts.whole_copies = self.whole_copies(record, pin.key()).await?.min(most_holders) as u64;
        }
        counts.by_peer = holders.iter().map(|(peer, holder)| (*peer, holder.shards)).collect();
        if !pin.is_everywhere() {
            pin.allocations = holders.keys().copied().collect();
        }
        let size = |(peer, Holder { worst, bytes, .. })| (peer, PinStatusOnPeer { size: bytes, ..worst });
        let mut peers = BTreeMap::from_iter(holders.into_iter().map(size));
        let remote = |peer| PinStatusOnPeer {
            status: TrackerStatus::Remote,
            verified: None,
            ..self.status.template(peer)
        };
        for peer in self.roster.peers_to_call() {
            peers.entry(peer).or_insert_with(|| remote(peer));
        }
        if counts.is_splitting {
            // Clients that know no shards wait for any few peers to say `pinned`.
            let done = peers.values_mut().filter(|on| on.status == TrackerStatus::Pinned);
            done.for_each(|on| on.status = TrackerStatus::Pinning);
            let worker = peers.entry(record.worker).or_insert_with(|| remote(record.worker));
            match &*record.problem {
                "" if worker.status == TrackerStatus::Remote => worker.status = TrackerStatus::Pinning,
                "" => {}
                problem => (worker.status, worker.error) = (TrackerStatus::PinError, problem.to_owned()),
            }
        }
        let mut peers = Vec::from_iter(peers.into_values());
        if scope == Scope::Local {
            peers.retain(|on| on.peer == self.roster.local);
            // Who asks about one peer wants to know whether the content is there, as for a backup.
            let has_all = counts.by_peer.contains(&(self.roster.local, counts.total));
            let done = peers.iter_mut().filter(|on| on.status == TrackerStatus::Pinned && !has_all);
            done.for_each(|on| on.status = TrackerStatus::Remote);
        }
        peers.sort_by_cached_key(|on| on.peer.to_base58());
        let created = pin.created_millis().unwrap_or(record.created);
        Ok(GlobalPinStatus { pin, created, peers, shards: Some(counts.into()) })
    }

    /// Counts the copies of the whole pin that a conversion has not given up yet.
    pub(crate) async fn whole_copies(&self, record: &Record, root: PinKey) -> Result<usize, ApiError> {
        // A tenant must not learn that another has the content whole.
        let is_conversion = !record.is_derived || self.wanted(record).await?.has_whole_form;
        Ok(match self.pinset.pin_of(root).await? {
            Some((whole, _)) if is_conversion && whole.depth != PinDepth::DIRECT => {
                self.confirmed(&whole).await.len()
            }
            _ => 0,
        })
    }

    /// Waits until all shards of `root` have the minimum of `factors`, for as long as more and more do.
    pub(crate) async fn await_root(
        self: &Arc<Self>,
        root: &Cid,
        factors: ReplicationFactors,
    ) -> Result<(), ApiError> {
        let mut most = 0;
        let mut progressed = Instant::now();
        while let Some(record) = self.current(PinKey::from_cid(root)).await? {
            let record = record.with_factors(factors);
            let ShardCounts { complete, total, .. } =
                *self.status_of(&record, Scope::Cluster).await?.shards.unwrap_or_default();
            if complete == total {
                break;
            } else if complete > most {
                most = complete;
                progressed = Instant::now();
            } else if progressed.elapsed() >= PATIENCE {
                let cause = format!(
                    "{} of its {total} shards lack copies: `cluster-ctl status {root}` says why",
                    total - complete
                );
                return super::impossible("publish the version", cause);
            }
            sleep(PATIENCE / 10).await;
        }
        Ok(())
    }

    /// Retries the shards that have failed, and a split that waits for its next attempt.
    pub(super) async fn recover(self: &Arc<Self>, record: &Record) -> Result<(), ApiError> {
        if !record.problem.is_empty() {
            self.advance(record, record.state).await?;
        }
        let mut pages = self.survey(self.parts(record).await?);
        while let Some(page) = pages.try_next().await? {
            let has_failed = |it: &Surveyed| {
                it.statuses.iter().any(|on| severity(on.status) > severity(TrackerStatus::ClusterError))
            };
            let failed = page.into_iter().filter(has_failed).filter_map(|surveyed| surveyed.pin);
            self.status.call_allocated_for(failed.collect(), PinCall::Recover).await;
        }
        Ok(())
    }
}
