//! Kills a peer under load with `kill -9`, then checks its pinset against the responses that its clients received. The
//! rules are the same as for power cuts.

use super::{
    load::{CLIENTS, Clock, Done, Plan, work},
    peer::PeerProgram,
};
use crate::disk_replay::{Operation, State, judge};
use anyhow::{Context as _, Result, ensure};
use cluster_testkit::dice::Dice;
use std::{
    fmt,
    path::Path,
    time::{Duration, Instant},
};

/// How many times to kill and restart a peer before starting over with an empty data folder.
const KILLS_PER_FOLDER: usize = 20;
/// Upper bound on the random number of operations that are acknowledged before each kill.
const MOST_BEFORE: u64 = 400;
/// Timeout for the operations that precede a kill.
const LOAD_LIMIT: Duration = Duration::from_secs(120);

/// Options for [`kill_often`].
#[derive(Debug, Clone)]
pub struct KillOptions {
    /// Number of times to kill the peer.
    pub kills: usize,
    /// Seed of all random choices.
    pub seed: u64,
}

/// The results of a `kill -9` test run.
#[derive(Debug, Clone, Default)]
pub struct KillSummary {
    /// Name of the workload.
    pub name: String,
    /// Seed of all random choices.
    pub seed: u64,
    /// How many times a peer was killed.
    pub kills: usize,
    /// Operations sent.
    pub operations: usize,
    /// Operations that were acknowledged before a kill.
    pub acknowledged: usize,
    /// How many times the peer restarted successfully after a kill.
    pub reopened: usize,
    /// The number of pins that were lost, or whose state after a restart contradicted the requests sent.
    pub lost: usize,
    /// Descriptions of the failures.
    pub failures: Vec<String>,
}

impl fmt::Display for KillSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, seed, kills, operations, acknowledged, reopened, lost, failures } = self;
        write!(
            f,
            "{name}: kill -9: seed {seed}, {kills} kills, {operations} operations, {acknowledged} acknowledged, \
             {reopened} reopened, lost = {lost}"
        )?;
        for failure in failures {
            write!(f, "\n  FAILED {failure}")?;
        }
        Ok(())
    }
}

/// Repeatedly kills a peer while 16 clients pin and unpin, and checks its pinset after each kill.
///
/// # Errors
/// When the check cannot be run. Lost or wrong pins are reported in the summary instead.
pub fn kill_often(program: &PeerProgram, options: &KillOptions) -> Result<KillSummary> {
    let mut summary = KillSummary { name: program.name(), seed: options.seed, ..KillSummary::default() };
    while summary.kills < options.kills && summary.failures.is_empty() {
        let folder = tempfile::tempdir()?;
        program.init(folder.path())?;
        let plans = (0..CLIENTS).map(|client| {
            let part = summary.kills * CLIENTS + client;
            Plan::new(options.seed, part)
        });
        let mut plans: Vec<Plan> = plans.collect();
        let mut state = State::new();
        for _ in 0..KILLS_PER_FOLDER.min(options.kills - summary.kills) {
            let mut dice = Dice::part(options.seed, summary.kills as u64);
            let after = 1 + dice.below(if program.has_content() { MOST_BEFORE / 8 } else { MOST_BEFORE });
            let (operations, end) = one_kill(program, folder.path(), &mut plans, after)?;
            summary.kills += 1;
            summary.operations += operations.len();
            let acknowledged = operations.iter().filter(|operation| operation.acknowledged_by(end).is_some());
            summary.acknowledged += acknowledged.count();
            let place = format!("kill {} (after {after} answers, seed {})", summary.kills, options.seed);
            let found = match program.read_back(folder.path(), dice.chance(50)) {
                Ok(found) => found,
                Err(error) => {
                    let kept = folder.keep();
                    summary.failures.push(format!("{place}: {error:#}; the folder is {}", kept.display()));
                    return Ok(summary);
                }
            };
            summary.reopened += 1;
            let violations = judge(&state, &operations, end, &found);
            summary.lost += violations.len();
            summary.failures.extend(violations.first().map(|first| format!("{place}: {first}")));
            state = found;
        }
    }
    Ok(summary)
}

/// Starts the peer under load, and kills it once `after` operations are acknowledged. Returns all operations and the
/// final value of the logical clock.
fn one_kill(
    program: &PeerProgram,
    root: &Path,
    plans: &mut [Plan],
    after: u64,
) -> Result<(Vec<Operation>, u64)> {
    let mut peer = program.start(root).context("before a kill")?;
    let clock = Clock::default();
    let port = peer.port();
    let proxy = peer.proxy;
    let done: Result<Vec<Done>> = std::thread::scope(|scope| {
        let clock = &clock;
        let start = |plan| scope.spawn(move || work(port, proxy, plan, usize::MAX, clock));
        let threads: Vec<_> = plans.iter_mut().map(start).collect();
        let deadline = Instant::now() + LOAD_LIMIT;
        while (clock.acknowledged() as u64) < after && Instant::now() < deadline {
            std::thread::sleep(Duration::from_micros(200));
        }
        let acknowledged = clock.acknowledged() as u64;
        peer.kill()?;
        let done: Vec<Done> = threads
            .into_iter()
            .map(|thread| thread.join().map_err(|_| anyhow::anyhow!("a client panicked")))
            .collect::<Result<_>>()?;
        ensure!(acknowledged >= after, "only {acknowledged} of {after} answers in {LOAD_LIMIT:?}");
        Ok(done)
    });
    let operations = done?.into_iter().flat_map(|(operations, _)| operations).collect();
    Ok((operations, clock.tick()))
}
