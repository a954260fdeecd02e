//! The final checks after fault injection: all peers must be healthy and hold the same state, and the responses that
//! clients received must be consistent.

use super::{
    change::{cid, number_of},
    client::Load,
    cluster::Cluster,
    election::Watch,
    rest_apis::{Connections, RestApis},
    summary::StormSummary,
};
use anyhow::{Context as _, Result, bail, ensure};
use cluster_sim::raft::{Call, Name, Outcome, Request, check};
use cluster_testkit::stored::StoredState;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

/// How long peers may take to become healthy after the last fault.
const LIMIT: Duration = Duration::from_secs(90);
/// How long a peer may take to list all pins.
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(20);
/// Maximum number of non-linearizable histories to report in full.
const MOST_REPORTED: usize = 5;

/// Waits until all peers are voters, follow the same leader and answer reads.
///
/// # Errors
/// On timeout.
pub(super) fn until_all_healthy(cluster: &mut Cluster, apis: &RestApis) -> Result<()> {
    let deadline = Instant::now() + LIMIT;
    let mut watch = Watch::new(apis);
    loop {
        cluster.check_running()?;
        let count = apis.count();
        let statuses: Vec<_> = (0..count).map(|peer| watch.status_of(cluster, peer)).collect();
        let is_healthy = |leader: Option<usize>| {
            leader.is_some()
                && statuses.iter().flatten().all(|s| s.is_ready && s.voters == count && s.leader == leader)
        };
        if statuses.iter().all(Result::is_ok) && is_healthy(statuses[0].as_ref().ok().and_then(|s| s.leader))
        {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "the peers were not healthy within {LIMIT:?}: {statuses:?}");
        std::thread::sleep(POLL);
    }
}

/// Runs all checks. The last check stops the peers.
///
/// # Errors
/// When a check cannot be done. Failed checks are in the summary.
pub(super) fn judge(
    cluster: &mut Cluster,
    apis: &RestApis,
    load: &Load<'_>,
    summary: &mut StormSummary,
) -> Result<()> {
    let mut connections = Connections::new(apis, TIMEOUT);
    let mut seen = Vec::new();
    // Do the strong reads first. They bring each peer's store up to date, so the ordinary reads that follow must list
    // the same pins.
    for query in ["?consistency=strong", ""] {
        for peer in 0..apis.count() {
            seen.push((peer, query, list(&mut connections, peer, query)?));
        }
    }
    let (_, _, first) = seen.first().context("there are no peers")?;
    for (peer, query, lines) in &seen {
        if lines != first {
            let different: Vec<_> = lines.symmetric_difference(first).take(4).collect();
            summary.failures.push(format!(
                "GET /allocations{query} of peer {peer} lists other pins than the first peer: {different:?}"
            ));
        }
    }
    summary.left = first.len();
    explain(load, first, summary);
    compare(cluster, summary)
}

/// Returns the pins that a peer lists, as lines of JSON.
fn list(connections: &mut Connections<'_>, peer: usize, query: &str) -> Result<BTreeSet<String>> {
    let (_, mut connection) = connections.to(peer)?;
    let response = connection.request("GET", &format!("/allocations{query}"))?;
    let text = String::from_utf8(response.body)?;
    match (response.status, response.stream_error) {
        (200 | 204, None) => Ok(text.lines().map(str::to_owned).collect()),
        (status, error) => bail!("peer {peer} cannot list its pins: {status} {text} {error:?}"),
    }
}

