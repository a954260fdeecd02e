//! Peers with large pinsets. Their IPFS daemons are stand-ins, because no daemon has the made-up content.

use cluster_client::{
    Client,
    api_types::{BulkAction, History},
};
use cluster_testkit::{
    mock_kubo::MockKubo,
    service::{Programs, Service},
    waiting,
};
use cluster_tests::{
    bulk,
    cluster::random_secret,
    one_peer::{client_of, made_up_cid},
};
use serde_json::json;
use std::{collections::BTreeMap, fs, ops::Range, path::Path};

pub(super) struct Peers {
    secret: String,
    pub(super) folder: tempfile::TempDir,
}

pub(super) struct One {
    pub(super) peer: Service,
    pub(super) client: Client,
    pub(super) ipfs: MockKubo,
}

impl One {
    pub(super) async fn start(&mut self) {
        self.peer.start().unwrap();
        self.client = client_of(&self.peer).await.unwrap();
    }
}

impl Peers {
    pub(super) fn new() -> Self {
        Self { secret: random_secret().unwrap(), folder: tempfile::tempdir().unwrap() }
    }

    /// Makes a peer, without starting it.
    pub(super) async fn of(&self, name: &str, program: &Path, joins: Option<&One>) -> One {
        let variables = [
            ("CLUSTER_SECRET", &*self.secret),
            ("CLUSTER_PEERNAME", name),
            ("CLUSTER_MONITORPINGINTERVAL", "2s"),
        ];
        let ipfs = MockKubo::start().await.unwrap();
        let mut peer =
            Service::init(program, &self.folder.path().join(name), &ipfs.api(), &variables).unwrap();
        peer.join(joins.map(|other| other.peer.swarm_address()).as_slice());
        One { client: client_of(&peer).await.unwrap(), peer, ipfs }
    }

    /// Starts a peer with so many pins, each with so many `labels` in its metadata.
    pub(super) async fn imported(&self, name: &str, pins: u64, labels: u8) -> One {
        let mut one = self.of(name, &Programs::build().unwrap().service, None).await;
        let metadata = BTreeMap::from_iter((0..labels).map(|label| (label, "x")));
        let line = |number| {
            format!("{}\n", json!({"cid": made_up_cid(number).unwrap().to_string(), "metadata": metadata}))
        };
        let file = self.folder.path().join("pins.json");
        fs::write(&file, String::from_iter((0..pins).map(line))).unwrap();
        one.peer.run(&["state", "import", "--force", file.to_str().unwrap()]).unwrap();
        one.start().await;
        one
    }

    pub(super) async fn joined(&self, name: &str, other: &One) -> One {
        let mut one = self.of(name, &Programs::build().unwrap().service, Some(other)).await;
        one.start().await;
        one
    }
}

pub(super) async fn change(client: &Client, action: BulkAction, numbers: Range<u64>) {
    bulk::change(client, action, numbers.map(|number| made_up_cid(number).unwrap().to_string()))
        .await
        .unwrap();
}

/// Waits until the peers have the same state, and it is complete.
pub(super) async fn until_same(clients: &[&Client]) {
    waiting::until("the peers have the same state", async || {
        let mut all = Vec::new();
        for client in clients {
            all.push(client.crdt_health().await.ok().filter(|health| !health.dirty)?.fingerprint);
        }
        all.iter().all(|one| *one == all[0]).then_some(())
    })
    .await;
}

pub(super) async fn until(one: &One, holds: impl Fn(&History) -> bool) {
    waiting::until("the history is as expected", async || one.client.history().await.ok().filter(&holds))
        .await;
}
