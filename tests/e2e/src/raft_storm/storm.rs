//! A complete `raft-storm` run: starts the peers, injects faults under load, and checks the results.

use super::{
    client::Load,
    cluster::Cluster,
    nemesis::Nemesis,
    options::StormOptions,
    summary::StormSummary,
    verdict::{judge, until_all_healthy},
};
use anyhow::{Context as _, Result};
use std::{
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

/// How long the clients keep sending requests after all peers have recovered from the last fault.
const CALM: Duration = Duration::from_secs(1);

/// Starts the peers, injects faults while clients send requests, and checks the results.
///
/// # Errors
/// When the peers cannot be started. All other failures are in the summary.
pub fn storm(options: &StormOptions) -> Result<StormSummary> {
    let mut cluster = Cluster::start(options)?;
    let mut summary = StormSummary {
        seed: options.seed,
        peers: options.peers,
        election_timeout: options.election_timeout,
        ..StormSummary::default()
    };
    let outcome = run(options, &mut cluster, &mut summary);
    if let Err(error) = outcome {
        summary.failures.push(format!("{error:#}"));
    }
    if !summary.failures.is_empty() {
        summary.failures.push(format!("folders and logs are kept in {:?}", cluster.all.keep()));
    }
    Ok(summary)
}

fn run(options: &StormOptions, cluster: &mut Cluster, summary: &mut StormSummary) -> Result<()> {
    let apis = cluster.rest_apis()?;
    until_all_healthy(cluster, &apis).context("before the storm")?;
    let load = Load::new(options.seed, &apis);
    let began = Instant::now();
    let result = std::thread::scope(|scope| {
        let load = &load;
        for client in 0..options.clients {
            scope.spawn(move || load.work(client));
        }
        let result = Nemesis::new(cluster, &apis, options).run(summary);
        summary.took = began.elapsed();
        let result = result.and_then(|()| until_all_healthy(cluster, &apis).context("after the storm"));
        if result.is_ok() {
            std::thread::sleep(CALM);
        }
        load.is_over.store(true, Ordering::SeqCst);
        result
    });
    summary.pins = load.slots.count();
    summary.take(load.tally.lock().clone());
    result?;
    judge(cluster, &apis, &load, summary)
}
