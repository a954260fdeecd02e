//! What a tree that changes a little, or a transfer that broke off, costs the second time, beside rsync and Kubo.

mod lab;
mod rows;

use clap::Parser;
use cluster_bench::table::Table;

#[derive(Clone, Copy, clap::ValueEnum)]
enum Measure {
    /// `add -r` and `publish` of 256 MiB in 20,000 files, after one file has changed
    Again,
    /// `add` and `get` of 256 MiB, after they were killed at three quarters
    Resume,
    /// Another holder follows a `pin update` of 10 in 100,000 files
    Update,
    /// A follower with a limit follows three changes of 0.5 MB
    Follower,
    /// A week of new versions of a mirror that takes two thirds of a node
    Nightly,
    /// Ten snapshots of such a mirror
    Snapshots,
    /// `get --car` of a chain of 1,000 blocks, 100 ms away
    Chain,
}

#[derive(Parser)]
pub(crate) struct Options {
    #[arg(default_values = ["again", "resume", "update", "follower", "nightly", "snapshots", "chain"])]
    measures: Vec<Measure>,
    /// Multiplies the sizes, and the numbers of files
    #[arg(long, default_value = "1")]
    scale: f64,
    /// Leave Kubo out, which takes most of the time
    #[arg(long)]
    no_kubo: bool,
}

pub(crate) fn run(options: &Options) -> Table {
    let mut table = Table::default();
    for measure in &options.measures {
        let row = match measure {
            Measure::Again => rows::again,
            Measure::Resume => rows::resume,
            Measure::Update => rows::update,
            Measure::Follower => rows::follower,
            Measure::Nightly => rows::nightly,
            Measure::Snapshots => rows::snapshots,
            Measure::Chain => rows::chain,
        };
        row(options, &mut table);
    }
    table
}
