//! Runs the stub IPFS daemon and the no-op HTTP server ("empty handler") as child processes, and controls the stub.

use super::connection::{Connection, get, post};
use super::launch;
use super::process::{Process, within};
use anyhow::{Context, Result};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::process::Command;

/// The subcommand that makes the benchmark binary run as a stub IPFS daemon.
pub(crate) const SERVE_STUB: &str = "serve-stub";
/// First argument that makes this program run as the no-op HTTP server.
pub(crate) const SERVE_EMPTY: &str = "serve-empty";

/// Long enough to give the stub ten million pins on a busy machine.
const LIMIT: Duration = Duration::from_secs(600);

/// A child process that runs the stub IPFS daemon or the no-op HTTP server.
#[derive(Debug)]
pub(crate) struct Server {
    process: Process,
    address: SocketAddr,
}

impl Server {
    /// Starts a stub IPFS daemon that delays each response by `delay` milliseconds.
    pub(crate) fn stub(delay: f64) -> Result<Self> {
        Self::start(&[SERVE_STUB, &delay.to_string()])
    }

    /// Starts the no-op HTTP server.
    pub(crate) fn empty() -> Result<Self> {
        Self::start(&[SERVE_EMPTY])
    }

    fn start(arguments: &[&str]) -> Result<Self> {
        let mut command = Command::from(launch::child()?);
        command.args(arguments);
        let (process, line) = Process::start_server(command, arguments[0])?;
        let address = line.strip_prefix("listening on ").and_then(|address| address.parse().ok());
        let address =
            address.with_context(|| format!("{} printed {line:?}, not its address", arguments[0]))?;
        Ok(Self { process, address })
    }

    /// Returns the server's listen address.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the server's process ID.
    pub(crate) fn id(&self) -> u32 {
        self.process.id()
    }

    /// Changes the stub's delay, in milliseconds.
    pub(crate) async fn set_delay(&self, delay: f64) -> Result<()> {
        self.fetch(&post(&format!("/delay?micros={}", (delay * 1e3) as u64))).await.map(drop)
    }

    /// Makes the stub treat the first `count` CIDs generated from `seed` as pinned.
    pub(crate) async fn preload(&self, seed: u64, count: u64) -> Result<()> {
        self.fetch(&post(&format!("/preload?seed={seed}&first=0&count={count}"))).await.map(drop)
    }

    /// Makes the stub answer with the blocks of the first `count` generated CIDs.
    pub(crate) async fn offer_blocks(&self, seed: u64, count: u64) -> Result<()> {
        self.fetch(&post(&format!("/blocks?seed={seed}&count={count}"))).await.map(drop)
    }

    /// Returns how many requests the stub has received for the RPC endpoint `call`.
    pub(crate) async fn calls(&self, call: &str) -> Result<u64> {
        let stats: serde_json::Value = serde_json::from_slice(&self.fetch(&get("/stats")).await?)?;
        Ok(stats["calls"][call].as_u64().unwrap_or(0))
    }

    async fn fetch(&self, request: &[u8]) -> Result<Vec<u8>> {
        let exchange = async { Connection::open(self.address, 4096).await?.fetch_ok(request).await };
        within(LIMIT, "an answer of the stub", exchange).await?
    }
}
