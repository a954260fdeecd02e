//! Injects faults: kills and partitions, which may overlap. When a fault leaves a majority without its leader, the
//! election that follows is timed.

use super::{
    cluster::Cluster,
    election::{Leadership, Watch},
    options::StormOptions,
    rest_apis::RestApis,
    summary::{BOUND, StormSummary},
};
use anyhow::Result;
use cluster_testkit::dice::Dice;
use std::time::{Duration, Instant};

/// After this many election time-outs, stop waiting for a new leader.
const TIMEOUTS: u32 = 20;
/// How long to wait, before injecting a fault, until the leader has enough followers to elect a successor.
const SETTLING: Duration = Duration::from_secs(8);
/// Interval for checking whether a peer is due to restart or a partition is due to heal.
const POLL: Duration = Duration::from_millis(5);

/// The fault injector.
pub(super) struct Nemesis<'a> {
    cluster: &'a mut Cluster,
    apis: &'a RestApis,
    watch: Watch<'a>,
    dice: Dice,
    options: &'a StormOptions,
    /// When to start each killed peer again.
    returns: Vec<Option<Instant>>,
    reconnects: Option<Instant>,
    began: Instant,
}

impl<'a> Nemesis<'a> {
    pub(super) fn new(cluster: &'a mut Cluster, apis: &'a RestApis, options: &'a StormOptions) -> Self {
        let returns = vec![None; cluster.all.members.len()];
        Self {
            cluster,
            apis,
            watch: Watch::new(apis),
            dice: Dice::part(options.seed, 1),
            options,
            returns,
            reconnects: None,
            began: Instant::now(),
        }
    }

    /// Injects all faults, then restarts and reconnects all peers.
    ///
    /// # Errors
    /// When a peer exits on its own, or a fault cannot be injected.
    pub(super) fn run(mut self, summary: &mut StormSummary) -> Result<()> {
        let mut kills = self.options.kills;
        let mut partitions = self.options.partitions;
        while kills + partitions > 0 {
            self.pause(50, 1000)?;
            // A run must time at least one election. Until it has, only kill leaders whose followers can elect a
            // successor.
            let is_first = summary.elections.is_empty();
            if self.dice.chance(60) || is_first {
                self.settle()?;
            }
            let before = self.watch.leadership(self.cluster);
            let began = Instant::now();
            if self.dice.below((kills + partitions) as u64) < partitions as u64 && (!is_first || kills == 0) {
                if self.cluster.is_partitioned() {
                    continue;
                }
                self.partition(before.as_ref())?;
                partitions -= 1;
                summary.partitions += 1;
            } else {
                let killed = self.kill(before.as_ref(), kills, is_first)?;
                kills -= killed;
                summary.kills += killed;
                if killed == 0 {
                    continue;
                }
            }
            if let Some(before) = before {
                self.observe(&before, began, is_first, summary)?;
            }
        }
        while self.reconnects.is_some() || self.returns.iter().any(Option::is_some) {
            self.tick()?;
        }
        Ok(())
    }

    /// Kills one peer or, rarely, all of them, and returns the number killed. Usually skips the kill if it would leave
    /// the cluster without a majority.
    fn kill(&mut self, before: Option<&Leadership>, most: usize, is_first: bool) -> Result<usize> {
        let count = self.cluster.all.members.len();
        let running: Vec<usize> = (0..count).filter(|peer| self.cluster.runs(*peer)).collect();
        let is_bold = self.dice.chance(8);
        if running.is_empty() || (running.len() <= count / 2 + 1 && !is_bold) {
            return Ok(0);
        }
        let leader = before.map(|leadership| leadership.leader);
        let victims = match leader {
            Some(leader) if is_first => vec![leader],
            _ if self.dice.chance(3) && running.len() <= most => running,
            Some(leader) if self.dice.chance(50) => vec![leader],
            _ => vec![running[self.dice.index(running.len())]],
        };
        for peer in &victims {
            self.cluster.all.members[*peer].peer.kill()?;
            self.apis.killed(*peer);
            let pause = Duration::from_millis(20 + self.dice.below(2500));
            self.returns[*peer] = Some(Instant::now() + pause);
        }
        self.say(format_args!("killed {victims:?}, the leader was {leader:?}"));
        Ok(victims.len())
    }

