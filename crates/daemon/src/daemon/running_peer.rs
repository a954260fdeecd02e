//! A running peer: [`RunningPeer::start`] assembles its parts, and [`RunningPeer::stop`] stops them in the reverse
//! order.

use super::{
    Counts, DaemonError,
    assembly::Assembly,
    joining::Bootstrap,
    metrics_endpoint,
    raft_member::{self, Membership},
    shared_settings,
    traces::Traces,
};
use cluster_api_server::{ApiName, HttpServer};
use cluster_config::{Config, Prepared};
use cluster_core::ports::{Datastore, Network};
use cluster_runtime::{OnEnd, Tasks, WorkerThread};
use futures_util::{FutureExt, future::join_all};
use std::{sync::Arc, time::Duration};

/// How many threads read blocks for the gateway.
const GATEWAY_THREADS: usize = 8;

/// Timeout for each stage of a graceful shutdown.
const STOP_LIMIT: Duration = Duration::from_secs(10);

/// A running peer.
pub struct RunningPeer {
    assembly: Assembly,
    /// The background tasks. API tasks are kept separately in `serving`, so that they can be stopped first.
    tasks: Tasks,
    serving: Tasks,
    threads: Vec<WorkerThread>,
    traces: Option<Traces>,
}

impl std::fmt::Debug for RunningPeer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RunningPeer").field("peer", &self.assembly.peer).finish_non_exhaustive()
    }
}

impl RunningPeer {
    /// Opens the store, binds the ports and starts the peer. Requires a multi-threaded tokio runtime.
    ///
    /// # Errors
    /// The peer could not start. No tasks are left running.
    pub async fn start(prepared: &Prepared, bootstrap: &Bootstrap) -> Result<Self, DaemonError> {
        let (mut assembly, worker_parts) = Box::pin(Assembly::make(prepared, bootstrap)).await?;
        // Bind the ports before starting any worker, so that a peer whose ports are in use fails without having changed
        // anything on the IPFS daemon.
        let serving = Tasks::new();
        let tasks = Tasks::new();
        let servers = match Box::pin(assembly.bind(prepared, &tasks)).await {
            Ok(servers) => servers,
            Err(error) => {
                assembly.swarm.stop().await;
                return Err(error);
            }
        };
        assembly.swarm.serve(assembly.peer.clone());
        let mut threads = assembly.start_workers(prepared, worker_parts, &tasks)?;
        let config = &prepared.config;
        let traces = Traces::start(&config.tracing, &config.cluster.peername, &prepared.identity.id());
        assembly.start_jobs(prepared, &tasks);
        if assembly.node.is_none() {
            let version = super::kubo_version::check(cluster_admin::content::kubo_config(config));
            tasks.run_until_stop("kubo version", OnEnd::Nothing, version);
            let takedowns = assembly.denylists.denylist().takedowns().clone();
            tasks.run_until_stop(
                "takedowns",
                OnEnd::Nothing,
                super::kubo_denylist::keep_up(prepared.base.clone(), takedowns),
            );
        }
        if !config.cluster.follower_mode {
            let file = cluster_config::RevocationsFile::of(&prepared.base);
            let job = super::revocations::keep_up(file, assembly.peer.tables.clone());
            tasks.run_until_stop("revocations", OnEnd::Nothing, job);
        }
        assembly.start_raft(prepared, bootstrap, &tasks).await?;
        assembly.opened.record_start(prepared);
        assembly.start_joining(bootstrap, &tasks);
        for address in assembly.swarm.network().local_addresses() {
            tracing::info!(target: "cluster", %address, "listening for peers");
        }
        shared_settings::log(&prepared.config);
        let id = prepared.identity.id();
        tracing::info!(target: "cluster", version = env!("CARGO_PKG_VERSION"), peer = %id, "peer started");
        metrics_endpoint::serve(assembly.registry.clone(), &prepared.config.metrics, &serving, &tasks).await;
        let page = servers.rest.as_ref().and_then(|rest| web_page(rest, config));
        serve("rest", servers.rest, &serving, |scheme, address| {
            tracing::info!(target: "restapi", "REST API ({scheme}): {address}");
        });
        page.inspect(|url| tracing::info!(target: "restapi", "Web page: {url}"));
        serve("pinning", servers.pin_service, &serving, |scheme, address| {
            tracing::info!(target: "pinsvcapi", "Pinning Service API ({scheme}): {address}");
        });
        serve("proxy", servers.proxy, &serving, |_, address| {
            tracing::info!(target: "ipfsproxy", "IPFS proxy: {address}");
        });
        if !servers.for_visitors.is_empty() {
            threads.push(serve_visitors(servers.for_visitors, &serving)?);
        }
        Ok(Self { assembly, tasks, serving, threads, traces })
    }

    /// Returns a handle to the peer's libp2p network.
    pub fn network(&self) -> Arc<dyn Network> {
        self.assembly.swarm.network()
    }

    /// Returns the store. Reading it fails once the peer has stopped.
    pub fn store(&self) -> Arc<dyn Datastore> {
        self.assembly.opened.store.clone()
    }

    /// Returns a handle for querying the peer's block and pin counts.
    pub(crate) fn counts(&self) -> Counts {
        Counts::new(self.assembly.opened.store.clone(), self.assembly.in_flight.clone())
    }

