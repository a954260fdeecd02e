//! The command line of the benchmark.

use clap::{Parser, ValueEnum};
use std::path::PathBuf;
use std::time::Duration;

/// Measure real cluster peers through their REST API, and what the machine itself can do
#[derive(Debug, Clone, Parser)]
#[command(arg_required_else_help = true)]
pub(crate) struct Settings {
    /// What to measure
    #[arg(value_enum)]
    pub(crate) measures: Vec<Measure>,
    /// Measure everything
    #[arg(long, conflicts_with = "measures")]
    pub(crate) all: bool,
    /// Use small counts and short times, to see that everything works, not how fast it is
    #[arg(long)]
    pub(crate) quick: bool,
    /// Our daemon, instead of the one cargo builds
    #[arg(long, requires = "ctl")]
    pub(crate) service: Option<PathBuf>,
    /// Our client, instead of the one cargo builds
    #[arg(long, requires = "service")]
    pub(crate) ctl: Option<PathBuf>,
    /// Do not build our programs first
    #[arg(long)]
    pub(crate) no_build: bool,
    /// Folder with ipfs-cluster-service and ipfs-cluster-ctl of IPFS Cluster 1.1.6, to measure them too
    #[arg(long, env = "CLUSTER_GO_BIN")]
    pub(crate) go: Option<PathBuf>,
    /// Folder with cluster-service and cluster-ctl of an earlier build of this project, to measure them too
    #[arg(long)]
    pub(crate) before: Option<PathBuf>,
    /// Measure one suite alone
    #[arg(long, value_enum)]
    pub(crate) only: Option<Only>,
    /// Repeat everything this many times, the suites in turn, and print medians
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) alternate: u32,
    /// Length of one load in seconds [default: 10, quick 2]
    #[arg(long)]
    seconds: Option<f64>,
    /// Seconds of load before counting begins [default: 1, quick 0.3]
    #[arg(long)]
    warm_up: Option<f64>,
    /// Pins present in the measures of a large pinset [default: 1000000, quick 20000]
    #[arg(long)]
    pins: Option<u64>,
    /// Pins added on top of them [default: 3000000, quick 20000]
    #[arg(long)]
    more: Option<u64>,
    /// Pins queued in the measure of the tracker [default: 30000, quick 3000]
    #[arg(long)]
    queued: Option<u64>,
    /// Times a peer is killed under load [default: 24, quick 3]
    #[arg(long)]
    kills: Option<u32>,
    /// Sizes of the clusters in the measures `agreed` and `cpu`: 1, 3 or 5 peers
    #[arg(long, value_delimiter = ',', default_values_t = [1, 3, 5])]
    pub(crate) agreeing: Vec<usize>,
    /// Pins timed one by one from one peer to another [default: 200, quick 20]
    #[arg(long)]
    replicated: Option<u64>,
    /// Pins of a cluster, written in batches, for newcomers and for the statuses of three peers [default: 100000, quick
    /// 2000]
    #[arg(long)]
    held: Option<u64>,
    /// Pins of a cluster, each in a block of its own, for newcomers [default: 10000, quick 300]
    #[arg(long)]
    chained: Option<u64>,
    /// Newcomers that join a cluster, one after the other [default: 3, quick 1]
    #[arg(long)]
    newcomers: Option<u32>,
    /// Milliseconds that the stand-in IPFS daemon waits before each answer
    #[arg(long, default_value_t = 5.0)]
    pub(crate) delay: f64,
    /// The same while the tracker works off the queue of a large load, which is not timed
    #[arg(long, default_value_t = 0.0)]
    pub(crate) drain_delay: f64,
    /// How to make the large pinset when the measure `million` does not run
    #[arg(long, value_enum, default_value_t = SeedBy::Import)]
    pub(crate) seed_by: SeedBy,
    /// How the peers agree on the pinset; passed to the `init` of both suites
    #[arg(long, value_enum, default_value_t = Consensus::Crdt)]
    pub(crate) consensus: Consensus,
    /// consensus.crdt.batching of the peers: size and age, as in 500,1s
    #[arg(long, value_name = "SIZE,AGE")]
    pub(crate) batching: Option<String>,
    /// Seed of the CIDs and of the times of the kills
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Where to make the peers' temporary folders; it must be on the disk to be measured [default: the system's]
    #[arg(long)]
    pub(crate) dir: Option<PathBuf>,
    /// Also write the table, as markdown, to this file
    #[arg(long)]
    pub(crate) markdown: Option<PathBuf>,
    /// Also write every single result, a JSON object a line, to this file
    #[arg(long)]
    pub(crate) json: Option<PathBuf>,
}

