//! Records a session of a Go peer: its broadcasts, its replies to other peers, and the answers of its REST API. Then
//! replays it to a peer of ours. If `CLUSTER_RECORD` names a folder, the session is also written there; the tests
//! replay the copy in `tests/fixtures/vectors`.

use crate::go_cluster::{
    agreement::matrix,
    plan::{LIMIT, Plan},
    settled::until_settled,
};
use cluster_client::api_types::{PinOptions, Timestamp};
use cluster_e2e::{
    calls::METHODS,
    hostile::{Call, Heard, RawPeer, Session},
    replay::{recorded, replay, status_path},
};
use cluster_testkit::{
    cids::identity_cid,
    cluster::{export, raw_pinset},
    peer::Program,
    stored::StoredState,
    waiting::holds_within,
};
use data_encoding::HEXLOWER;
use std::{collections::BTreeMap, path::PathBuf};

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
    let mut cluster = Plan { reachable_by_test: &[0], ..Plan::new(2, 1) }.start().await.unwrap();
    let secret = cluster.secret().to_owned();
    let played = &cluster.members[0];
    let address =
        format!("/ip4/{}/tcp/9096/p2p/{}", cluster.machines().unwrap().control_address(0), cluster.id(0));
    let recorder = RawPeer::meet(&secret, &address).await.unwrap();

    let expires = Timestamp::from_unix(FAR, 0);
    let mut pinned = 0;
    for peer in &cluster.members {
        for (index, options) in matrix(&cluster, expires).into_iter().enumerate() {
            let cid = identity_cid(&format!("{} pins option {index}", peer.name())).unwrap();
            peer.pin(&cid, &options).await.unwrap();
            pinned += 1;
        }
    }
    for number in 0..CONTESTED {
        let cid = identity_cid(&format!("contested {number}")).unwrap();
        let pins = cluster.members.iter().enumerate().map(|(index, peer)| async move {
            let options = PinOptions { name: format!("as {} wants", peer.name()), ..PinOptions::default() };
            peer.pin(&cid, &options).await.unwrap();
            // One peer unpins every other CID again, while the other peers may still be pinning it.
            if number % 2 == 1 && index == number % 3 {
                peer.unpin(&cid).await.unwrap();
            }
        });
        futures_util::future::join_all(pins).await;
    }
    let content = cluster.members[1].add_random(1 << 16).unwrap();
    played.pin(&content, &PinOptions::default()).await.unwrap();
    pinned += 1;
    cluster.until_equal(LIMIT, |pins| pins.len() >= pinned + CONTESTED / 2).await.unwrap();
    until_settled(&cluster).await.unwrap();

    let mut bodies = BTreeMap::new();
    let mut record = |path: String| {
        let body = played.rest_text(&path).unwrap();
        bodies.insert(path, body);
    };
    let pinset = raw_pinset(played).unwrap();
    ["/allocations", "/pins?local=true", "/id"].into_iter().for_each(|path| record(path.to_owned()));
    pinset.keys().for_each(|cid| record(status_path(cid)));

    let mut calls = Vec::new();
    for name in CALLED {
        calls.push(call(&recorder, name, &content).await);
    }
    for cid in pinset.keys() {
        calls.push(call(&recorder, "PinTracker.Status", &cid.parse().unwrap()).await);
    }
    let heard = || metrics_of(&recorder, played.peer.id());
    assert!(
        holds_within(LIMIT, async || heard().len() >= METRICS).await,
        "{} metrics were heard",
        heard().len()
    );
    let metrics = heard();
    let heads = recorder.heard().into_iter().filter_map(|(_, what)| match what {
        Heard::Heads(bytes) => Some(HEXLOWER.encode(&bytes)),
        Heard::Metric(_) => None,
    });
    let heads = heads.collect();
    drop(recorder);
    cluster.stop_and_compare().unwrap();

    let key = std::fs::read(cluster.members[0].peer.base().join("identity.json")).unwrap();
    let identity: serde_json::Value = serde_json::from_slice(&key).unwrap();
    let ours = &cluster.members[cluster.of(Program::Ours)[0]];
    let mut export = export(&cluster.members[0]).unwrap();
    export.sort();
    let session = Session {
        about: "The messages of a Go peer in a cluster of two Go peers and one of this suite.".to_owned(),
        secret,
        key: identity["private_key"].as_str().unwrap().to_owned(),
        heads,
        metrics: metrics.into_values().collect(),
        blocks: StoredState::read(ours.peer.base())
            .unwrap()
            .blocks()
            .iter()
            .map(|block| HEXLOWER.encode(block))
            .collect(),
        calls,
        responses: bodies,
        export,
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
