//! Failover, the speed of a relay, and the cost of heartbeats, with default timers.

use cluster_bench::{
    launch::Measurement,
    procfs::{cpu_seconds, peak_mib, rss_mib},
    timing::timed,
};
use cluster_client::api_types::Id;
use cluster_e2e::far_apart::FarApart;
use cluster_testkit::{
    cluster::Cluster,
    content::random_bytes,
    peer::{Holder, Network, Program, TestPeer},
    two_sides::TwoSides,
};
use std::{
    fs, thread,
    time::{Duration, Instant},
};

const ROUNDS: u32 = 3;
const FILE_SIZE: usize = 256 << 20;
const IDLE_PEERS: usize = 24;

/// Starts a server, and two homes that are 40 ms and 100 Mbit/s away from it.
fn server_and_homes(are_strict: bool, variables: &[(&str, &str)]) -> Cluster {
    let FarApart(machines) =
        FarApart::between(TwoSides::build(1, 2).unwrap(), Duration::from_millis(40), 100);
    (1..3).filter(|_| are_strict).for_each(|home| machines.strict_nat(home).unwrap());
    let mut cluster =
        Cluster::new(variables).unwrap().consensus("raft").network(Network::Namespaces(machines));
    cluster.template.limit = Duration::from_mins(5);
    let cluster = cluster.with_members([Holder::Node; 3]).unwrap();
    cluster.members.iter().for_each(|member| member.until_offers(3).unwrap());
    until_homes_are(&cluster, if are_strict { "relayed" } else { "direct" });
    cluster
}

fn time_until(peer: &TestPeer, what: &str, holds: impl FnMut() -> anyhow::Result<bool>) -> Duration {
    let began = Instant::now();
    peer.until(what, holds).unwrap();
    began.elapsed()
}

fn until_homes_are(cluster: &Cluster, path: &str) -> Duration {
    let line = format!("peer-1 <-> peer-2 | {path}");
    time_until(&cluster.members[0], &line, || Ok(cluster.ctl(&["health", "network"]).contains(&line)))
}

fn until_all_answer(peer: &TestPeer) -> Duration {
    let has_answered = |line: &&str| serde_json::from_str::<Id>(line).is_ok_and(|id| id.error.is_empty());
    time_until(peer, "all peers answer", || {
        Ok(peer.rest_text("/peers")?.lines().filter(has_answered).count() == 3)
    })
}

fn failover() {
    let cluster = server_and_homes(false, &[]);
    for round in 1..=ROUNDS {
        // The previous circuit closes meanwhile.
        thread::sleep(Duration::from_secs(16));
        cluster.machines().unwrap().drop_from(1, &[2]).unwrap();
        let works = until_all_answer(&cluster.members[1]);
        let outage = Duration::from_secs(25) * round;
        thread::sleep(outage);
        cluster.machines().unwrap().drop_from(1, &[]).unwrap();
        let direct = until_homes_are(&cluster, "direct");
        println!(
            "a link is cut: calls work after {works:.1?}. It is back {outage:?} later: direct after {direct:.1?}"
        );
    }
    let cluster = server_and_homes(true, &[]);
    for round in 1..=ROUNDS {
        thread::sleep(Duration::from_secs(16));
        cluster.machines().unwrap().forget_connections(1, round).unwrap();
        println!(
            "a router forgets its mappings: calls work after {:.1?}",
            until_all_answer(&cluster.members[1])
        );
    }
}

/// Returns how long the first home takes to upload a file to `holder`, and to read it back.
fn transfer(cluster: &Cluster, holder: usize) -> [Duration; 2] {
    let home = &cluster.members[1];
    let content = random_bytes(holder as u64, FILE_SIZE);
    fs::write(home.path("file"), &content).unwrap();
    let (cid, upload) = timed(|| home.upload_to(cluster.id(holder), &home.path("file")).unwrap());
    let (_, read) = timed(|| home.ctl(&["get", "-o", home.path(&cid).to_str().unwrap(), &cid]).unwrap());
    assert!(fs::read(home.path(&cid)).unwrap() == content);
    [upload, read]
}

