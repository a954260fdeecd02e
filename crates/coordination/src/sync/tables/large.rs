//! Spreads the rows of the tables that are not kept in memory (internals/tables.md#how-rows-spread).

use futures_util::future::{OptionFuture, join};
use std::time::Duration;

use cluster_core::{
    PeerId,
    ports::{ConsistencyApi, cluster_api::ApiError},
    tables::{Audience, Rows, UsesShards, Write, comparing::Scope, stored},
};
use cluster_runtime::{random, round};
use futures_util::{StreamExt, stream};

use super::Tables;
use crate::{roster::ping_value::PeerReport, sync::tables::tombstone_gc::ASKED_AT_ONCE};

/// What cannot wait is sent at once, or comes in a block.
const COMPARE_EVERY: Duration = Duration::from_secs(3);

impl Tables {
    /// Stores rows that go with no pin, and returns them.
    pub(crate) async fn store(&self, writes: Vec<Write>) -> Result<Rows, ApiError> {
        self.check_may_write().await?;
        let rows = self.stamp(writes).await?;
        self.consensus.change_tables(rows.clone().into()).await?;
        Ok(rows)
    }

    /// Waits until the running peers, except volunteers, have those of the stored `rows` that are for them, or are too slow.
    pub(crate) async fn spread(&self, rows: &Rows) {
        let roster = &self.roster;
        let public = &rows.clone().open();
        let tell = |peer| async move {
            if roster.is_raft {
                let scope = if public.is_empty() { Scope::WithPins } else { Scope::Public };
                self.exchange(peer, scope).await;
                return;
            }
            // Only a ping says whether a trusted peer is a follower.
            let gets_all =
                public != rows && roster.last_ping(&peer).report.is_some() && roster.is_writer(&peer);
            // Apart, because the others wait there for their pins.
            let all = OptionFuture::from(gets_all.then(|| self.tell(peer, rows.clone())));
            join(self.tell(peer, public.clone()), all).await;
        };
        let mut peers = roster.present();
        peers.retain(|peer| *peer != roster.local && !roster.is_volunteer(peer) && !roster.is_foreign(peer));
        stream::iter(peers).for_each_concurrent(ASKED_AT_ONCE, tell).await;
    }

    /// Fetches the public rows of the running writers. Returns whether all have answered.
    pub(crate) async fn sync_public_rows(&self) -> bool {
        if self.roster.is_raft {
            return self.pinset.read_barrier().await.is_ok();
        }
        let writers = self.others().filter(|peer| self.roster.is_writer(peer)).collect();
        self.exchange_all_with(&writers, Scope::Public).await
    }

    /// Fetches the records of sharded roots from `peers`. An edit in one of them may keep what is garbage here.
    pub(crate) async fn fetch_sharded_roots(&self, peers: &[PeerId]) {
        if self.roster.rows().has::<UsesShards>(&()) {
            futures_util::future::join_all(peers.iter().map(|peer| self.exchange(*peer, Scope::Public)))
                .await;
        }
    }

    /// Runs the job that fetches the rows which this peer has missed.
    pub(super) async fn compare_large(&self, scope: Scope) {
        let (audience, digest): (_, fn(&mut PeerReport) -> &mut u64) = match scope {
            _ if self.roster.is_raft => return,
            Scope::Public => (Audience::Public, |report| &mut report.public),
            _ if self.roster.is_follower => return,
            _ => (Audience::WithPins, |report| &mut report.with_pins),
        };
        loop {
            round(async {
                let ours = self.pinset.read(move |store| Ok(stored::summary(&*store.snapshot()?, audience)?));
                let Ok(ours) = ours.await else { return };
                self.informers.report(|report| *digest(report) = ours);
                let differs = |peer: &PeerId| {
                    let theirs = *digest(&mut self.roster.last_ping(peer).report.unwrap_or_default());
                    theirs != 0 && theirs != ours && self.roster.is_writer(peer)
                };
                if let Some(peer) = self.others().filter(differs).min_by_key(|_| random()) {
                    self.exchange(peer, scope).await;
                }
            })
            .await;
            tokio::time::sleep(COMPARE_EVERY).await;
        }
    }
}
