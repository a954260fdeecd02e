//! Records a session of a Go peer: its broadcasts, its replies to other peers, and the answers of its REST API. Then
//! replays it to a peer of ours. If `CLUSTER_RECORD` names a folder, the session is also written there; the tests
//! replay the copy in `tests/fixtures/vectors`.

use crate::{
    go_cluster::{agreement::matrix, settled::until_settled},
    mixed::{LIMIT, MixedCluster, Plan},
};
use cluster_client::api_types::{PinOptions, Timestamp};
use cluster_e2e::{
    calls::METHODS,
    hostile::{Call, Heard, RawPeer, Session},
    replay::{recorded, replay, status_path},
};
use cluster_testkit::{cids::identity_cid, stored::StoredState};
use data_encoding::HEXLOWER;
use std::{
    collections::BTreeMap,
    path::PathBuf,
    time::{Duration, Instant},
};

const POLL: Duration = Duration::from_millis(300);

/// Number of metrics that a peer broadcasts: ping, free space, queue, group.
const METRICS: usize = 4;

/// Number of CIDs that all peers pin concurrently, each peer under a different name.
const CONTESTED: usize = 12;

/// The end of 2199 as a Unix time, so that the recorded pins have not expired when the session is replayed.
const FAR: i64 = 7_258_118_399;

/// The RPC methods to record, in addition to `PinTracker.Status`.
const CALLED: [&str; 6] = [
    "Cluster.ID",
    "Cluster.IDStream",
    "Cluster.Version",
    "PinTracker.StatusAll",
    "IPFSConnector.SwarmPeers",
    "IPFSConnector.RepoStat",
];

// Use a multi-threaded runtime, because some calls block the test's thread.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs go-cluster, root"]
async fn a_session_is_recorded_and_replayed() {
    // Give Go peer 0 an extra listen address, so that the recording peer in this test process can dial it.
    let mut cluster = MixedCluster::start(&Plan::new(2, 1).reachable_by_test(0)).await.unwrap();
    let secret = cluster.secret().to_owned();
    let played = &cluster.peers[0];
    let recorder = RawPeer::meet(&secret, &cluster.address_for_test(0)).await.unwrap();

    let expires = Timestamp::from_unix(FAR, 0);
    let mut pinned = 0;
    for peer in &cluster.peers {
        for (index, options) in matrix(&cluster, expires).into_iter().enumerate() {
            let cid = identity_cid(&format!("{} pins option {index}", peer.name)).unwrap();
            peer.pin(&cid, &options).await.unwrap();
            pinned += 1;
        }
    }
    for number in 0..CONTESTED {
        let cid = identity_cid(&format!("contested {number}")).unwrap();
        let pins = cluster.peers.iter().map(|peer| async move {
            let options = PinOptions { name: format!("as {} wants", peer.name), ..PinOptions::default() };
            peer.pin(&cid, &options).await.unwrap();
            // One peer unpins every other CID again, while the other peers may still be pinning it.
            if number % 2 == 1 && peer.kubo == number % 3 {
                peer.unpin(&cid).await.unwrap();
            }
        });
        futures_util::future::join_all(pins).await;
    }
    let content = cluster.add(1, 1 << 16).unwrap();
    played.pin(&content, &PinOptions::default()).await.unwrap();
    pinned += 1;
    cluster.until_equal(LIMIT, |pins| pins.len() >= pinned + CONTESTED / 2).await.unwrap();
    until_settled(&cluster).await.unwrap();

    let mut bodies = BTreeMap::new();
    let mut record = |path: String| {
        let body = String::from_utf8(played.get(&path).unwrap().body).unwrap();
        bodies.insert(path, body);
    };
    let pinset = played.pinset().unwrap();
    ["/allocations", "/pins?local=true", "/id"].into_iter().for_each(|path| record(path.to_owned()));
    pinset.keys().for_each(|cid| record(status_path(cid)));

    let mut calls = Vec::new();
    for name in CALLED {
        calls.push(call(&recorder, name, &content).await);
    }
    for cid in pinset.keys() {
        calls.push(call(&recorder, "PinTracker.Status", &cid.parse().unwrap()).await);
    }
    let deadline = Instant::now() + LIMIT;
    let metrics = loop {
        let metrics = metrics_of(&recorder, played.service.id());
        if metrics.len() >= METRICS {
            break metrics;
        }
        assert!(Instant::now() < deadline, "{} metrics were heard", metrics.len());
        tokio::time::sleep(POLL).await;
    };
    let heads = recorder.heard().into_iter().filter_map(|(_, what)| match what {
        Heard::Heads(bytes) => Some(HEXLOWER.encode(&bytes)),
        Heard::Metric(_) => None,
    });
    let heads = heads.collect();
    drop(recorder);
    cluster.stop_and_compare().unwrap();

    let key = std::fs::read(cluster.peers[0].service.base().join("identity.json")).unwrap();
    let identity: serde_json::Value = serde_json::from_slice(&key).unwrap();
    let ours = cluster.peers.iter().find(|peer| peer.name.starts_with("ours")).unwrap();
    let session = Session {
        about: "The messages of a Go peer in a cluster of two Go peers and one of this suite.".to_owned(),
        secret,
        key: identity["private_key"].as_str().unwrap().to_owned(),
        heads,
        metrics: metrics.into_values().collect(),
        blocks: StoredState::read(ours.service.base())
            .unwrap()
            .blocks()
            .iter()
            .map(|block| HEXLOWER.encode(block))
            .collect(),
        calls,
        responses: bodies,
        export: cluster.peers[0].export().unwrap(),
    };
    println!(
        "recorded: {} broadcasts of heads, {} metrics, {} blocks, {} calls, {} entries",
        session.heads.len(),
        session.metrics.len(),
        session.blocks.len(),
        session.calls.len(),
        session.export.len()
    );
    let requests = replay(&session).await.unwrap();
    println!("replayed: {requests:?}");
    if let Some(folder) = std::env::var_os("CLUSTER_RECORD").map(PathBuf::from) {
        session.write(&folder.join(recorded().file_name().unwrap())).unwrap();
    }
}

/// Returns the last broadcast of each of `peer`'s metrics, keyed by the message bytes before the peer ID. These bytes
/// include the metric's name.
fn metrics_of(recorder: &RawPeer, peer: &str) -> BTreeMap<Vec<u8>, String> {
    let metrics = recorder.heard().into_iter().filter_map(|(author, what)| match what {
        Heard::Metric(bytes) if author.to_string() == peer => {
            let name = bytes.windows(3).position(|window| window == b"\xa1p\xda").unwrap();
            Some((bytes[..name].to_vec(), HEXLOWER.encode(&bytes)))
        }
        _ => None,
    });
    metrics.collect()
}

/// Calls the RPC method `name` on the Go peer, and returns the raw request and reply.
async fn call(recorder: &RawPeer, name: &str, cid: &cluster_client::Cid) -> Call {
    let method = METHODS.iter().find(|method| method.name == name).unwrap();
    let call = method.call(cid, &[]);
    let reply = recorder.call(RawPeer::CALLS, &call, method.streams).await.unwrap();
    Call { call: HEXLOWER.encode(&call), reply: HEXLOWER.encode(&reply) }
}
