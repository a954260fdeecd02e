//! `<name> run` (reference/cluster-follow.md#run).

use super::{FollowError, Follower, first_sync::FirstSync};
use crate::{
    daemon::{self, Bootstrap, RunningPeer},
    logging::StatusLine,
};
use cluster_admin::BesideGo;
use cluster_config::{Config, Environment, ExecutionLock, Identity, Lookup, Prepared};
use cluster_core::ports::IpfsConnector;
use cluster_kubo::Kubo;
use cluster_runtime::{StopSignal, say};
use std::time::Duration;
use tokio::time::Instant;

/// How long to wait at startup for the IPFS daemon to become reachable.
const IPFS_LIMIT: Duration = Duration::from_secs(120);

/// Pause before the IPFS daemon is queried again.
const QUERY_EVERY: Duration = Duration::from_secs(1);

/// How long the daemon may take to answer one query.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// Number of failed queries between messages that the follower is still waiting for the IPFS daemon.
const REPORT_EVERY: u32 = 10;

/// How long to wait for the lock of the folder.
const LOCK_LIMIT: Duration = Duration::from_secs(2);

/// Pause between two attempts to take the lock.
const LOCK_EVERY: Duration = Duration::from_millis(20);

/// Runs a follower until a signal stops it. When run in a terminal, displays the progress of the first sync.
///
/// # Errors
/// The folder is locked, the IPFS daemon or the configuration is unavailable, or the peer fails to start or to shut
/// down cleanly.
pub fn run(follower: &Follower, environment: &Environment) -> Result<(), FollowError> {
    follower.check_initialized()?;
    let lock = wait_for_lock(follower)?;
    let runtime = daemon::runtime().map_err(FollowError::Runtime)?;
    let result = runtime.block_on(follow(follower, lock, environment));
    runtime.shutdown_timeout(Duration::from_secs(1));
    result
}

/// Takes the folder's lock, retrying briefly in case a `list` command is holding it.
pub(super) fn wait_for_lock(follower: &Follower) -> Result<ExecutionLock, FollowError> {
    let deadline = Instant::now() + LOCK_LIMIT;
    loop {
        match follower.lock() {
            Err(FollowError::Held { .. }) if Instant::now() < deadline => std::thread::sleep(LOCK_EVERY),
            result => return result,
        }
    }
}

async fn follow(
    follower: &Follower,
    lock: ExecutionLock,
    environment: &Environment,
) -> Result<(), FollowError> {
    let mut signals = StopSignal::listen().map_err(FollowError::Runtime)?;
    say!("Starting the IPFS Cluster follower peer for \"{}\".", follower.name());
    say!("CTRL-C to stop it.");
    let ready = async {
        if !follower.has_node() {
            say!("Checking if IPFS is online (will wait for 2 minutes)...");
            wait_for_ipfs(&follower.defaults(environment)?).await?;
        }
        load(follower.clone(), environment.clone()).await
    };
    let config = tokio::select! {
        signal = signals.next() => return Err(FollowError::Interrupted { signal }),
        config = ready => config?,
    };
    let base = follower.base().to_owned();
    let identity = Identity::load(&base, environment)?;
    let mut prepared = Prepared { base, config, identity, lock };
    tokio::select! {
        () = cluster_admin::await_mounts(&mut prepared) => {}
        signal = signals.next() => return Err(FollowError::Interrupted { signal }),
    }
    // Starting with an empty store next to a Go follower's state is fine: a follower syncs its pinset from other peers.
    let bootstrap = Bootstrap { beside_go: BesideGo::Accept, ..Bootstrap::default() };
    let peer = Box::pin(RunningPeer::start(&prepared, &bootstrap)).await?;
    let first_sync = FirstSync::new(peer.counts(), StatusLine::on_terminal(environment));
    peer.run_beside("first sync", first_sync.watch());
    // The result says whether a Raft cluster has removed the peer. Followers never use Raft, so ignore it.
    Ok(Box::pin(daemon::until_stopped(peer, signals)).await.map(drop)?)
}

/// Loads the configuration on a blocking thread, since fetching it takes time.
async fn load(follower: Follower, environment: Environment) -> Result<Config, FollowError> {
    let loading = tokio::task::spawn_blocking(move || follower.load(&environment, Lookup::UrlFirst));
    loading.await.unwrap_or_else(|error| Err(FollowError::Runtime(std::io::Error::other(error))))
}

async fn wait_for_ipfs(config: &Config) -> Result<(), FollowError> {
    let ipfs = Kubo::new(cluster_admin::content::kubo_config(config))?;
    let node = config.ipfshttp.node_multiaddress.to_string();
    let deadline = Instant::now() + IPFS_LIMIT;
    let mut in_vain = 0;
    loop {
        let cause = match tokio::time::timeout(ANSWER_LIMIT, ipfs.id()).await {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no answer within {}s", ANSWER_LIMIT.as_secs()),
        };
        if Instant::now() >= deadline {
            return Err(FollowError::NoIpfs { node, cause });
        }
        in_vain += 1;
        if in_vain == 1 {
            eprintln!(
                "no IPFS daemon answers at {node}. Start Kubo, or stop this and add --ipfs embedded, which needs none."
            );
        }
        if in_vain % REPORT_EVERY == 0 {
            say!("waiting for IPFS to become available on {node}...");
        }
        tokio::time::sleep(QUERY_EVERY).await;
    }
}
