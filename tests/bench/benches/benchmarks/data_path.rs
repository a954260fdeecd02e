//! Content over a long link, among many peers and to a crowd, beside plain HTTP, Kubo and an earlier release.

pub(crate) mod far;
pub(crate) mod loopback;

use clap::Parser;
use cluster_bench::table::Table;
use cluster_testkit::programs::Programs;
use std::{path::PathBuf, time::Duration};

#[derive(Clone, Copy, clap::ValueEnum)]
enum Measure {
    /// Two machines on a long link. Needs root, curl and python3
    Far,
    /// Reads on loopback, also beside a frozen peer
    Reads,
    /// Reads and idle CPU time among 24 peers
    Peers,
    /// A thousand slow viewers
    Viewers,
    /// Uploads to three peers
    Uploads,
}

#[derive(Parser)]
pub(crate) struct Options {
    #[arg(default_values = ["far", "reads", "peers", "viewers", "uploads"])]
    measures: Vec<Measure>,
    /// A folder with the programs of an earlier release
    #[arg(long)]
    before: Option<PathBuf>,
    /// The round-trip time of the long link, in ms
    #[arg(long, default_value = "100")]
    round_trip: u64,
    /// Its rate, in Mbit/s
    #[arg(long, default_value = "200")]
    mbit: u64,
    /// The size of the large file on it, in MiB
    #[arg(long, default_value = "128")]
    size: u64,
    /// Leave Kubo out
    #[arg(long)]
    no_kubo: bool,
}

pub(crate) fn run(options: Options) {
    let mut table = Table::default();
    let ours = Programs::build().unwrap().service.parent().unwrap().to_owned();
    let releases =
        Vec::from_iter([("ours", ours)].into_iter().chain(options.before.map(|folder| ("before", folder))));
    for measure in options.measures {
        let link = matches!(measure, Measure::Far).then(|| {
            far::Link::new(Duration::from_millis(options.round_trip), options.mbit, options.size << 20)
        });
        for (name, folder) in &releases {
            let record = &mut table.column(name);
            match measure {
                Measure::Far => link.as_ref().unwrap().cluster(folder, record),
                Measure::Reads => loopback::reads(folder, record),
                Measure::Peers => loopback::many_peers(folder, record),
                Measure::Viewers => loopback::viewers(folder, record),
                Measure::Uploads => loopback::uploads(folder, record),
            }
        }
        link.iter().for_each(|link| link.plain_http(&mut table.column("plain HTTP")));
        match measure {
            _ if options.no_kubo => {}
            Measure::Far => link.unwrap().kubo(&mut table.column("Kubo")),
            Measure::Viewers => loopback::viewers_of_kubo(&mut table.column("Kubo")),
            _ => {}
        }
    }
    println!("{table}");
}
