//! Decides whether the pinset's history may be pruned, and has it pruned (reference/history.md#pruning).

use crate::{pinset_reader::PinsetReader, roster::Roster};
use cluster_core::{
    PeerId,
    ports::{
        Consensus, History, HistoryApi,
        cluster_api::{Answer, ApiError},
        history::{HistoryReport, HoldUp, NamedPeer, Past, PeerHistory, PruneError, PruneOptions},
        rpc::CallError,
    },
};
use cluster_runtime::{now, round};
use futures_util::{StreamExt, stream};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// How many peers are asked at once.
const ASKED_AT_ONCE: usize = 64;

/// A peer that takes longer to answer counts as away.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);

/// How often the job looks for members that cannot join a pruned history.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// The longest pause between two checks whether a pruning is due. Each steps over all heads that were replaced lately.
const CHECK_AGAIN: Duration = Duration::from_mins(1);

/// The longest pause before a pruning that was held up is tried again.
const TRY_AGAIN: Duration = Duration::from_mins(10);

/// How many peers a refusal names. `history` shows all.
const NAMED: usize = 5;

/// The pruning of the Merkle-CRDT's history.
pub struct HistoryPruner {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) consensus: Arc<dyn Consensus>,
}

impl HistoryPruner {
    fn history(&self) -> Result<&dyn History, ApiError> {
        self.consensus.history().ok_or_else(|| ApiError::Impossible {
            what: "show or prune the history",
            cause: "this cluster uses Raft, which shortens its log by itself".to_owned(),
        })
    }

    /// Asks the other peers. Returns the report, and the writers.
    async fn survey(&self) -> Result<(HistoryReport, Vec<PeerId>), ApiError> {
        let history = self.history()?;
        let peers = self.others().await?;
        let mut report = HistoryReport { past: history.past().await?, ..HistoryReport::default() };
        report.pruning_on.extend(report.past.is_pruning.then(|| self.named(self.roster.local)));
        let ask = async |peer| (peer, timeout(ANSWER_LIMIT, history.history_of(peer)).await.ok());
        let mut answers = stream::iter(Vec::from_iter(peers.into_iter().map(ask))).buffered(ASKED_AT_ONCE);
        let members = self.roster.running();
        let mut writers = Vec::new();
        while let Some((peer, answer)) = answers.next().await {
            let is_writer = self.roster.is_writer(&peer);
            let hold_up = match answer {
                // It belongs to a cluster with another name.
                Some(Err(CallError::Refused { .. })) if !members.contains(&peer) => continue,
                Some(Ok(PeerHistory { has_pruned, is_catching_up })) => {
                    report.pruning_on.extend((!has_pruned).then(|| self.named(peer)));
                    (is_writer && is_catching_up).then_some(HoldUp::CatchingUp)
                }
                _ if members.contains(&peer) && self.roster.is_foreign(&peer) => Some(HoldUp::NeedsHistory),
                _ => is_writer.then_some(HoldUp::Away),
            };
            report.held_up_by.extend(hold_up.map(|cause| (self.named(peer), cause)));
            writers.extend(is_writer.then_some(peer));
        }
        Ok((report, writers))
    }

    /// Lists the other members, and the writers that this peer knows of but does not hear. A follower asks nobody.
    async fn others(&self) -> Result<BTreeSet<PeerId>, ApiError> {
        if self.roster.is_follower {
            return Ok(BTreeSet::new());
        }
        let mut peers = self.roster.known_writers(self.pinset.holders().await?);
        peers.extend(self.roster.running());
        peers.retain(|peer| *peer != self.roster.local && !self.roster.is_forgotten(peer));
        Ok(peers)
    }

    fn named(&self, peer: PeerId) -> NamedPeer {
        (peer, self.roster.last_ping(&peer).peername)
    }

    fn describe(&self, peer: PeerId) -> String {
        match self.named(peer) {
            (_, name) if name.is_empty() => format!("the peer {peer}"),
            (_, name) => format!("the peer {name} ({peer})"),
        }
    }

