//! One peer of a mixed cluster.

use anyhow::{Context, Result, ensure};
use cluster_client::{
    Cid, Client, Lines, Scope,
    api_types::{GlobalPinInfo, Pin, PinOptions},
};
use cluster_testkit::{
    cids::ipfs_path,
    http::{Connection, Response},
    peer::client_of,
    service::Service,
};
use std::{collections::BTreeMap, fmt, path::Path, process::Command, time::Instant};

/// The implementation that a peer runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Family {
    /// Go IPFS Cluster.
    Go,
    /// ipfs-cluster-rs.
    Ours,
}

/// One peer with a client of its REST API.
pub(crate) struct MixedPeer {
    /// The implementation that the peer runs.
    pub(crate) family: Family,
    /// The peer's name, prefixed with its implementation, such as `go-`.
    pub(crate) name: String,
    /// The peer.
    pub(crate) service: Service,
    /// A client of the peer.
    pub(crate) client: Client,
    /// Index of the peer's Kubo in `MixedCluster::kubos`.
    pub(crate) kubo: usize,
}

impl fmt::Debug for MixedPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MixedPeer").field("name", &self.name).finish_non_exhaustive()
    }
}

impl MixedPeer {
    /// Restarts the stopped peer and replaces its API client, whose pooled connections are stale.
    ///
    /// # Errors
    /// When it does not start.
    pub(crate) fn start_again(&mut self) -> Result<()> {
        self.service.start()?;
        self.client = client_of(&self.service)?;
        Ok(())
    }

    /// Pins a CID.
    ///
    /// # Errors
    /// When the peer refuses or dies.
    pub(crate) async fn pin(&self, cid: &Cid, options: &PinOptions) -> Result<Pin> {
        Ok(self.client.pin(&ipfs_path(cid)?, options).await?)
    }

    /// Unpins a CID.
    ///
    /// # Errors
    /// When the peer refuses or dies.
    pub(crate) async fn unpin(&self, cid: &Cid) -> Result<()> {
        self.client.unpin(&ipfs_path(cid)?).await?;
        Ok(())
    }

    /// Counts the members that the peer sees, itself included.
    ///
    /// # Errors
    /// When it does not answer.
    pub(crate) async fn members(&self) -> Result<usize> {
        Ok(self.client.id().await?.cluster_peers.unwrap_or_default().len())
    }

    /// Sends a GET request to the REST API, without the typed client.
    ///
    /// # Errors
    /// When the peer does not answer.
    pub(crate) fn get(&self, path: &str) -> Result<Response> {
        let response = Connection::open_to(self.service.socket()?)?.request("GET", path)?;
        ensure!(response.stream_error.is_none(), "{}: {:?}", self.name, response.stream_error);
        Ok(response)
    }

    /// Returns the peer's pinset as a map from CID to the pin's raw JSON.
    ///
    /// # Errors
    /// When the peer does not answer.
    pub(crate) fn pinset(&self) -> Result<BTreeMap<String, String>> {
        let response = self.get("/allocations")?;
        // Both implementations respond with 204 when there are no pins.
        ensure!(matches!(response.status, 200 | 204), "{}: status {}", self.name, response.status);
        let lines = String::from_utf8(response.body)?;
        let mut pins = BTreeMap::new();
        for line in lines.lines().filter(|line| !line.is_empty()) {
            let pin: serde_json::Value = serde_json::from_str(line)?;
            let cid = pin["cid"].as_str().context("an entry has no CID")?;
            ensure!(pins.insert(cid.to_owned(), line.to_owned()).is_none(), "{cid} is listed twice");
        }
        Ok(pins)
    }

    /// Returns the statuses of all pins on all peers, as this peer reports them, by CID.
    ///
    /// # Errors
    /// When it does not answer.
    pub(crate) async fn statuses(&self) -> Result<BTreeMap<String, GlobalPinInfo>> {
        let mut lines: Lines<GlobalPinInfo> = self.client.status_all("", Scope::Cluster).await?;
        let mut all = BTreeMap::new();
        while let Some(info) = lines.next().await {
            let info = info?;
            all.insert(info.cid.to_string(), info);
        }
        Ok(all)
    }

    /// Runs a command-line client against the peer and returns what it prints.
    ///
    /// # Errors
    /// When it cannot be run or fails; the error includes its output.
    pub(crate) fn ctl(&self, ctl: &Path, arguments: &[&str]) -> Result<String> {
        let output = Command::new(ctl).args(["--host", self.service.rest()]).args(arguments).output()?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{}: {} {arguments:?}: {text}{error}", self.name, ctl.display());
        Ok(text)
    }

    /// Exports the state of the stopped peer and returns the lines, sorted.
    ///
    /// # Errors
    /// When `state export` fails.
    pub(crate) fn export(&self) -> Result<Vec<String>> {
        let mut output = self.service.command(&["state", "export"])?;
        let mut error = String::from_utf8_lossy(&output.stderr);
        let closed_too_soon =
            ["bloomCached", "panic: pebble: closed"].iter().any(|said| error.contains(said));
        if self.family == Family::Go && closed_too_soon {
            // Go's export panics if it closes the store while background work (a Bloom filter, a repair) is still
            // reading. A retry usually succeeds.
            output = self.service.command(&["state", "export"])?;
            error = String::from_utf8_lossy(&output.stderr);
        }
        ensure!(output.status.success(), "{}: state export: {error}", self.name);
        let mut lines: Vec<String> = String::from_utf8(output.stdout)?.lines().map(str::to_owned).collect();
        lines.sort();
        Ok(lines)
    }

    /// Returns the tail of the peer's log, for error messages.
    pub(crate) fn log(&self) -> String {
        format!("--- {}\n{}", self.name, self.service.log_text())
    }
}

/// Formats the time since `start` in seconds, for test output.
pub(super) fn seconds_since(start: Instant) -> String {
    format!("{:.1} s", start.elapsed().as_secs_f64())
}
