//! A soak test for leaks: runs a mixed Go/Rust cluster for minutes, with periodic tasks sped up. No peer's use of
//! memory, file descriptors, connections or threads may grow.

use crate::go_cluster::{
    number,
    plan::{LIMIT, Plan},
    usage::Usage,
};
use cluster_client::api_types::PinOptions;
use cluster_testkit::{cids::identity_cid, cluster::statuses, dice::Dice, http::Connection, peer::Program};
use std::time::{Duration, Instant};

/// Time between two measurements.
const LOOK: Duration = Duration::from_secs(5);

/// Time between two operations.
const DELAY: Duration = Duration::from_millis(500);

/// The number of CIDs that the test repeatedly pins and unpins.
const CIDS: usize = 50;

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn nothing_grows() {
    let minutes = number("CLUSTER_LIVE_MINUTES", 2);
    let plan = Plan {
        variables: &[
            ("CLUSTER_MONITORPINGINTERVAL", "1s"),
            ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s"),
            ("CLUSTER_CRDT_REBROADCASTINTERVAL", "2s"),
            ("CLUSTER_STATESYNCINTERVAL", "5s"),
            ("CLUSTER_PINRECOVERINTERVAL", "5s"),
            ("CLUSTER_DISK_METRICTTL", "2s"),
            ("CLUSTER_TAGS_METRICTTL", "2s"),
            ("CLUSTER_PINQUEUE_METRICTTL", "2s"),
            // Use a small budget, so that the store's buffers fill early. A growing buffer would look like a leak.
            ("CLUSTER_FJALL_MEMORYBUDGET", "16MiB"),
            ("CLUSTER_METRICS_ENABLESTATS", "true"),
            ("CLUSTER_METRICS_PROMETHEUSENDPOINT", "/ip4/0.0.0.0/tcp/8888"),
        ],
        ..Plan::new(2, 2)
    };
    let mut cluster = plan.start().await.unwrap();
    let seed = number("CLUSTER_LIVE_SEED", 1);
    let mut dice = Dice::new(seed);
    let started = Instant::now();
    let end = started + Duration::from_secs(60 * minutes);
    let mut looks: Vec<Vec<[u64; MEASURES.len()]>> = vec![Vec::new(); cluster.members.len()];
    let mut next_look = started;
    let mut operations = 0;
    let mut pinned = [false; CIDS];
    while Instant::now() < end {
        let peer = &cluster.members[dice.index(cluster.members.len())];
        let index = dice.index(CIDS);
        let cid = identity_cid(&format!("soak {index}")).unwrap();
        // The unpin fails if the pin has not reached this peer yet; a later iteration then retries it.
        if pinned[index] {
            pinned[index] = peer.unpin(&cid).await.is_err();
        } else {
            let options = PinOptions { name: format!("operation {operations}"), ..PinOptions::default() };
            peer.pin(&cid, &options).await.unwrap();
            pinned[index] = true;
        }
        operations += 1;
        // Cluster-wide queries open a stream to every peer, which exposes any stream leaks.
        let peer = &cluster.members[dice.index(cluster.members.len())];
        statuses(&peer.client, "").await.unwrap();
        peer.rest_text("/peers").unwrap();
        peer.client.graph().await.unwrap();
        if Instant::now() >= next_look {
            next_look += LOOK;
            let minute = started.elapsed().as_secs_f64() / 60.0;
            for (peer, looks) in cluster.members.iter().zip(&mut looks) {
                let usage = Usage::of(peer.peer.pid().unwrap()).unwrap();
                let routines =
                    (peer.program() == Program::Go).then(|| goroutines(&peer.peer.socket().unwrap()));
                println!("{minute:.1} min, {}: {usage}, goroutines {routines:?}", peer.name());
                looks.push(measured(&usage, routines.unwrap_or(0)));
            }
        }
        tokio::time::sleep(DELAY).await;
    }
    println!("{operations} operations in {minutes} minutes");
    cluster.until_equal(LIMIT, |_| true).await.unwrap();
    cluster.until_all_see(cluster.members.len()).await.unwrap();
    let mut grown = Vec::new();
    for (peer, looks) in cluster.members.iter().zip(&looks) {
        grown.extend(growth(looks).into_iter().map(|text| format!("{}: {text}", peer.name())));
    }
    assert!(grown.is_empty(), "{grown:#?}");
    cluster.stop_and_compare().unwrap();
}

/// Each monitored resource, with the allowed growth of its mean: a percentage, plus an absolute amount.
const MEASURES: [(&str, u64, u64); 5] = [
    ("resident KiB", 10, 12 * 1024),
    ("descriptors", 5, 6),
    ("connections", 0, 2),
    ("threads", 5, 4),
    // A Go peer runs one or two goroutines per stream, so this reveals leaked streams.
    ("goroutines", 10, 30),
];

fn measured(usage: &Usage, goroutines: u64) -> [u64; MEASURES.len()] {
    let counts = [usage.descriptors, usage.connections, usage.threads].map(|n| n as u64);
    [usage.resident_kib, counts[0], counts[1], counts[2], goroutines]
}

/// Compares the last third of the samples with the middle third. The first third is warm-up for caches and gossip
/// meshes.
fn growth(looks: &[[u64; MEASURES.len()]]) -> Vec<String> {
    let third = looks.len() / 3;
    assert!(third > 1, "too few measurements: CLUSTER_LIVE_MINUTES is too small");
    let mut grown = Vec::new();
    for (index, (name, hundredths, any)) in MEASURES.into_iter().enumerate() {
        let mean = |part: &[[u64; MEASURES.len()]]| {
            part.iter().map(|look| look[index]).sum::<u64>() / part.len() as u64
        };
        let before = mean(&looks[third..2 * third]);
        let after = mean(&looks[2 * third..]);
        println!("{name}: {before}, then {after}");
        if after > before + before * hundredths / 100 + any {
            grown.push(format!("{name} grew from {before} to {after}"));
        }
    }
    grown
}

/// Reads the number of goroutines from a Go peer's metrics.
fn goroutines(socket: &str) -> u64 {
    let address = socket.replace(":9094", ":8888");
    let response = Connection::open_to(address).unwrap().request("GET", "/metrics").unwrap();
    let text = String::from_utf8(response.body).unwrap();
    let line = text.lines().find_map(|line| line.strip_prefix("go_goroutines "));
    line.unwrap_or_else(|| panic!("no go_goroutines in {text}")).trim().parse().unwrap()
}
