//! An in-process mock of Kubo's RPC API. It stores pins and counts calls, and tests can script delays and failures.

mod answer;
mod blocks;
mod endpoint;
mod flow;
mod import;
mod pins;
mod request;
mod script;
mod server;
mod shared;

pub use endpoint::Endpoint;
pub use pins::PinnedAs;
pub use script::{End, Script, Step};

use parking_lot::Mutex;
use shared::Shared;
use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::{net::TcpListener, task::JoinHandle};

/// A mock of Kubo's RPC. It serves on the current runtime until it is shut down or dropped.
///
/// By default every call is answered at once and as Kubo would: pins are remembered, and a CID that is not pinned is
/// reported as not pinned.
#[derive(Debug)]
pub struct MockKubo {
    address: SocketAddr,
    shared: Arc<Shared>,
    task: Mutex<Option<JoinHandle<()>>>,
}

impl MockKubo {
    /// Starts on a free loopback port, and keeps a log of calls.
    ///
    /// # Errors
    /// If there is no free port.
    pub async fn start() -> io::Result<Self> {
        let mock = Self::bind((Ipv4Addr::LOCALHOST, 0).into()).await?;
        mock.shared.state.lock().record = true;
        Ok(mock)
    }

    /// Starts the mock on `address` with call logging disabled, to avoid its overhead in benchmarks.
    ///
    /// # Errors
    /// If the address cannot be used.
    pub async fn bind(address: SocketAddr) -> io::Result<Self> {
        let listener = TcpListener::bind(address).await?;
        let address = listener.local_addr()?;
        let shared = Arc::new(Shared::default());
        let task = server::spawn(listener, shared.clone());
        Ok(Self { address, shared, task: Mutex::new(Some(task)) })
    }

    /// Returns the mock's peer ID.
    pub fn id(&self) -> cluster_core::PeerId {
        self.shared.state.lock().id.0
    }

    /// Waits until the mock is shut down.
    pub async fn serve(&self) {
        let task = self.task.lock().take();
        if let Some(task) = task {
            // `shut` aborts the task, and an aborted task returns an error.
            let _ = task.await;
        }
    }

    /// Closes the port and all connections, as if the daemon had died.
    pub fn shut(&self) {
        if let Some(task) = self.task.lock().take() {
            task.abort();
        }
    }

    /// Opens the same port again after [`MockKubo::shut`]. Pins, scripts and counts are kept.
    ///
    /// # Errors
    /// If another program has taken the port.
    pub async fn reopen(&self) -> io::Result<()> {
        self.shut();
        let listener = TcpListener::bind(self.address).await?;
        let task = server::spawn(listener, self.shared.clone());
        *self.task.lock() = Some(task);
        Ok(())
    }

    /// Returns the mock's listen address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the multiaddress of the mock's RPC API.
    pub fn api(&self) -> String {
        format!("/ip4/{}/tcp/{}", self.address.ip(), self.address.port())
    }

    /// Sets how all calls of an endpoint are answered from now on.
    pub fn script(&self, endpoint: Endpoint, script: Script) {
        self.shared.state.lock().scripts.insert(endpoint, script);
    }

    /// Sets how calls of an endpoint with the argument `arg` are answered. This overrides [`MockKubo::script`].
    pub fn script_for(&self, endpoint: Endpoint, arg: impl ToString, script: Script) {
        self.shared.state.lock().scripts_of.insert((endpoint, arg.to_string()), script);
    }

    /// Removes all scripts, so that every call is answered as Kubo would.
    pub fn behave(&self) {
        let mut state = self.shared.state.lock();
        state.scripts.clear();
        state.scripts_of.clear();
    }

    /// Marks `cids` as pinned, without going through the RPC API.
    pub fn seed(&self, cids: impl IntoIterator<Item = cid::Cid>, kind: PinnedAs) {
        let mut state = self.shared.state.lock();
        for cid in cids {
            state.pins.insert(&cid.to_string(), kind);
        }
    }

    /// Returns the pin type of `cid`, or `None` if it is not pinned.
    pub fn pinned(&self, cid: &cid::Cid) -> Option<PinnedAs> {
        self.shared.state.lock().pins.get(&cid.to_string())
    }

    /// Says whether a block was imported.
    pub fn has_block(&self, cid: &cid::Cid) -> bool {
        self.shared.state.lock().blocks.get(cid).is_some()
    }

    /// Counts the pins of one kind.
    pub fn pin_count(&self, kind: PinnedAs) -> usize {
        self.shared.state.lock().pins.count(kind)
    }

    /// Makes the mock resolve the IPFS path `path` to `target`.
    pub fn resolve_to(&self, path: &str, target: &str) {
        self.shared.state.lock().paths.insert(path.to_owned(), target.to_owned());
    }

    /// Sets the answer of `config/show`, as JSON text.
    pub fn set_config(&self, json: &str) {
        self.shared.state.lock().config = Some(json.to_owned());
    }

    /// Sets the answer of `swarm/peers`, as JSON text.
    pub fn set_peers(&self, json: &str) {
        self.shared.state.lock().peers = Some(json.to_owned());
    }

    /// Sets the response body of `repo/gc`, as newline-terminated JSON objects.
    pub fn set_garbage(&self, lines: &str) {
        self.shared.state.lock().garbage = lines.to_owned();
    }

    /// Counts the calls of an endpoint so far.
    pub fn calls(&self, endpoint: Endpoint) -> u64 {
        self.shared.count(endpoint).begun.load(Ordering::SeqCst)
    }

    /// Counts the calls to `endpoint` with the argument `arg`. Requires the call log, which only [`MockKubo::start`]
    /// enables.
    pub fn calls_for(&self, endpoint: Endpoint, arg: impl ToString) -> usize {
        let arg = arg.to_string();
        self.shared.state.lock().log.iter().filter(|(e, a)| *e == endpoint && *a == arg).count()
    }

    /// Returns the endpoint and argument of every call. Requires the call log, which only [`MockKubo::start`] enables.
    pub fn log(&self) -> Vec<(Endpoint, String)> {
        self.shared.state.lock().log.clone()
    }

    /// Counts the calls of an endpoint that are running now.
    pub fn open_calls(&self, endpoint: Endpoint) -> u64 {
        self.shared.count(endpoint).open.load(Ordering::SeqCst)
    }

    /// Returns the highest number of calls of an endpoint that were running at the same time.
    pub fn peak_calls(&self, endpoint: Endpoint) -> u64 {
        self.shared.count(endpoint).peak.load(Ordering::SeqCst)
    }

    /// Waits until `predicate` is true, and says whether that happened within `limit`. Checks `predicate` whenever a
    /// call begins or ends.
    pub async fn wait_until(&self, limit: Duration, predicate: impl Fn(&Self) -> bool) -> bool {
        let met = async {
            loop {
                let changed = self.shared.changed.notified();
                tokio::pin!(changed);
                // Register before checking, so that no change is missed in between.
                changed.as_mut().enable();
                if predicate(self) {
                    return;
                }
                changed.await;
            }
        };
        tokio::time::timeout(limit, met).await.is_ok()
    }
}

impl Drop for MockKubo {
    fn drop(&mut self) {
        self.shut();
    }
}
