//! Renews ten million provider records on a simulated DHT.

use cluster_datastore::FjallStore;
use cluster_public_net::simulation::renew_across_a_restart;
use std::sync::Arc;

/// Fails if a key is renewed late, or if memory reaches 256 MiB
#[derive(clap::Args)]
pub(crate) struct Options {
    #[arg(default_value = "10000000")]
    keys: u32,
    #[arg(default_value = "10000")]
    servers: usize,
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
pub(crate) async fn run(options: &Options) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let open = || Arc::new(FjallStore::open_with_whole_keys(folder.path(), 16 << 20).unwrap()) as _;
    renew_across_a_restart(options.servers, options.keys, open).await;
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    let peak = peak.trim().trim_end_matches(" kB").parse::<u64>().unwrap() >> 10;
    println!("peak memory, of which the simulation has 4 bytes for each key: {peak} MiB");
    assert!(peak < 256);
    Ok(())
}