    /// Spawns `work` as a task that is cancelled when the peer's APIs shut down.
    pub(crate) fn run_beside(&self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        self.serving.run_until_stop(name, OnEnd::Nothing, work);
    }

    /// Waits until one of the peer's essential tasks exits, or Raft removes the peer.
    pub async fn must_stop(&self) {
        tokio::select! {
            () = raft_member::removal(self.assembly.consensus.raft.as_deref()) => {}
            () = self.tasks.failed() => {}
            () = self.serving.failed() => {}
        }
    }

    /// Stops the components in reverse startup order, leaving all accepted changes on disk. Returns whether the peer is
    /// still a member of its cluster.
    ///
    /// # Errors
    /// The store fails, or a part did not stop in time.
    pub async fn stop(self) -> Result<Membership, DaemonError> {
        let Self { mut assembly, tasks, serving, threads, traces } = self;
        let raft = assembly.consensus.raft.clone();
        let mut orderly = serving.stop(STOP_LIMIT).await;
        let membership = match &raft {
            Some(raft) => raft_member::leave(raft, assembly.leaves).await,
            None => Membership::Kept,
        };
        orderly &= tasks.stop(STOP_LIMIT).await;
        if let Some(raft) = raft {
            let has_other_members = assembly.recorder.has_other_members(&raft);
            orderly &= tokio::time::timeout(STOP_LIMIT, raft.stop()).await.is_ok();
            if let Some(has_other_members) = has_other_members {
                // After Raft's last write, so that no copy from this run passes for the latest.
                _ = tokio::time::timeout(STOP_LIMIT, assembly.recorder.record(has_other_members)).await;
            }
        }
        Box::pin(assembly.peer.sync_status.say_farewell()).await;
        orderly &= tokio::time::timeout(STOP_LIMIT, assembly.swarm.stop()).await.is_ok();
        if let Some(public) = assembly.public.take() {
            orderly &= tokio::time::timeout(STOP_LIMIT, public.stop()).await.unwrap_or(false);
        }
        assembly.drops.log_all();
        let store = assembly.opened.store.clone();
        let node = assembly.node.clone();
        // The writer's thread ends when the last handle to the writer is dropped. Drop them all before waiting for it.
        let opened = assembly.into_state();
        drop((serving, tasks));
        let joined = tokio::task::spawn_blocking(move || {
            threads.into_iter().fold(true, |orderly, thread| thread.join() & orderly)
        });
        orderly &= matches!(tokio::time::timeout(STOP_LIMIT, joined).await, Ok(Ok(true)));
        if let Some(node) = &node {
            // Or else a copy of the store from the last second would pass for the latest.
            _ = tokio::time::timeout(STOP_LIMIT, node.stamp_disks(store.clone())).await;
        }
        match tokio::task::spawn_blocking(move || store.close()).await {
            Ok(result) => result?,
            Err(_) => orderly = false,
        }
        drop(opened);
        match tokio::task::spawn_blocking(move || node.map_or(Ok(()), |node| node.close())).await {
            Ok(result) => result.map_err(DaemonError::Node)?,
            Err(_) => orderly = false,
        }
        orderly &= tokio::task::spawn_blocking(|| drop(traces)).await.is_ok();
        if orderly { Ok(membership) } else { Err(DaemonError::Stop { limit: STOP_LIMIT }) }
    }
}

/// Returns the URL under which a browser on this machine gets the web page.
fn web_page(rest: &HttpServer, config: &Config) -> Option<String> {
    let scheme = if rest.is_secure() { "https" } else { "http" };
    let address = *rest.local_addrs().first()?;
    if let Some(url) = config.api_url("restapi") {
        return Some(url + "/ui/");
    }
    Some(match address.ip().is_unspecified() {
        true => format!("{scheme}://localhost:{}/ui/", address.port()),
        false => format!("{scheme}://{address}/ui/"),
    })
}

/// Serves the gateway on threads of its own, so that no number of its requests delays the peer's other work.
fn serve_visitors(servers: Vec<HttpServer>, serving: &Tasks) -> Result<WorkerThread, DaemonError> {
    for server in &servers {
        let what = match server.name() {
            ApiName::Https => "Gateway (HTTPS)",
            ApiName::Redirect => "Redirect to HTTPS",
            _ => "Gateway (HTTP)",
        };
        server.listening().for_each(|address| tracing::info!(target: "gateway", "{what}: {address}"));
    }
    let stop = serving.stopping();
    let serve = move || {
        join_all(servers.into_iter().map(|server| server.serve(stop.clone().cancelled_owned()))).map(drop)
    };
    let thread =
        WorkerThread::start_on_all_cores("gateway", GATEWAY_THREADS, serve).map_err(DaemonError::Runtime)?;
    serving.spawn("gateway", OnEnd::Stop, thread.ended().cancelled_owned());
    Ok(thread)
}

/// Spawns a task that serves an API, if it is configured. Calls `log` with the scheme (`HTTP` or `HTTPS`) for each
/// listen address.
fn serve(name: &'static str, server: Option<HttpServer>, serving: &Tasks, log: impl Fn(&str, String)) {
    let Some(server) = server else { return };
    let scheme = if server.is_secure() { "HTTPS" } else { "HTTP" };
    server.listening().for_each(|address| log(scheme, address));
    let stop = serving.stopping();
    serving.spawn(name, OnEnd::Stop, async move { server.serve(stop.cancelled_owned()).await });
}
