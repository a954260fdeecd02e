//! Replays a recorded session of a Go peer to a new peer of ours. Our peer must end up with the same pinset, and must
//! report the Go peer's pin statuses exactly as recorded.

use crate::hostile::{Player, Requests, Session};
use anyhow::{Context, Result, ensure};
use cluster_testkit::{mock_kubo::MockKubo, peer::TestPeer};
use serde_json::Value;
use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// Timeout for conditions that must eventually hold.
const LIMIT: Duration = Duration::from_secs(60);

const POLL: Duration = Duration::from_millis(50);

/// Returns the path of the recorded session.
pub fn recorded() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/vectors/live-session.json")
}

/// Returns the REST path for the local status of `cid`.
pub fn status_path(cid: &str) -> String {
    format!("/pins/{cid}?local=true")
}

/// Impersonates the Go peer recorded in `session` towards a fresh Rust peer, and compares the Rust peer's results with
/// the recording. Returns the requests that the Rust peer sent to the impersonated peer.
///
/// # Errors
/// When something differs. The error also has the log of our peer.
pub async fn replay(session: &Session) -> Result<Requests> {
    let variables = [("CLUSTER_SECRET", session.secret.as_str()), ("CLUSTER_MONITORPINGINTERVAL", "2s")];
    let mut one = TestPeer::with_mock(&variables).await?;
    let requests = compare(session, &one).await.with_context(|| one.peer.log_text())?;
    one.peer.stop()?;
    one.peer.run(&["state", "check"])?;
    let export = one.peer.run(&["state", "export"])?;
    same_lines("state export", &export, session.export.iter().map(String::as_str))?;
    Ok(requests)
}

async fn compare(session: &Session, peer: &TestPeer<MockKubo>) -> Result<Requests> {
    let played = session.identity()?.id();
    let player = Player::meet(session.clone(), peer.peer.swarm_address()).await?;
    player.broadcast().await?;
    let response =
        |path: &str| session.responses.get(path).with_context(|| format!("the session has no {path}"));

    let pinset = response("/allocations")?;
    until(async || {
        player.rebroadcast().await?;
        same_lines("GET /allocations", &peer.rest_text("/allocations")?, pinset.lines())?;
        // The pinset may look complete before all blocks are merged, so check the block counts too.
        let health: Value = serde_json::from_str(&peer.rest_text("/health/crdt")?)?;
        let found = (&health["blocks_merged"], &health["blocks_missing"], &health["dirty"]);
        let wanted = (&session.blocks.len().into(), &0.into(), &false.into());
        ensure!(found == wanted, "GET /health/crdt: {health}");
        // Our peer lists the impersonated Go peer as a member once it has received the replayed metrics.
        let graph: Value = serde_json::from_str(&peer.rest_text("/id")?)?;
        ensure!(graph["cluster_peers"].as_array().is_some_and(|all| all.len() == 2), "GET /id: {graph}");
        Ok(())
    })
    .await?;

    let own = entries(response("/pins?local=true")?)?;
    let gathered = entries(&peer.rest_text("/pins")?)?;
    ensure!(own.len() == gathered.len(), "GET /pins: {} of {} entries", gathered.len(), own.len());
    for (own, gathered) in own.iter().zip(&gathered) {
        same_status(&played, own, gathered)?;
    }
    for entry in &own {
        let cid = entry["cid"].as_str().context("a status without a CID")?;
        let own = serde_json::from_str(response(&status_path(cid))?)?;
        same_status(&played, &own, &serde_json::from_str(&peer.rest_text(&format!("/pins/{cid}"))?)?)?;
    }
    let id: Value = serde_json::from_str(response("/id")?)?;
    let peers = entries(&peer.rest_text("/peers")?)?;
    let listed = peers
        .iter()
        .find(|entry| entry["id"] == id["id"])
        .context("GET /peers does not list the replayed peer")?;
    let listed = with_sorted_addresses(listed.clone());
    let id = with_sorted_addresses(id);
    ensure!(listed == id, "GET /peers lists {listed}\nbut the peer itself reported {id}");

    // Our peer must not have made any blocks of its own.
    let health: Value = serde_json::from_str(&peer.rest_text("/health/crdt")?)?;
    ensure!(health["blocks_known"] == session.blocks.len(), "GET /health/crdt: {health}");
    Ok(player.requests())
}

/// Sorts the addresses of the members in a peer's description. A Go peer lists them in another order in each answer.
fn with_sorted_addresses(mut peer: Value) -> Value {
    if let Some(addresses) = peer["cluster_peers_addresses"].as_array_mut() {
        addresses.sort_by_key(Value::to_string);
    }
    peer
}

/// Checks that the pin status reported by `peer` itself (`own`) matches its entry in our peer's response (`gathered`).
fn same_status(peer: &str, own: &Value, gathered: &Value) -> Result<()> {
    let [mut said, mut reported] = [own, gathered].map(|status| status["peer_map"][peer].clone());
    if said["status"] == "remote" {
        // Ignore timestamps: a peer to which the pin is not allocated is not queried, so its entry carries the time of
        // our request.
        said["timestamp"].take();
        reported["timestamp"].take();
    }
    let same = said.is_object() && said == reported && own["cid"] == gathered["cid"];
    ensure!(same, "the peer itself reported {own}\nbut ours reports {gathered}");
    Ok(())
}

/// Reads a stream of JSON objects and sorts them by CID.
fn entries(body: &str) -> Result<Vec<Value>> {
    let mut all: Vec<Value> =
        serde_json::Deserializer::from_str(body).into_iter().collect::<serde_json::Result<_>>()?;
    all.sort_by_key(|entry| entry["cid"].to_string());
    Ok(all)
}

/// Compares lines regardless of their order.
fn same_lines<'a>(what: &str, found: &str, wanted: impl Iterator<Item = &'a str>) -> Result<()> {
    let mut found: Vec<_> = found.lines().collect();
    let mut wanted: Vec<_> = wanted.collect();
    found.sort_unstable();
    wanted.sort_unstable();
    let only = |here: &[&str], there: &[&str]| {
        here.iter()
            .filter(|line| there.binary_search(line).is_err())
            .map(|line| format!("\n{line}"))
            .collect::<String>()
    };
    ensure!(
        found == wanted,
        "{what}: only in our answer:{}\nonly in the recording:{}",
        only(&found, &wanted),
        only(&wanted, &found)
    );
    Ok(())
}

/// Repeats a check until it succeeds.
async fn until(holds: impl AsyncFn() -> Result<()>) -> Result<()> {
    let deadline = Instant::now() + LIMIT;
    loop {
        match holds().await {
            Ok(()) => return Ok(()),
            Err(error) if Instant::now() > deadline => return Err(error.context("timed out")),
            Err(_) => tokio::time::sleep(POLL).await,
        }
    }
}
