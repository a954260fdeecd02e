//! Writes the facts of the cluster, and keeps this peer's copy of them up to date
//! (reference/copies.md#facts-of-the-cluster).

mod trusting;

use crate::{
    Informers, IpfsWatch, MetricsBoard, pinset_reader::PinsetReader, question::NO_SUCH_METHOD, roster::Roster,
};
use cluster_core::{
    Keypair, PeerId,
    facts::{Fact, Facts, Write},
    ports::{Consensus, Network, cluster_api::ApiError, rpc::CallError},
    trust::TrustSet,
};
use cluster_runtime::{now, round};
use futures_util::future::join_all;
use std::{sync::Arc, time::Duration};

/// How often the stored facts are read, and compared with what the pings of trusted peers say about theirs.
const COMPARE_EVERY: Duration = Duration::from_secs(1);

/// How long to wait for a peer's facts. One that takes longer catches up by itself.
const EXCHANGE_LIMIT: Duration = Duration::from_secs(3);

/// The facts of the cluster, for writing. [`Roster::facts`] reads them.
pub struct ClusterFacts {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) consensus: Arc<dyn Consensus>,
    pub(crate) informers: Informers,
    pub(crate) watch: IpfsWatch,
    pub(crate) trust: Arc<TrustSet>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) metrics: MetricsBoard,
    /// Signs the vouchers of this peer.
    pub(crate) key: Keypair,
    /// Whether the facts were read before. Held while they are read, so that an older reading cannot replace a newer one.
    pub(crate) reading: tokio::sync::Mutex<bool>,
    /// Held from a decision until its write, so that the next decision sees it.
    pub(crate) writing: tokio::sync::Mutex<()>,
}

impl ClusterFacts {
    /// Makes `fact` so or not.
    pub(crate) async fn set(&self, fact: Fact, is_so: bool) -> Result<(), ApiError> {
        self.write(|_| Ok(vec![Write::fact(fact, is_so)])).await
    }

    /// Writes what `decide` makes of the newest facts, and tells the running peers before it returns.
    pub(crate) async fn write(
        &self,
        decide: impl FnOnce(&Facts) -> Result<Vec<Write>, ApiError>,
    ) -> Result<(), ApiError> {
        self.roster.check_may_write()?;
        self.roster.until_members_are_heard().await;
        if let Some(peer) = self.roster.outdated_member() {
            let cause = format!("the member {peer} runs an older release");
            return Err(ApiError::Impossible { what: "write this to Raft's log", cause });
        }
        // A write wins only over those that its author has seen.
        match self.roster.is_raft {
            true => self.pinset.read_barrier().await?,
            false => self.compare().await,
        }
        let writing = self.writing.lock().await;
        let known = self.reload().await?;
        let change = known.changes(decide(&known)?, self.roster.local, now());
        self.consensus.merge_facts(change).await?;
        drop(writing);
        self.reload().await?;
        self.exchange_with(self.others().collect()).await;
        Ok(())
    }

    /// Takes `fact` back if it is so.
    pub(crate) async fn clear(&self, fact: Fact) -> Result<(), ApiError> {
        if self.roster.facts().holds(fact) && !self.roster.is_follower {
            self.set(fact, false).await
        } else {
            Ok(())
        }
    }

    /// Takes in the facts of `peer`, and returns this peer's.
    pub(crate) async fn take_in(&self, peer: &PeerId, theirs: Facts) -> Result<Facts, ApiError> {
        if !self.roster.is_raft && !self.roster.is_trusted(peer) {
            self.take_in_vouchers(&theirs).await?;
        }
        if self.roster.is_trusted(peer) && !self.roster.facts().includes(&theirs) {
            match self.roster.is_raft {
                true => self.pinset.read_barrier().await?,
                false => self.consensus.merge_facts(theirs).await?,
            }
        }
        self.reload().await
    }

    /// Runs the job that keeps the facts, and what this peer's ping says about itself, up to date.
    pub async fn keep_up(self: Arc<Self>) {
        loop {
            round(async {
                self.informers.report(|report| report.ipfs_down = self.watch.is_down());
                if self.reload().await.is_ok() && !self.roster.is_raft {
                    self.compare().await;
                    self.write_what_is_due().await;
                }
            })
            .await;
            tokio::time::sleep(COMPARE_EVERY).await;
        }
    }

    async fn reload(&self) -> Result<Facts, ApiError> {
        let mut was_read = self.reading.lock().await;
        let facts = self.pinset.read(|store| Ok(Facts::load(&*store.snapshot()?)?)).await?;
        let before = self.roster.facts();
        if *was_read && *before == facts {
            return Ok(facts);
        }
        self.informers.report(|report| report.facts = facts.digest());
        self.roster.set_facts(facts.clone());
        self.follow_retirements(&facts, std::mem::replace(&mut *was_read, true).then_some(&before)).await;
        Ok(facts)
    }

    fn others(&self) -> impl Iterator<Item = PeerId> {
        let has_facts = |peer: &PeerId| *peer != self.roster.local && self.roster.is_rust_peer(peer);
        self.roster.heard().into_iter().filter(has_facts)
    }

    /// Exchanges the facts with some peers whose facts differed at their last ping. A few are enough, as they pass on what they
    /// get. A writer that is not trusted may have vouchers.
    pub(crate) async fn compare(&self) {
        let ours = self.roster.facts().digest();
        let differs = |peer: &PeerId| {
            let report = self.roster.last_ping(peer).report;
            report.is_some_and(|report| {
                report.facts != ours && (!report.follower || self.roster.is_trusted(peer))
            })
        };
        let mut differing = Vec::from_iter(self.others().filter(differs));
        differing.sort_by_cached_key(|peer| (!self.roster.is_trusted(peer), cluster_runtime::random()));
        differing.truncate(3);
        self.exchange_with(differing).await;
    }

    /// Returns those of `peers` whose facts this peer has now, or that have none.
    pub(crate) async fn exchange_with(&self, peers: Vec<PeerId>) -> Vec<PeerId> {
        let exchange = async |peer: PeerId| {
            if self.roster.is_foreign(&peer) {
                return Some(peer);
            }
            let ours = Facts::clone(&self.roster.facts());
            match self.roster.calls(peer).exchange_facts(self.roster.local, ours).await {
                Ok(theirs) => self.take_in(&peer, theirs).await.ok().map(|_| peer),
                Err(CallError::Failed { message }) if message.starts_with(NO_SUCH_METHOD) => Some(peer),
                Err(_) => None,
            }
        };
        let exchanged =
            join_all(peers.into_iter().map(|peer| tokio::time::timeout(EXCHANGE_LIMIT, exchange(peer))))
                .await;
        exchanged.into_iter().flatten().flatten().collect()
    }
}
