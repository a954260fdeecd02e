//! Several peers that form one cluster.

use super::{
    control::Server,
    peer::{Daemon, Peer},
    process::within,
    stage::{RunningPeer, Stage},
    suite::Suite,
};
use anyhow::{Context, Result, bail};
use cluster_testkit::cluster::random_secret;
use std::time::Duration;

/// Timeout for all peers to see each other. It is long because Go peers have a gossip heartbeat of 10 s, and at first
/// only send to the peers that they already know.
const MEET_LIMIT: Duration = Duration::from_secs(300);
/// The polling interval while waiting for the peers to discover each other.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Number of pins per CRDT block when batching is on.
pub(crate) const BATCH: u64 = 200;
/// Age at which a partial batch is written. It is long, so that batches fill up even on a slow machine.
const BATCH_AGE: &str = "10s";
/// Capacity of the batching queue, enough for a whole load run. Pins are acknowledged before their batch is written, so
/// a smaller queue could fill up and refuse pins.
const BATCH_QUEUE: &str = "10000000";

/// How many pins the peers batch into each Merkle-CRDT block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Blocks {
    /// Follow the benchmark's `--batching` flag. If the flag is absent, write one block per pin.
    AsSet,
    /// [`BATCH`] pins in a block.
    Batched,
}

/// The settings shared by all peers of a cluster.
#[derive(Debug)]
pub(crate) struct Cluster<'a> {
    stage: &'a Stage<'a>,
    environment: Vec<(&'static str, String)>,
}

impl<'a> Cluster<'a> {
    /// Makes a cluster without peers.
    pub(crate) fn new(stage: &'a Stage<'a>, blocks: Blocks) -> Result<Self> {
        let mut environment = vec![("CLUSTER_SECRET", random_secret()?)];
        if blocks == Blocks::Batched {
            environment.push(("CLUSTER_CRDT_BATCHING_MAXBATCHSIZE", BATCH.to_string()));
            environment.push(("CLUSTER_CRDT_BATCHING_MAXBATCHAGE", BATCH_AGE.to_owned()));
            environment.push(("CLUSTER_CRDT_BATCHING_MAXQUEUESIZE", BATCH_QUEUE.to_owned()));
        }
        Ok(Self { stage, environment })
    }

    /// Sets an environment variable for all peers of the cluster.
    pub(crate) fn set(&mut self, name: &'static str, value: String) {
        self.environment.push((name, value));
    }

    /// Gives a peer that was made elsewhere the secret and the settings of this cluster, from its next start on.
    pub(crate) fn admit(&self, peer: &mut Peer) {
        self.environment.iter().for_each(|(name, value)| peer.set(name, value.clone()));
    }

    /// Initializes a peer that will join `others`, and starts a stub IPFS daemon for it with a response delay of
    /// `delay` milliseconds.
    pub(crate) async fn peer(&self, others: &[&Peer], delay: f64) -> Result<(Peer, Server)> {
        self.peer_of(self.stage.suite, others, delay).await
    }

    /// Like [`Cluster::peer`], but the peer runs the programs of `suite` (ours or Go's).
    pub(crate) async fn peer_of(
        &self,
        suite: &Suite,
        others: &[&Peer],
        delay: f64,
    ) -> Result<(Peer, Server)> {
        let stub = Server::stub(delay)?;
        let (mut peer, _) =
            Peer::create(suite, stub.address(), self.stage.settings, &self.environment).await?;
        peer.join(others.iter().map(|other| other.swarm_address()).collect::<Result<_>>()?);
        Ok((peer, stub))
    }

    /// Starts `count` peers and waits until they all see each other. Each peer bootstraps from the earlier ones. It is
    /// also configured with every peer's address, because Go peers do not share loopback addresses.
    pub(crate) async fn start(&self, count: usize, delay: f64) -> Result<Vec<RunningPeer>> {
        let mut made: Vec<(Peer, Server)> = Vec::with_capacity(count);
        for _ in 0..count {
            let others: Vec<&Peer> = made.iter().map(|(peer, _)| peer).collect();
            made.push(self.peer(&others, delay).await?);
        }
        let addresses = made.iter().map(|(peer, _)| peer.swarm_address()).collect::<Result<Vec<_>>>()?;
        let mut peers = Vec::with_capacity(count);
        for (number, (mut peer, stub)) in made.into_iter().enumerate() {
            let mut others = addresses.clone();
            others.remove(number);
            peer.set("CLUSTER_PEERADDRESSES", others.join(","));
            let daemon = peer.start_and_wait().await?;
            peers.push(RunningPeer { daemon, peer, stub });
        }
        for one in &mut peers {
            within(MEET_LIMIT, "peers that see each other", until_sees(&mut one.daemon, count)).await??;
        }
        Ok(peers)
    }
}

async fn until_sees(daemon: &mut Daemon, count: usize) -> Result<()> {
    loop {
        daemon.check_alive()?;
        let (status, body) = daemon.fetch("/id", MEET_LIMIT).await?;
        if status != 200 {
            bail!("GET /id: status {status}: {}", String::from_utf8_lossy(&body));
        }
        let id: serde_json::Value = serde_json::from_slice(&body).context("GET /id")?;
        if id["cluster_peers"].as_array().is_some_and(|seen| seen.len() == count) {
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Stops the peers gracefully, in reverse order.
pub(crate) async fn stop(peers: Vec<RunningPeer>) -> Result<()> {
    for (number, one) in peers.into_iter().enumerate().rev() {
        one.daemon.stop().await.with_context(|| format!("stopping peer {number}"))?;
    }
    Ok(())
}
