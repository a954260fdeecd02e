//! Ten peers, five in each of two processes. One process is killed and started again while pins are made. The ordinary
//! test has 200 pins; `cargo xtask test soak ten_peers` runs one with 10,000.

use cluster_client::{Client, api_types::PinOptions};
use cluster_testkit::{
    cids::{ipfs_path, made_up_cid},
    cluster::{Cluster, pinset},
    mock_kubo::MockKubo,
    peer::{TestPeer, client_of},
    process::KillOnDrop,
    waiting::delay_after,
};
use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Write},
    process::{Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};

const PEERS: usize = 10;

/// The number of concurrent pin requests.
const AT_ONCE: u64 = 32;

/// Timeout for ten peers to converge, sized for a two-core machine.
const LIMIT: Duration = Duration::from_secs(240);

/// Starts a process that hosts five of the ten peers, so that they can be killed at once.
fn start_half(members: &[TestPeer<Arc<MockKubo>>], first: &str) -> KillOnDrop {
    let describe = |TestPeer { peer, .. }: &TestPeer<_>| {
        let variables = BTreeMap::from_iter(peer.variables().iter().cloned());
        let join = Vec::from_iter((peer.swarm_address() != first).then_some(first));
        serde_json::json!({ "base": peer.base(), "variables": variables, "join": join })
    };
    let mut command = Command::new(env!("CARGO_BIN_EXE_many-peers"));
    let mut child = KillOnDrop(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap());
    let line = serde_json::Value::from_iter(members.iter().map(describe));
    writeln!(child.0.stdin.as_mut().unwrap(), "{line}").unwrap();
    let mut ready = String::new();
    BufReader::new(child.0.stdout.as_mut().unwrap()).read_line(&mut ready).unwrap();
    assert_eq!(ready, "ready\n", "the peers did not start");
    child
}

async fn pin_range(clients: &[Arc<Client>], range: std::ops::Range<u64>) {
    let mut running = tokio::task::JoinSet::new();
    for number in range {
        let client = clients[number as usize % clients.len()].clone();
        running.spawn(async move {
            let options = PinOptions { name: format!("{number}"), ..PinOptions::default() };
            client.pin(&ipfs_path(&made_up_cid(number).unwrap()).unwrap(), &options).await.unwrap();
        });
        if running.len() as u64 >= AT_ONCE {
            running.join_next().await.unwrap().unwrap();
        }
    }
    while let Some(done) = running.join_next().await {
        done.unwrap();
    }
}

#[tokio::test]
async fn ten_peers_agree_though_half_of_them_are_killed() {
    agree_on(200).await;
}

#[tokio::test]
#[ignore = "soak"]
async fn ten_peers_agree_on_ten_thousand_pins_though_half_of_them_are_killed() {
    agree_on(10_000).await;
}

async fn agree_on(pins: u64) {
    let mock = Arc::new(MockKubo::start().await.unwrap());
    let cluster = <Cluster>::new(&[("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "0s")]).unwrap();
    let peers = [(); PEERS].map(|()| cluster.make(mock.clone(), &[]).unwrap());
    let first = peers[0].peer.swarm_address().to_owned();
    let (upper, lower) = peers.split_at(PEERS / 2);
    let _upper = start_half(upper, &first);
    let mut half = start_half(lower, &first);
    let connect = || peers.each_ref().map(|one| Arc::new(client_of(&one.peer).unwrap()));
    let clients = connect();

    pin_range(&clients, 0..pins / 2).await;
    drop(half);
    pin_range(&clients[..PEERS / 2], pins / 2..pins * 3 / 4).await;
    half = start_half(lower, &first);
    // The start has blocked this runtime, so the old clients have not noticed which idle connections were closed meanwhile.
    let clients = connect();
    pin_range(&clients, pins * 3 / 4..pins).await;

    let expected: BTreeMap<String, String> =
        (0..pins).map(|n| (made_up_cid(n).unwrap().to_string(), format!("{n}"))).collect();
    let began = Instant::now();
    loop {
        let mut seen = Vec::new();
        for client in &clients {
            seen.push(pinset(client).await.unwrap());
        }
        if seen.iter().all(|pins| *pins == expected) {
            break;
        }
        let counts: Vec<usize> = seen.iter().map(BTreeMap::len).collect();
        if began.elapsed() > LIMIT {
            // Their shared log does not say which peer is behind.
            for client in &clients {
                println!(
                    "{:?}\n{:?}",
                    client.crdt_health().await,
                    client.id().await.map(|id| id.cluster_peers)
                );
            }
            panic!("the peers did not agree in time; numbers of pins: {counts:?}");
        }
        tokio::time::sleep(delay_after(began.elapsed()).max(Duration::from_millis(200))).await;
    }
    drop(half);
    for one in lower {
        one.peer.run(&["state", "check"]).unwrap();
    }
}
