//! Runs many real peers in one process, so that one signal kills them all. `Cluster` gives each peer a process.

use anyhow::{Context, Result};
use cluster_config::Environment;
use cluster_daemon::{
    command::prepare,
    daemon::{Bootstrap, RunningPeer},
};
use std::path::PathBuf;

/// The configuration of one peer: its base folder (created by `init`) and its start-up settings.
#[derive(Debug, Clone)]
pub struct PeerFolder {
    /// The peer's base folder.
    pub base: PathBuf,
    /// Environment variables for the peer.
    pub variables: Vec<(String, String)>,
    /// Addresses of peers to join.
    pub join: Vec<String>,
}

/// Runs the peers until the `until` future resolves, then stops them gracefully. Calls `ready` once all have started.
///
/// # Errors
/// If a peer does not start or does not stop.
pub fn run(folders: &[PeerFolder], ready: impl FnOnce(), until: impl Future<Output = ()>) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let mut peers = Vec::new();
        for folder in folders {
            let environment = Environment::of(folder.variables.clone());
            let prepared = prepare(&folder.base, &environment)?;
            let addresses = folder.join.iter().map(|address| address.parse()).collect::<Result<_, _>>();
            let addresses = addresses.context("an address to join is invalid")?;
            let bootstrap = Bootstrap { addresses, trusted: true, ..Bootstrap::default() };
            let running = RunningPeer::start(&prepared, &bootstrap).await?;
            // Keep `prepared`, which locks the folder while the peer runs.
            peers.push((prepared, running));
        }
        ready();
        until.await;
        for (_, running) in peers {
            running.stop().await?;
        }
        Ok(())
    })
}