/// Checks that each pin's history of requests and responses is linearizable. The pin's final state is treated as one
/// last read.
fn explain(load: &Load<'_>, lines: &BTreeSet<String>, summary: &mut StormSummary) {
    let mut left: BTreeMap<String, Name> = BTreeMap::new();
    for line in lines {
        let pin: Value = serde_json::from_str(line).unwrap_or_default();
        match (pin["cid"].as_str(), number_of(&pin)) {
            (Some(cid), Ok(number)) => drop(left.insert(cid.to_owned(), number)),
            (_, Err(error)) => summary.failures.push(format!("{error:#}")),
            (None, _) => summary.failures.push(format!("not a pin: {line}")),
        }
    }
    let mut calls: BTreeMap<usize, Vec<Call>> = (0..summary.pins).map(|key| (key, Vec::new())).collect();
    let mut last = 0;
    for call in load.history.all() {
        last = last.max(call.began).max(call.ended.unwrap_or(0));
        calls.entry(call.key).or_default().push(call);
    }
    for (key, mut calls) in calls {
        let outcome = Outcome::Is(left.remove(&cid(load.seed, key)));
        let began = last + 1;
        let ended = Some(last + 2);
        calls.push(Call { client: usize::MAX, peer: 0, key, request: Request::Read, began, ended, outcome });
        if let Err(error) = check(key, &calls) {
            summary.unexplained += 1;
            if summary.unexplained <= MOST_REPORTED {
                summary.failures.push(format!("{error:#}"));
            }
        }
    }
    summary.failures.extend(left.keys().map(|cid| format!("no client pinned {cid}")));
}

/// Stops the peers and compares their exports and stores.
fn compare(cluster: &mut Cluster, summary: &mut StormSummary) -> Result<()> {
    for peer in cluster.all.members.iter_mut().map(|member| &mut member.peer) {
        peer.stop()?;
    }
    let mut first: Option<(String, StoredState)> = None;
    for peer in 0..cluster.all.members.len() {
        let exported = cluster.command(peer, &["state", "export"])?;
        cluster.command(peer, &["state", "check"])?;
        let stored = StoredState::read(cluster.all.members[peer].peer.base())?;
        let (export, state) = match &first {
            Some(first) => first,
            None => {
                first = Some((exported, stored));
                continue;
            }
        };
        if exported != *export {
            summary.failures.push(format!("the export of peer {peer} differs from that of the first peer"));
        }
        let different = stored.differences_of_agreed(state);
        if !different.is_empty() {
            let some = different.iter().take(4).collect::<Vec<_>>();
            summary.failures.push(format!(
                "the store of peer {peer} differs from the first one in {} rows: {some:?}",
                different.len()
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_sim::raft::If;
    use serde_json::json;

    const SEED: u64 = 5;

    /// Returns the JSON line that a peer would list for a pin allocated to all peers.
    fn line(key: usize, number: Name) -> String {
        let expiry = format!("2100-01-01T00:00:{number:02}Z");
        json!({
            "cid": cid(SEED, key), "name": number.to_string(), "metadata": {"number": number.to_string()},
            "expire_at": expiry, "replication_factor_min": -1, "replication_factor_max": -1, "allocations": [],
        })
        .to_string()
    }

    /// Runs the linearizability check on the client history `story` and the final pinset `left`.
    fn found(story: &[(usize, Request, Outcome)], left: &[String]) -> StormSummary {
        let apis = RestApis::new(Vec::new());
        let load = Load::new(SEED, &apis);
        for (key, request, outcome) in story {
            let call = load.history.begin(0, 0, *key, *request);
            load.history.end(call, *outcome);
        }
        let mut summary = StormSummary { pins: 2, ..StormSummary::default() };
        explain(&load, &left.iter().cloned().collect(), &mut summary);
        summary
    }

    #[test]
    fn lost_and_unwanted_changes_are_found() {
        let pin = |number| Request::Pin(number, If::Always, None);
        let done = |name| Outcome::Done { name, repeated: false };
        let story = [
            (0, pin(2), done(2)),
            (0, pin(3), done(3)),
            (0, pin(6), Outcome::Nothing),
            (1, pin(7), Outcome::NotDone),
        ];
        for left in [line(0, 3), line(0, 6)] {
            let summary = found(&story, &[left]);
            assert!(summary.failures.is_empty(), "{summary}");
        }
        let lost: &[String] = &[];
        for left in [lost, &[line(0, 2)], &[line(0, 3), line(1, 7)]] {
            let summary = found(&story, left);
            assert_eq!((summary.unexplained, summary.failures.len()), (1, 1), "{left:?}");
        }
        for (left, said) in [
            (line(9, 2), "no client pinned"),
            (line(0, 3).replace("\"number\":\"3\"", "\"number\":\"2\""), "a pin that mixes two changes"),
        ] {
            let summary = found(&story, &[line(0, 3), left]);
            assert!(summary.failures.iter().any(|failure| failure.contains(said)), "{summary}");
        }
    }
}
