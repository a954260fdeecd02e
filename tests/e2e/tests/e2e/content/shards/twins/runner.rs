//! Takes a cluster and its pairs through the rounds of a plan.

use super::{
    comparison::{self, Listing},
    generator::Plan,
    history::{Faults, Outage},
    pair::{End, Pair},
    peers::{Peers, holds_within},
    workers::in_parallel,
};
use std::{
    thread,
    time::{Duration, Instant},
};

/// The time until a deadline on a fast machine. Most of it goes by until the peers notice the outage.
const SHORTEST_WINDOW: Duration = Duration::from_secs(10);

/// Every outage lasts this long beyond its deadline, so that an expiry which no listing shows can do its harm too.
const EXPIRY_DELAY: Duration = Duration::from_secs(5);

/// How long an outage may last beyond that. If a side expires nothing until then, the outcome is the same.
const EXPIRY_LIMIT: Duration = Duration::from_secs(15);

/// Returns a report for each pair that has failed. The others go on, so that one fault hides no other.
pub(super) fn run(plan: &Plan) -> Vec<String> {
    let peers = Peers::start(plan.consensus);
    let pairs = plan.histories.iter().map(|history| Pair::new(history, &peers)).collect();
    let mut runner = Runner { peers, pairs, upload_time: Duration::ZERO };
    runner.upload();
    for (round, faults) in plan.rounds.iter().enumerate() {
        let began = Instant::now();
        runner.play(round, *faults);
        let missed = runner.pairs.iter().filter(|pair| matches!(pair.end, Some(End::MissedDeadline))).count();
        let left = runner.pairs.iter().filter(|pair| pair.end.is_none()).count();
        println!(
            "round {round}, {faults:?}: {:.0?}; {left} pairs go on, {missed} have missed a deadline",
            began.elapsed()
        );
    }
    runner.pairs.iter().filter_map(|pair| pair.failure(plan)).collect()
}

/// Calls `work` for each pair that goes on.
fn for_each(pairs: &mut [Pair<'_>], work: impl Fn(&mut Pair<'_>) + Sync) {
    in_parallel(pairs.iter_mut().filter(|pair| pair.end.is_none()), work);
}

struct Runner<'a> {
    peers: Peers,
    pairs: Vec<Pair<'a>>,
    /// How long the first uploads took, which shows how slow the machine is.
    upload_time: Duration,
}

impl Runner<'_> {
    fn upload(&mut self) {
        let began = Instant::now();
        for_each(&mut self.pairs, |pair| pair.perform(&self.peers, &pair.history.upload, None));
        self.peers.until_all_have_heard();
        self.upload_time = began.elapsed();
    }

    fn play(&mut self, round: usize, faults: Faults) {
        for_each(&mut self.pairs, |pair| {
            pair.round = round;
            pair.perform(&self.peers, &pair.history.turns[round].before, None);
        });
        self.peers.until_all_have_heard();
        let deadline = self.set_deadlines(round);
        for_each(&mut self.pairs, |pair| {
            let turn = &pair.history.turns[round];
            pair.perform(&self.peers, &turn.at_the_brink, turn.has_deadline.then_some(deadline));
        });
        self.peers.until_all_list_the_same();

        self.peers.begin(faults.outage);
        // The pairs with a deadline go first.
        for deadline in [Some(deadline), None] {
            for_each(&mut self.pairs, |pair| {
                let turn = &pair.history.turns[round];
                if turn.has_deadline == deadline.is_some() {
                    turn.during.iter().for_each(|session| pair.perform(&self.peers, session, deadline));
                }
            });
        }
        if let Some(peer) = faults.crash {
            self.peers.crash(peer);
        }
        self.await_expiries(round, deadline);
        if let Outage::Killed(_) = faults.outage {
            self.peers.collect_garbage();
        }
        self.peers.end_outage();
        comparison::compare_at_rest(&self.peers, &mut self.pairs);
    }

    fn set_deadlines(&mut self, round: usize) -> Instant {
        let deadline = Instant::now() + SHORTEST_WINDOW + self.upload_time;
        for_each(&mut self.pairs, |pair| {
            let turn = &pair.history.turns[round];
            if turn.has_deadline {
                pair.perform(&self.peers, &turn.deadline(), Some(deadline));
            }
        });
        deadline
    }

    /// Lets each side act on the expiries that it knows, before it hears of the other side's edits.
    fn await_expiries(&self, round: usize, deadline: Instant) {
        let timed = Vec::from_iter(
            self.pairs.iter().filter(|pair| pair.end.is_none() && pair.history.turns[round].has_deadline),
        );
        if timed.is_empty() {
            return;
        }
        thread::sleep((deadline + EXPIRY_DELAY).saturating_duration_since(Instant::now()));
        holds_within(EXPIRY_LIMIT, || {
            for member in self.peers.writing() {
                let listing = Listing::of(member)?;
                // A name keeps its version beyond the expiry.
                let unnamed = timed.iter().filter(|pair| pair.history.outcomes[round].published.is_none());
                let mut twins = unnamed.flat_map(|pair| [&pair.whole, &pair.sharded]);
                if twins.any(|twin| listing.has_deadline(&twin.cid)) {
                    return Ok(false);
                }
            }
            Ok(true)
        });
    }
}
