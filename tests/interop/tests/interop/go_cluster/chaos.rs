//! Sends random pins and unpins to Go peers and ours, while peers are killed and restarted at random. All choices
//! derive from a seed. In the end all peers must agree, and no change acknowledged by our peers may be lost.

use crate::go_cluster::{
    book::Book,
    number,
    plan::{LIMIT, Member, Mixed, Plan},
    settled::until_settled_within,
};
use anyhow::{Context, Result, ensure};
use cluster_client::api_types::PinOptions;
use cluster_testkit::{cluster::statuses, dice::Dice, peer::Program};
use rustix::process::{Pid, Signal, kill_process};
use std::time::{Duration, Instant};

/// Number of operations per seed.
const OPERATIONS: usize = 1000;

/// Timeouts for the cluster to converge after the last operation.
#[derive(Clone, Copy)]
struct Limits {
    /// Timeout for all pinsets to become equal after the last operation.
    quiet: Duration,
    /// From equal pinsets until the IPFS daemons hold all pins.
    settle: Duration,
}

/// Timeouts for the shortened intervals of a [`Plan`], with heads rebroadcast every 5 s.
const SHORT: Limits = Limits { quiet: Duration::from_secs(60), settle: LIMIT };

/// Timeouts for the default intervals: heads are rebroadcast every minute, and Go peers retry failed pins every 12
/// minutes.
const USUAL: Limits = Limits { quiet: Duration::from_secs(200), settle: Duration::from_secs(13 * 60) };

/// The probability, in percent, that a stopped peer is restarted in each round of the test.
const PERCENT_BACK: u64 = 12;

