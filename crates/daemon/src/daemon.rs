//! The lifecycle of a peer: starts its components, serves until told to stop, and shuts them down in reverse order.

mod access_log;
mod assembly;
mod background_jobs;
mod consensus;
mod content_metrics;
mod counts;
mod disks;
mod drops;
mod error;
mod events;
mod https;
mod inputs;
mod job_metrics;
mod joining;
mod kubo_denylist;
mod kubo_version;
mod labelled_metrics;
mod listen;
mod metrics_endpoint;
mod names;
mod new_store;
mod node_metrics;
mod opened_content;
mod peer_metrics;
mod public;
mod public_file;
mod public_guest;
mod raft_member;
mod raft_metrics;
mod removal_watch;
mod revocations;
mod running_peer;
pub(crate) mod settings;
mod shared_settings;
mod shown_migration;
mod source_metrics;
mod tenant_metrics;
mod traces;

pub(crate) use counts::Counts;
pub use error::DaemonError;
pub(crate) use https::{CERTIFICATES_FOLDER, HttpsSettings};
pub(crate) use inputs::Inputs;
pub use joining::Bootstrap;
pub(crate) use names::RECORDS_FOLDER;
pub(crate) use public::{DHT_FOLDER, KEYS_FOLDER, PublicState, STATE_TOPIC};
pub(crate) use public_file::read_public_file;
pub(crate) use public_guest::PublicGuest;
pub use raft_member::Membership;
pub use running_peer::RunningPeer;

use cluster_config::Prepared;
use cluster_runtime::StopSignal;
use sd_notify::NotifyState;
use std::time::Duration;
use tokio::runtime::Runtime;

/// Maximum size of tokio's blocking thread pool, which runs store reads and other blocking calls.
const BLOCKING_THREADS: usize = 16;

/// Returns the number of tokio worker threads: half the CPU count, since the pinset writer, the tracker and the storage
/// engine have their own threads. More workers would add latency, because each request would also wake an idle worker.
fn request_threads() -> usize {
    std::thread::available_parallelism().map_or(1, |n| n.get().div_ceil(2))
}

/// Runs a peer until a signal stops it.
///
/// # Errors
/// The peer failed to start, an essential task exited, or the shutdown was not clean.
pub fn run(mut prepared: Prepared, bootstrap: &Bootstrap) -> Result<(), DaemonError> {
    let runtime = runtime().map_err(DaemonError::Runtime)?;
    let result = runtime.block_on(async {
        let mut signals = StopSignal::listen().map_err(DaemonError::Runtime)?;
        tokio::select! {
            () = cluster_admin::await_mounts(&mut prepared) => {}
            _ = signals.next() => return Ok(Membership::Kept),
        }
        let peer = Box::pin(RunningPeer::start(&prepared, bootstrap)).await?;
        until_stopped(peer, signals).await
    });
    runtime.shutdown_timeout(Duration::from_secs(1));
    match result? {
        Membership::Kept => Ok(()),
        Membership::Lost => Ok(cluster_admin::put_aside(&prepared)?),
    }
}

/// Creates the tokio runtime that a peer runs on.
pub(crate) fn runtime() -> std::io::Result<Runtime> {
    cluster_runtime::start_standby_thread()?;
    cluster_runtime::with_blocking_threads(&mut tokio::runtime::Builder::new_multi_thread(), BLOCKING_THREADS)
        .enable_all()
        .worker_threads(request_threads())
        .build()
}

/// Lets a peer run until a signal stops it.
pub(crate) async fn until_stopped(
    peer: RunningPeer,
    mut signals: StopSignal,
) -> Result<Membership, DaemonError> {
    // Report readiness as soon as the API is up, without waiting for the IPFS daemon. Otherwise systemd's start timeout
    // would kill the peer during a long IPFS outage.
    notify_service_manager(NotifyState::Ready);
    let failed = tokio::select! {
        name = signals.next() => {
            tracing::info!(target: "service", signal = name, "stopping");
            false
        }
        () = peer.must_stop() => true,
    };
    notify_service_manager(NotifyState::Stopping);
    tokio::spawn(async move {
        signals.next().await;
        tracing::warn!(
            target: "service",
            "still stopping; press Ctrl-C or send the signal again to exit immediately"
        );
        signals.next().await;
        crate::logging::flush();
        std::process::exit(1);
    });
    match peer.stop().await? {
        // Exit with an error, so that the service manager restarts the process.
        Membership::Kept if failed => Err(DaemonError::PartEnded),
        membership => Ok(membership),
    }
}

/// Reports the peer's state to systemd. Does nothing unless `NOTIFY_SOCKET` is set.
fn notify_service_manager(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::warn!(
            target: "service", %error,
            "cannot send a status notification to the service manager (systemd)"
        );
    }
}