fn relay() {
    let cluster = server_and_homes(true, &[]);
    let term = || {
        let health: serde_json::Value =
            serde_json::from_str(&cluster.members[0].rest_text("/health/raft").unwrap()).unwrap();
        health["term"].as_u64().unwrap()
    };
    let server = cluster.members[0].peer.pid().unwrap();
    let first_term = term();
    let memory = rss_mib(server).unwrap();
    let relayed = transfer(&cluster, 2);
    println!(
        "elections: {}; on the relay: {:.1} MiB more",
        term() - first_term,
        peak_mib(server).unwrap() - memory
    );
    for ((what, relayed), direct) in ["upload", "read"].into_iter().zip(relayed).zip(transfer(&cluster, 0)) {
        println!(
            "{what}: {:.2} of the direct speed ({relayed:.1?}, {direct:.1?})",
            direct.div_duration_f64(relayed)
        );
    }
}

/// Adds a file to the first home alone, and returns its CID.
fn add_at_home(cluster: &Cluster, seed: u64, size: usize) -> String {
    let home = &cluster.members[1];
    fs::write(home.path("file"), random_bytes(seed, size)).unwrap();
    home.upload_to(cluster.id(1), &home.path("file")).unwrap()
}

/// Returns how long `receiver` takes to get a second copy from the first home.
fn copy(cluster: &Cluster, cid: &str, receiver: usize) -> Duration {
    let holders = format!("{},{}", cluster.id(1), cluster.id(receiver));
    let command = ["pin", "add", "--rmin", "2", "--rmax", "2", "--allocs", &holders, "--wait", cid];
    timed(|| cluster.members[1].ctl(&command).unwrap()).1
}

fn caps() {
    let cluster = server_and_homes(true, &[("CLUSTER_MAXSENDRATE", "2MB")]);
    for (path, receiver) in [("direct", 0), ("relayed", 2)] {
        let cid = add_at_home(&cluster, receiver as u64, 64_000_000);
        let rate = 64.0 / copy(&cluster, &cid, receiver).as_secs_f64();
        println!("{path}: a copy under a cap of 2 MB/s has {rate:.2} MB/s");
    }
}

fn priorities() {
    let cluster = server_and_homes(true, &[]);
    for (path, receiver) in [("direct", 0), ("relayed", 2)] {
        let [alone, beside, large] = [(1, 16 << 20), (2, 16 << 20), (3, FILE_SIZE)]
            .map(|(seed, size)| add_at_home(&cluster, 10 * receiver as u64 + seed, size));
        let reader = &cluster.members[receiver];
        let read = |cid: &str| {
            timed(|| reader.ctl(&["get", "-o", reader.path(cid).to_str().unwrap(), cid]).unwrap()).1
        };
        let alone = read(&alone);
        let (beside, copy) = thread::scope(|scope| {
            let copying = scope.spawn(|| copy(&cluster, &large, receiver));
            thread::sleep(Duration::from_secs(8));
            (read(&beside), copying.join().unwrap())
        });
        println!(
            "{path}: reading 16 MiB takes {alone:.1?}, and {beside:.1?} beside a copy of 256 MiB ({copy:.1?})"
        );
    }
}

fn idle() {
    let clusters = [Program::Ours, Program::Release("CLUSTER_0_6_BIN")].map(|program| {
        let cluster =
            Cluster::new(&[]).unwrap().program(program).with_members([Holder::Node; IDLE_PEERS]).unwrap();
        cluster.members.iter().for_each(|member| member.until_offers(IDLE_PEERS).unwrap());
        cluster
    });
    let [before, after] = [1, 2].map(|minutes| {
        thread::sleep(Duration::from_mins(minutes));
        clusters.each_ref().map(|cluster| {
            cluster.running().map(|member| cpu_seconds(member.peer.pid().unwrap()).unwrap()).sum::<f64>()
        })
    });
    let [ours, release] = [0, 1].map(|side| after[side] - before[side]);
    println!(
        "{:.2} times the processor time of 0.6.0 ({ours:.1} s and {release:.1} s in two minutes)",
        ours / release
    );
}

pub(crate) const MEASUREMENTS: &[Measurement] = &[
    ("failover", "A link is cut, and a router forgets its mappings; needs root and nft", failover),
    ("relay", "256 MiB through a relay, and directly; needs root and nft", relay),
    ("caps", "A copy under a bandwidth cap, relayed and direct; needs root and nft", caps),
    ("priorities", "A read beside a copy, relayed and direct; needs root and nft", priorities),
    ("idle", "24 peers at rest, beside 24 of the release in CLUSTER_0_6_BIN", idle),
];