/// A measure. Those from `Million` to `Onto` share one large pinset, to which `Onto` adds pins. Those after `Tenants` need
/// several peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Measure {
    /// The machine alone: synced appends, loopback, the generator's own cost (always part of a run)
    Limits,
    /// Acknowledged pins a second at c = 1, 16, 256; whether they can be read at once; memory
    Acks,
    /// Pins a second that reach the IPFS daemon
    Tracked,
    /// An empty peer: init, first answer, memory, ctl id
    Empty,
    /// Acknowledged pins lost when the daemon is killed under load
    Kills,
    /// state import and state export
    Transfer,
    /// Events under load, read by clients whose connections are cut again and again
    Events,
    /// First start on imported pins that the IPFS daemon holds already
    Held,
    /// Load the large pinset: rate, memory, bytes written, bytes at rest
    Million,
    /// Stream the status of everything
    Statuses,
    /// List the pins of every status that few pins have
    Filters,
    /// A fresh peer fetches the large pinset
    Sync,
    /// Pages of searches, and the list of all pins, also while pins are added
    Pages,
    /// Rebuild the search indexes while the daemon is killed again and again
    Indexes,
    /// Mixed requests on 2,000 connections, beside clients that read very slowly
    Mixed,
    /// First correct answer after a stop and after a kill, idle memory
    Restart,
    /// A peer returns to the large pinset after 1,000 changes and a pruning: its traffic against that of a fresh peer
    Return,
    /// Add more pins to the large pinset
    Onto,
    /// A tenant for every 100 pins of the large pinset: a tenant's pin beside a plain one, its listing and usage
    Tenants,
    /// Acknowledged pins a second on one of 1, 3 and 5 peers at c = 1, 16, 256, and what each peer writes
    Agreed,
    /// CPU time per pin of 1, 3 and 5 peers together at c = 1 and 16, until all are idle again
    Cpu,
    /// Stop a voter, load the large pinset, and time how long the voter takes to catch up, also when killed (raft)
    Behind,
    /// Three peers: time from a pin on one until another one shows it
    Replicate,
    /// A fresh peer joins one that holds many pins in batches
    Newcomer,
    /// A fresh peer joins one that holds each pin in a block of its own
    Chain,
    /// A fresh peer joins a cluster in which many pins came and went and were pruned, and a young one
    Age,
    /// A fresh peer fetches ten times the large pinset, against `sync`
    Growth,
    /// Three peers: stream the status of everything on all of them
    Statuses3,
    /// Fresh peers of both suites join a Go peer that holds many pins, in turn
    JoinGo,
    /// A fresh peer of ours is killed again and again while it fetches the large pinset from a Go peer
    JoinGoKills,
}

/// The only suite to measure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Only {
    /// This project's suite
    Ours,
    /// IPFS Cluster's suite, written in Go
    Go,
}

/// How the peers agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Consensus {
    /// A Merkle-CRDT
    Crdt,
    /// Raft: a majority of the peers agrees on the order of all changes
    Raft,
}

impl Consensus {
    /// Returns the value for `init --consensus`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Crdt => "crdt",
            Self::Raft => "raft",
        }
    }
}

/// Where a large pinset comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum SeedBy {
    /// `state import`
    Import,
    /// One request for each pin
    Load,
}