    /// Divides the peers into two random sides for a while.
    fn partition(&mut self, before: Option<&Leadership>) -> Result<()> {
        let count = self.cluster.all.members.len();
        let mut is_right: Vec<bool> = Vec::new();
        while is_right.iter().all(|right| *right) || is_right.iter().all(|right| !*right) {
            is_right = (0..count).map(|_| self.dice.chance(50)).collect();
        }
        self.cluster.partition(is_right.clone())?;
        self.reconnects = Some(Instant::now() + Duration::from_millis(300 + self.dice.below(6000)));
        let leader = before.map(|leadership| leadership.leader);
        self.say(format_args!("partitioned {is_right:?}, the leader was {leader:?}"));
        Ok(())
    }

    /// Times the election, if the last fault forces one. Sometimes returns without waiting, so that the next fault hits
    /// during the election.
    fn observe(
        &mut self,
        before: &Leadership,
        began: Instant,
        is_first: bool,
        summary: &mut StormSummary,
    ) -> Result<()> {
        let Some(left) = self.watch.left_without_leader(self.cluster, before) else { return Ok(()) };
        if self.dice.chance(20) && !is_first {
            summary.interrupted += 1;
            self.say(format_args!("the next fault does not wait for a leader of {left:?}"));
            return self.pause(0, 800);
        }
        let timeout = self.options.election_timeout;
        let until = began + timeout * TIMEOUTS;
        match self.watch.until_new_leader(self.cluster, before, &left, until) {
            Some(at) => {
                let mut took = at - began;
                // Exclude the time during which the voters' connections were still recovering from an earlier
                // partition.
                let connected = self.cluster.connected_since(&left).filter(|connected| *connected > began);
                if took > timeout * BOUND
                    && let Some(connected) = connected
                {
                    took = at.saturating_duration_since(connected);
                    summary.after_outage += 1;
                }
                self.say(format_args!("new leader after {took:?}, elected by {left:?}"));
                summary.elections.push(took);
            }
            None => {
                let place = format!("{left:?} of term {} at {:?}", before.term, self.began.elapsed());
                let waited = timeout * TIMEOUTS;
                summary.failures.push(format!("no new leader within {waited:?}: {place}"));
                summary.elections.push(waited);
            }
        }
        Ok(())
    }

    /// Waits up to [`SETTLING`] until the leader's followers form a majority by themselves, and so could elect a
    /// successor.
    fn settle(&mut self) -> Result<()> {
        let until = Instant::now() + SETTLING;
        let majority = self.cluster.all.members.len() / 2 + 1;
        while Instant::now() < until
            && self
                .watch
                .leadership(self.cluster)
                .is_none_or(|leadership| leadership.followers.len() < majority)
        {
            self.pause(10, 30)?;
        }
        Ok(())
    }

    /// Waits a random time between `least` and `most` milliseconds, while performing scheduled restarts and
    /// reconnections.
    fn pause(&mut self, least: u64, most: u64) -> Result<()> {
        let until = Instant::now() + Duration::from_millis(least + self.dice.below(most - least));
        while Instant::now() < until {
            self.tick()?;
        }
        Ok(())
    }

    /// Performs the restarts and reconnections that are due, then sleeps for [`POLL`].
    fn tick(&mut self) -> Result<()> {
        let now = Instant::now();
        for peer in 0..self.returns.len() {
            if self.returns[peer].is_some_and(|at| at <= now) {
                self.returns[peer] = None;
                self.cluster.all.members[peer].peer.launch()?;
                self.say(format_args!("started {peer}"));
            }
        }
        if self.reconnects.is_some_and(|at| at <= now) {
            self.reconnects = None;
            self.cluster.reconnect()?;
            self.say(format_args!("reconnected"));
        }
        self.cluster.check_running()?;
        std::thread::sleep(POLL);
        Ok(())
    }

    fn say(&self, what: std::fmt::Arguments<'_>) {
        if self.options.is_verbose {
            println!("{:>8.3} {what}", self.began.elapsed().as_secs_f64());
        }
    }
}