/// The maximum delay between the start of a round of requests and killing a peer, in milliseconds.
const LATEST_KILL: u64 = 30;

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn all_agree_after_random_operations_and_kills() {
    play_all("CLUSTER_LIVE_SEEDS", &Plan::new(2, 2), SHORT).await;
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn all_agree_with_usual_intervals() {
    play_all("CLUSTER_LIVE_USUAL_SEEDS", &Plan { intervals: &[], ..Plan::new(2, 2) }, USUAL).await;
}

/// Runs the test with several seeds. `count` names the environment variable that sets how many.
async fn play_all(count: &str, plan: &Plan, limits: Limits) {
    let first = number("CLUSTER_LIVE_SEED", 1);
    let mut failed = Vec::new();
    for seed in first..first + number(count, 1) {
        let started = Instant::now();
        println!("=== seed {seed}");
        match play(seed, plan, limits).await {
            Ok(()) => println!("=== seed {seed} passed after {} s", started.elapsed().as_secs()),
            Err(error) => {
                println!("=== seed {seed} failed: {error:#}");
                failed.push(seed);
            }
        }
    }
    assert!(failed.is_empty(), "failed with CLUSTER_LIVE_SEED={failed:?}");
}

/// Runs the test with one seed.
async fn play(seed: u64, plan: &Plan, limits: Limits) -> Result<()> {
    let cluster = plan.start().await?;
    let book = Book::new(cluster.members.len());
    let mut game = Game { book, cluster, dice: Dice::new(seed), done: 0, fetching: false, limits };
    match game.play().await {
        Ok(()) => Ok(()),
        Err(error) => {
            if std::env::var_os("CLUSTER_LIVE_KEEP").is_some() {
                println!("kept: {:?}", game.cluster.keep());
            }
            let history = game.book.history_of(&format!("{error:#}"));
            Err(error.context(format!("\n{history}")))
        }
    }
}

/// A peer to terminate, either gracefully (SIGTERM) or with `kill -9`.
///
/// A Go peer never syncs its store, so after `kill -9` it restarts with an older state. If it was fetching blocks, it
/// never merges the remaining ones: even a cluster of four Go peers diverges within a few hundred operations. This test
/// therefore wipes the state of a killed Go peer, which then fetches everything again.
#[derive(Debug, Clone, Copy)]
struct Victim {
    number: usize,
    orderly: bool,
}

struct Game {
    cluster: Mixed,
    book: Book,
    dice: Dice,
    done: usize,
    /// Whether a Go peer has restarted since the pinsets last converged, and so may still be fetching blocks.
    fetching: bool,
    limits: Limits,
}

impl Game {
    async fn play(&mut self) -> Result<()> {
        while self.done < OPERATIONS {
            self.restart_some(PERCENT_BACK)?;
            let victim = self.choose_victim().await?;
            self.round(victim).await?;
        }
        self.end().await
    }

    /// Starts each stopped peer again, with a chance of `percent`.
    fn restart_some(&mut self, percent: u64) -> Result<()> {
        for peer in self.cluster.members.iter_mut().filter(|peer| peer.peer.pid().is_none()) {
            if self.dice.chance(percent) {
                peer.start_again()?;
                self.fetching |= peer.program() == Program::Go;
                println!("operation {}: {} is back", self.done, peer.name());
            }
        }
        Ok(())
    }

    /// Picks the peer to terminate in this round, if any. At most one Go peer and one of ours are down at a time.
    async fn choose_victim(&mut self) -> Result<Option<Victim>> {
        for (program, percent) in [(Program::Ours, 3), (Program::Go, 2)] {
            let members = self.cluster.of(program);
            let all_run = members.iter().all(|number| self.cluster.members[*number].peer.pid().is_some());
            if !self.dice.chance(percent) || !all_run {
                continue;
            }
            let number = members[self.dice.index(members.len())];
            if program == Program::Go || self.fetching {
                // Let the pinsets converge first, to avoid two problems of Go peers. If killed while fetching blocks,
                // they never fetch the rest (internals/wire-protocol.md#receiving). And if the source of a block goes
                // down, they fetch nothing else for two minutes.
                self.restart_some(100)?;
                self.cluster.until_equal(self.limits.quiet, |_| true).await?;
                self.fetching = false;
            }
            let percent = if program == Program::Go { 60 } else { 30 };
            return Ok(Some(Victim { number, orderly: self.dice.chance(percent) }));
        }
        Ok(None)
    }

    /// Sends one operation to each running peer concurrently, and terminates `victim` meanwhile.
    async fn round(&mut self, victim: Option<Victim>) -> Result<()> {
        if let Some(victim) =
            victim.filter(|victim| self.cluster.members[victim.number].program() == Program::Go)
        {
            // Terminate a Go peer before the round starts, while it is receiving nothing.
            self.end_peer(victim)?;
        }
        let running: Vec<usize> = (0..self.cluster.members.len())
            .filter(|n| self.cluster.members[*n].peer.pid().is_some())
            .collect();
        let mut operations = Vec::new();
        for number in running {
            operations.push((number, self.book.draw(number, self.done, &mut self.dice)));
            self.done += 1;
        }
        let moment = Duration::from_millis(self.dice.below(LATEST_KILL));
        let victim = victim.filter(|victim| self.cluster.members[victim.number].peer.pid().is_some());
        let kill = async {
            let Some(Victim { number, orderly: false }) = victim else { return Ok(()) };
            tokio::time::sleep(moment).await;
            let pid = self.cluster.members[number].peer.pid().context("the victim does not run")?;
            let pid = i32::try_from(pid).ok().and_then(Pid::from_raw).context("invalid process ID")?;
            anyhow::Ok(kill_process(pid, Signal::KILL)?)
        };
        let peers = &self.cluster.members;
        let requests = operations.iter().map(|(number, operation)| async move {
            let peer = &peers[*number];
            let cid = &operation.cid;
            match &operation.name {
                Some(name) => {
                    let factor = operation.factor;
                    let options = PinOptions {
                        name: name.clone(),
                        replication_factor_min: factor,
                        replication_factor_max: factor,
                        ..PinOptions::default()
                    };
                    peer.pin(cid, &options).await.map(drop)
                }
                None => peer.unpin(cid).await,
            }
        });
        let (answers, killed) = tokio::join!(futures_util::future::join_all(requests), kill);
        killed?;
        for ((number, operation), answer) in operations.iter().zip(answers) {
            let is_known = self.book.note(*number, operation, answer.is_ok());
            if let Err(error) = answer
                && victim.is_none()
                && !is_known
            {
                println!("operation: {} {operation:?}: {error:#}", peers[*number].name());
            }
        }
        if let Some(victim) = victim {
            self.end_peer(victim)?;
        }
        Ok(())
    }

    fn end_peer(&mut self, victim: Victim) -> Result<()> {
        let peer = &mut self.cluster.members[victim.number];
        let how = if victim.orderly { "stopped" } else { "killed" };
        println!("operation {}: {} is {how}", self.done, peer.name());
        if victim.orderly {
            return peer.peer.stop();
        }
        peer.peer.kill()?;
        if peer.program() == Program::Go {
            peer.peer.run(&["state", "cleanup", "--force"])?;
        }
        Ok(())
    }

    /// Starts all peers again, and checks that they agree and that the IPFS daemons hold all pins.
    async fn end(&mut self) -> Result<()> {
        self.restart_some(100)?;
        println!("{} operations, {}", self.done, self.book.summary());
        let pins = self.cluster.until_equal(self.limits.quiet, |_| true).await?;
        ensure!(self.book.acknowledged() * 10 > self.done * 9, "less than 90 % of the operations succeeded");
        for number in self.cluster.of(Program::Ours) {
            let lost = self.book.lost(number, &pins);
            ensure!(
                lost.is_empty(),
                "{} lost what it acknowledged: {lost:#?}",
                self.cluster.members[number].name()
            );
        }
        for number in self.cluster.of(Program::Go) {
            // Print the losses without failing: a killed Go peer is expected to lose changes.
            println!("{} lost {:?}", self.cluster.members[number].name(), self.book.lost(number, &pins));
        }
        self.cluster.until_all_see(self.cluster.members.len()).await?;
        until_settled_within(&self.cluster, self.limits.settle).await?;
        let look = async |peer: &Member| {
            let held = peer.ipfs.pins("recursive")?;
            let all = statuses(&peer.client, "").await?;
            let id = peer.peer.id();
            let wanted = all.into_iter().filter(|info| {
                let status = info.peer_map.as_ref().and_then(|map| map.get(id));
                status.is_some_and(|info| info.status == cluster_client::TrackerStatus::Pinned)
            });
            let mut wanted: Vec<String> = wanted.map(|info| info.cid.to_string()).collect();
            let mut held: Vec<String> = held.into_iter().filter(|cid| cid.starts_with("bafkqa")).collect();
            wanted.sort();
            held.sort();
            Ok((wanted, held))
        };
        self.cluster
            .until_views("Kubos hold what is pinned", LIMIT, look, |seen| seen.iter().all(|(w, h)| w == h))
            .await?;
        self.cluster.stop_and_compare()?;
        Ok(())
    }
}