impl Settings {
    /// Returns `given` if set, and otherwise the default for a full or a `--quick` run.
    fn pick<T>(&self, given: Option<T>, full: T, quick: T) -> T {
        given.unwrap_or(if self.quick { quick } else { full })
    }

    /// Returns the duration of one load run.
    pub(crate) fn load_time(&self) -> Duration {
        seconds(self.pick(self.seconds, 10.0, 2.0))
    }

    /// Returns the warm-up period, during which responses are not counted.
    pub(crate) fn warm_up_time(&self) -> Duration {
        seconds(self.pick(self.warm_up, 1.0, 0.3))
    }

    /// Returns the number of pins for the benchmarks that use a large pinset.
    pub(crate) fn pins(&self) -> u64 {
        self.pick(self.pins, 1_000_000, 20_000)
    }

    /// Returns these settings with a large pinset of so many pins.
    pub(crate) fn with_pins(&self, pins: u64) -> Self {
        Self { pins: Some(pins), ..self.clone() }
    }

    /// Returns how many pins are added to the large pinset.
    pub(crate) fn more(&self) -> u64 {
        self.pick(self.more, 3_000_000, 20_000)
    }

    /// Returns how many pins are queued for the tracker.
    pub(crate) fn queued(&self) -> u64 {
        self.pick(self.queued, 30_000, 3_000)
    }

    /// Returns how many times to kill a peer in the crash benchmarks.
    pub(crate) fn kills(&self) -> u32 {
        self.pick(self.kills, 24, 3)
    }

    /// Returns the number of pins whose replication latency is measured.
    pub(crate) fn replicated(&self) -> u64 {
        self.pick(self.replicated, 200, 20)
    }

    /// Returns the pinset size for cluster benchmarks with batching.
    pub(crate) fn held(&self) -> u64 {
        self.pick(self.held, 100_000, 2_000)
    }

    /// Returns the pinset size for cluster benchmarks with one block per pin.
    pub(crate) fn chained(&self) -> u64 {
        self.pick(self.chained, 10_000, 300)
    }

    /// Returns how many new peers join the cluster, one after another, in the sync benchmarks.
    pub(crate) fn newcomers(&self) -> u32 {
        self.pick(self.newcomers, 3, 1)
    }

    /// Returns how many times to repeat a short measurement. The median is reported.
    pub(crate) fn repeats(&self) -> usize {
        self.pick(None, 11, 3)
    }

    /// Returns how many times to repeat a measurement on the large pinset. The median is reported.
    pub(crate) fn slow_repeats(&self) -> usize {
        self.pick(None, 5, 2)
    }

    /// Returns how long a peer stays idle before its memory is measured.
    pub(crate) fn rest(&self) -> Duration {
        seconds(self.pick(None, 10.0, 2.0))
    }

    /// Returns the selected benchmarks, in the declaration order of [`Measure`].
    pub(crate) fn measures(&self) -> Vec<Measure> {
        let mut measures = if self.all { Measure::value_variants().to_vec() } else { self.measures.clone() };
        measures.sort_unstable();
        measures.dedup();
        measures
    }

    /// Describes in one line every setting that affects the figures.
    pub(crate) fn describe(&self) -> String {
        format!(
            "{}consensus {}, load {} s after {} s warm-up, stub delay {} ms (draining {} ms), {} pins present, {} more, {} kills, \
             {} replicated, {} held in batches, {} chained, {} newcomer(s), batching {}, seed {}, {} round(s); default workers, all indexes and the tracker on",
            if self.quick { "QUICK (not comparable with the bars): " } else { "" },
            self.consensus.name(),
            self.load_time().as_secs_f64(),
            self.warm_up_time().as_secs_f64(),
            self.delay,
            self.drain_delay,
            self.pins(),
            self.more(),
            self.kills(),
            self.replicated(),
            self.held(),
            self.chained(),
            self.newcomers(),
            self.batching.as_deref().unwrap_or("off"),
            self.seed,
            self.alternate,
        )
    }
}

fn seconds(value: f64) -> Duration {
    Duration::try_from_secs_f64(value).unwrap_or(Duration::from_secs(1))
}
