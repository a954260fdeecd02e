//! Statistics and failures of a `raft-storm` run.

use cluster_sim::raft::{Outcome, Request};
use cluster_testkit::http::Response;
use std::{collections::BTreeMap, fmt, time::Duration};

/// A new leader must be elected within this many election time-outs.
pub(super) const BOUND: u32 = 3;

/// The number of client requests with each kind of outcome.
#[derive(Debug, Clone, Default)]
pub(super) struct Tally {
    pub(super) acknowledged: usize,
    pub(super) refused: usize,
    pub(super) unknown: usize,
    pub(super) reads: usize,
    pub(super) repeated: usize,
    /// Counts of error responses, keyed by method, status and the start of the message.
    pub(super) answers: BTreeMap<String, usize>,
    pub(super) failures: Vec<String>,
}

impl Tally {
    pub(super) fn note(&mut self, request: Request, outcome: Outcome) {
        match (request, outcome) {
            (Request::Read, Outcome::Is(_)) => self.reads += 1,
            (Request::Read, _) => {}
            (_, Outcome::Done { .. }) => self.acknowledged += 1,
            (_, Outcome::Nothing) => self.unknown += 1,
            _ => self.refused += 1,
        }
    }

    pub(super) fn answered(&mut self, method: &str, response: &Response) {
        if response.status != 200 {
            let text = String::from_utf8_lossy(&response.body);
            // Strip digits and truncate, so that messages that differ only in CIDs and peer IDs are counted together.
            let text: String = text.trim().chars().filter(|char| !char.is_ascii_digit()).take(100).collect();
            *self.answers.entry(format!("{method} {} {text}", response.status)).or_default() += 1;
        }
    }
}

/// The results of a `raft-storm` run.
#[derive(Debug, Clone, Default)]
pub struct StormSummary {
    /// Seed of all random choices.
    pub seed: u64,
    /// Number of peers.
    pub peers: usize,
    /// The election time-out.
    pub election_timeout: Duration,
    /// How many times a peer was killed.
    pub kills: usize,
    /// How many times the network was partitioned.
    pub partitions: usize,
    /// Duration of each election, measured from the fault that left a connected majority without a leader.
    pub elections: Vec<Duration>,
    /// Number of elections timed from the end of an earlier network outage rather than from the fault, because the
    /// voters were still disconnected.
    pub after_outage: usize,
    /// The number of elections that were not timed, because another fault was injected right away.
    pub interrupted: usize,
    /// Changes acknowledged.
    pub acknowledged: usize,
    /// The number of requested changes that were definitely not applied.
    pub refused: usize,
    /// Changes whose outcome the client did not learn, including retries.
    pub unknown: usize,
    /// The number of acknowledged changes that were sent again with the same idempotency key.
    pub repeated: usize,
    /// Successful strong reads.
    pub reads: usize,
    /// The number of distinct pins that the clients sent requests for.
    pub pins: usize,
    /// The number of pins in the pinset at the end of the run.
    pub left: usize,
    /// Number of pins whose history is not linearizable: an acknowledged change was lost, or a refused one was applied.
    pub unexplained: usize,
    /// Counts of error responses, by kind.
    pub answers: BTreeMap<String, usize>,
    /// Duration of the fault injection phase.
    pub took: Duration,
    /// Descriptions of all failures.
    pub failures: Vec<String>,
}

impl StormSummary {
    pub(super) fn take(&mut self, tally: Tally) {
        self.acknowledged = tally.acknowledged;
        self.refused = tally.refused;
        self.unknown = tally.unknown;
        self.repeated = tally.repeated;
        self.reads = tally.reads;
        self.answers = tally.answers;
        self.failures.extend(tally.failures);
    }

    /// Returns how many elections took too long.
    pub fn late_elections(&self) -> usize {
        self.elections.iter().filter(|took| **took > self.election_timeout * BOUND).count()
    }

    /// Returns a percentile of the election times.
    fn election(&self, percent: usize) -> Duration {
        let mut sorted = self.elections.clone();
        sorted.sort_unstable();
        let index = (sorted.len() * percent / 100).min(sorted.len().saturating_sub(1));
        sorted.get(index).copied().unwrap_or_default()
    }
}

impl fmt::Display for StormSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, peers, kills, partitions, elections, after_outage, interrupted, .. } = self;
        writeln!(
            f,
            "raft storm: seed {seed}, {peers} peers, {kills} kills, {partitions} partitions in {:.1?}",
            self.took
        )?;
        writeln!(
            f,
            "  changes: {} acknowledged, {} refused, {} unknown, {} repeated; {} reads; {} pins, {} left, {} unexplained",
            self.acknowledged,
            self.refused,
            self.unknown,
            self.repeated,
            self.reads,
            self.pins,
            self.left,
            self.unexplained
        )?;
        write!(
            f,
            "  new leaders: {} measured, {after_outage} of them from the end of a network outage, {interrupted} interrupted; p50 {:.2?}, p90 {:.2?}, max {:.2?}; {} above {BOUND} x {:?}",
            elections.len(),
            self.election(50),
            self.election(90),
            self.election(100),
            self.late_elections(),
            self.election_timeout
        )?;
        for (answer, count) in &self.answers {
            write!(f, "\n  {count:>6} x {answer}")?;
        }
        for failure in &self.failures {
            write!(f, "\n  FAILED {failure}")?;
        }
        Ok(())
    }
}