    /// Runs the job that prunes once in `interval`, and warns of members that came too late for the whole history.
    pub async fn run(self: Arc<Self>, interval: Option<Duration>) {
        let Ok(history) = self.history() else { return };
        let mut warned = BTreeSet::new();
        let mut tried = Instant::now();
        let mut checked = Instant::now();
        // Peers with the same interval then rarely prune at the same time.
        let spread = 1.0 + (cluster_runtime::random() % 100) as f64 / 1000.0;
        let interval = interval.map(|interval| interval.mul_f64(spread));
        loop {
            sleep(LOOK_EVERY).await;
            round(async {
                let late = self.late_members();
                warned.retain(|peer| late.contains(peer));
                let wants_check = interval.is_some_and(|it| checked.elapsed() >= CHECK_AGAIN.min(it / 10));
                if late == warned && !wants_check {
                    return;
                }
                let Ok(past) = history.past().await else { return };
                checked = Instant::now();
                if past.pruned_at.is_some() {
                    late.difference(&warned).for_each(|peer| self.warn_of_late_member(*peer));
                    warned = late;
                }
                let Some(interval) = interval else { return };
                // A time in the future is from a clock that was wrong.
                let apart = Duration::from_millis(now().0.abs_diff(past.pruned_at.unwrap_or_default().0));
                let is_due = apart >= interval && tried.elapsed() >= interval.min(TRY_AGAIN);
                if is_due && past.blocks > past.heads && !past.is_pruning {
                    tried = Instant::now();
                    if let Err(error) = self.prune(PruneOptions::default()).await {
                        tracing::warn!(target: "crdt", "{error}");
                    }
                }
            })
            .await;
        }
    }

    /// Lists the running members that cannot join a pruned history.
    fn late_members(&self) -> BTreeSet<PeerId> {
        let running = self.roster.running().into_iter();
        running.filter(|peer| *peer != self.roster.local && self.roster.is_foreign(peer)).collect()
    }

    fn warn_of_late_member(&self, peer: PeerId) {
        tracing::warn!(
            target: "crdt",
            "{} cannot get the whole pinset: it runs Go IPFS Cluster, and the history that it \
             would replay was pruned. Upgrade it",
            self.describe(peer)
        );
    }
}

impl HistoryApi for HistoryPruner {
    fn report(&self) -> Answer<'_, HistoryReport> {
        Box::pin(async move { Ok(self.survey().await?.0) })
    }

    /// Prunes here, and tells the other peers.
    fn prune(&self, options: PruneOptions) -> Answer<'_, HistoryReport> {
        Box::pin(async move {
            self.roster.check_may_write()?;
            let refused = |cause| ApiError::Impossible { what: "prune the history", cause };
            let (report, writers) = self.survey().await?;
            let counts = |cause: HoldUp| !options.is_forced || cause == HoldUp::NeedsHistory;
            let causes = report.held_up_by.iter().filter(|(_, cause)| counts(*cause)).take(NAMED);
            let causes = Vec::from_iter(
                causes.map(|((peer, _), cause)| format!("{} {}", self.describe(*peer), cause.explanation())),
            );
            if !causes.is_empty() {
                return Err(refused(causes.join("; ")));
            }
            if options.is_dry_run || report.past.heads == 0 {
                return Ok(report);
            }
            match self.history()?.prune(if options.is_forced { Vec::new() } else { writers }).await {
                Ok(()) => {}
                Err(PruneError::Store(error)) => return Err(error.into()),
                Err(busy @ PruneError::Busy) => return Err(refused(busy.to_string())),
                Err(PruneError::Behind(peer)) => {
                    let advice = "check that it trusts the peers that write, or prune with --force";
                    return Err(refused(format!(
                        "{} lacks changes that this peer has: {advice}",
                        self.describe(*peer)
                    )));
                }
            }
            let Past { blocks, tombstones, .. } = report.past;
            tracing::info!(target: "crdt", blocks, tombstones, "pruning the pinset's history");
            // Being asked is what tells the others. One that is missed finds out within minutes.
            self.survey().await?;
            Ok(report)
        })
    }
}
