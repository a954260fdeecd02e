//! Peers with large pinsets. Their IPFS daemons are stand-ins, because no daemon has the made-up content.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use cluster_client::{
    Client,
    api_types::{BulkAction, History},
};
use cluster_testkit::{
    bulk,
    cids::made_up_cid,
    cluster::Cluster,
    mock_kubo::MockKubo,
    peer::{Mock, TestPeer},
    waiting,
};
use serde_json::json;
use std::{collections::BTreeMap, fs, ops::Range};

type One = TestPeer<MockKubo>;

/// Prepares a cluster without members.
pub fn with_mocks() -> Cluster<MockKubo> {
    Cluster::new(&[("CLUSTER_MONITORPINGINTERVAL", "2s")]).unwrap()
}

/// Starts a peer with so many pins, each with so many `labels` in its metadata.
pub fn imported(peers: &Cluster<MockKubo>, name: &str, pins: u64, labels: u8) -> One {
    let one = peers.make(Mock, &[("CLUSTER_PEERNAME", name)]).unwrap();
    let metadata = BTreeMap::from_iter((0..labels).map(|label| (label, "x")));
    let line = |number| {
        format!("{}\n", json!({"cid": made_up_cid(number).unwrap().to_string(), "metadata": metadata}))
    };
    let file = one.path("pins.json");
    fs::write(&file, String::from_iter((0..pins).map(line))).unwrap();
    one.peer.run(&["state", "import", "--force", file.to_str().unwrap()]).unwrap();
    one.started().unwrap()
}

/// Starts an empty peer that joins `other`.
pub fn joined(peers: &Cluster<MockKubo>, name: &str, other: &One) -> One {
    let mut one = peers.make(Mock, &[("CLUSTER_PEERNAME", name)]).unwrap();
    one.peer.join(&[other.peer.swarm_address()]);
    one.started().unwrap()
}

/// Pins or unpins the made-up CIDs of `numbers`.
pub async fn change(client: &Client, action: BulkAction, numbers: Range<u64>) {
    bulk::change(client, action, numbers.map(|number| made_up_cid(number).unwrap().to_string()))
        .await
        .unwrap();
}

/// Waits until the peers have the same state, and it is complete.
pub async fn until_same(clients: &[&Client]) {
    waiting::until("the peers have the same state", async || {
        let mut all = Vec::new();
        for client in clients {
            all.push(client.crdt_health().await.ok().filter(|health| !health.dirty)?.fingerprint);
        }
        all.iter().all(|one| *one == all[0]).then_some(())
    })
    .await;
}

/// Waits until the state of the history satisfies `holds`.
pub async fn until(one: &One, holds: impl Fn(&History) -> bool) {
    waiting::until("the history is as expected", async || one.client.history().await.ok().filter(&holds))
        .await;
}
