//! Unpins expired pins. They are found through an index sorted by expiry time, without scanning the whole pinset.

mod stagger;

use crate::{
    ClaimReconciler, SyncStatus,
    pins::expiry::stagger::{Stagger, StaggerDelay},
    pinset_reader::pages::read_store,
};
use cluster_core::{
    PeerId, PinKey, PinKind, UnixMillis,
    pinset::read,
    ports::{
        BoxFuture, Consensus, Datastore, Network,
        cluster_api::ApiError,
        consensus::{Operation, OperationKind, Precondition, Rejection, SubmitError},
        datastore::{Cursor, Tree},
    },
};
use cluster_runtime::{delay_after, round};
use std::{ops::Bound, sync::Arc, time::Duration};
use tokio::time::Instant;

/// How many rows of the index are read at a time.
const PAGE: usize = 256;

/// Minimum interval between scans for expired pins.
const SCAN_EVERY: Duration = Duration::from_secs(1);

/// Time allowed for each ipfs-cluster-rs peer that is closer to an expired CID to unpin it, before this peer steps in
/// (see [`Expiry`]).
const DELAY: Duration = Duration::from_secs(1);

/// Margin added to `state_sync_interval` when waiting for a Go peer to unpin an expired pin. Go peers scan for expired
/// pins only once per `state_sync_interval`.
const EXTRA_DELAY: Duration = Duration::from_secs(30);

/// Removes expired pins. Trusted members take turns, ordered by the hash distance between their peer ID and the CID:
/// the closest member unpins the CID, and the next closest steps in if it fails to
/// (reference/behaviour.md#expiry).
pub struct Expiry {
    /// The store holding the pinset and its expiry index.
    pub store: Arc<dyn Datastore>,
    /// Lists the cluster members and applies the unpins.
    pub consensus: Arc<dyn Consensus>,
    /// Used to distinguish members running ipfs-cluster-rs from Go peers.
    pub network: Arc<dyn Network>,
    /// Knows whether another peer may have taken an expiry away.
    pub sync_status: Arc<SyncStatus>,
    /// Removes the parts of an expired meta-pin.
    pub claim_upkeep: Arc<ClaimReconciler>,
    /// This peer.
    pub local: PeerId,
    /// How often Go peers look for expired pins (`state_sync_interval`).
    pub interval: Duration,
}

impl Expiry {
    /// Runs the job.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut waits_since = None;
            loop {
                let mut began = Instant::now();
                let removed = round(self.remove_expired(&mut waits_since, &mut began)).await;
                let mut pause = delay_after(began, SCAN_EVERY);
                if let Err(error) = removed {
                    tracing::warn!(target: "cluster", %error, "cannot unpin expired pins; trying again later");
                    pause = pause.max(EXTRA_DELAY);
                }
                tokio::time::sleep(pause).await;
            }
        })
    }

    /// `waits_since` is when expired pins were first found that have waited for other peers ever since. `began` is
    /// moved behind the wait for those peers, which is no work and must not lengthen the pause.
    async fn remove_expired(
        &self,
        waits_since: &mut Option<Instant>,
        began: &mut Instant,
    ) -> Result<(), ApiError> {
        let waited = waits_since.take();
        let mut has_asked = false;
        // Index keys start with the expiry time in seconds: everything before the current second has expired.
        let now = self.sync_status.roster.expiry_time();
        let to = now.seconds().0.to_be_bytes().to_vec();
        let delay = StaggerDelay { ours: DELAY, other: self.interval + EXTRA_DELAY };
        let stagger = Stagger::of(&self.local, &*self.consensus, &*self.network, delay);
        let mut cursor = Cursor::range(Tree::ByExpiry, Bound::Unbounded, Bound::Excluded(to));
        while !cursor.is_done() {
            let page;
            (page, cursor) =
                read_store(&self.store, move |store| Ok((cursor.next_page(store, PAGE)?, cursor))).await?;
            for (index, _) in page {
                let Some((expired, key)) = expiry_and_key(&index) else { continue };
                if expired.plus(stagger.wait(&key.cid())) > now {
                    continue;
                }
                if !std::mem::replace(&mut has_asked, true) && !self.has_heard_all(began).await {
                    let since = *waits_since.insert(waited.unwrap_or_else(Instant::now));
                    if waited.is_none() {
                        tracing::info!(target: "cluster", "expired pins wait until this peer has heard from the others");
                    }
                    if !self.sync_status.has_waited_enough(since) {
                        return Ok(());
                    }
                }
                self.unpin(key, expired).await?;
            }
        }
        Ok(())
    }

    async fn has_heard_all(&self, began: &mut Instant) -> bool {
        let asked = Instant::now();
        let has_heard = self.sync_status.has_heard_all().await;
        *began += asked.elapsed();
        has_heard
    }

    /// Removes an expired pin, unless its expiry time was changed after `expired` was read from the index.
    async fn unpin(&self, key: PinKey, expired: UnixMillis) -> Result<(), ApiError> {
        let wanted = key.clone();
        let found =
            read_store(&self.store, move |store| Ok(read::pin(&*store.snapshot()?, &wanted)?)).await?;
        let Some((pin, etag)) = found else { return Ok(()) };
        // A derived pin goes when its claims have expired.
        if pin.is_claimed || pin.options.expire_at.map(|at| at.millis()) != Some(expired) {
            return Ok(());
        }
        // These go with their meta-pin. The writer refuses them, which would end the round before all later expiries.
        if matches!(pin.kind, PinKind::Shard | PinKind::ClusterDag) {
            return Ok(());
        }
        tracing::info!(target: "cluster", cid = %key, "unpinning an expired pin");
        let precondition = Precondition::IfMatch(etag);
        let unpin = Operation { precondition, ..Operation::new(OperationKind::Unpin(key)) };
        match self.consensus.submit(unpin).await {
            Ok(_) => {
                self.claim_upkeep.claims.end_go_parts(&pin, None).await;
                Ok(())
            }
            Err(SubmitError::Rejected(
                Rejection::NotPinned | Rejection::PreconditionFailed | Rejection::Claimed(_),
            )) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}

fn expiry_and_key(index: &[u8]) -> Option<(UnixMillis, PinKey)> {
    let (seconds, key) = index.split_first_chunk()?;
    let seconds = u64::from_be_bytes(*seconds);
    Some((UnixMillis(seconds.checked_mul(1000)?), PinKey::from_bytes(key).ok()?))
}
