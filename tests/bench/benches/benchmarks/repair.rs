//! How fast the planner moves copies, and what it costs.

use cluster_bench::{
    launch::Measurement,
    timing::{GIB, remove, take_turns, timed},
};
use cluster_e2e::metrics::scrape;
use cluster_testkit::{
    cids::made_up_cid,
    cluster::{Cluster, health, random_secret, upload},
    files::fill,
    mock_kubo::{MockKubo, PinnedAs},
    peer::{Holder::Node, client_of},
    ports::{free_ports, loopback},
    programs::Programs,
    service::Service,
    waiting::holds_within,
};
use serde_json::json;
use std::{
    fs,
    time::{Duration, Instant},
};

const ROUNDS: usize = 3;

/// Puts `files` on the first of two nodes, as one pin or as a pin each. Returns how long they take to get to the second:
/// a single file by raising its factor, all else by a drain.
fn transfer(files: usize, size: u64, as_one: bool) -> Duration {
    let fleet = Cluster::start("crdt", &[Node; 2], &[]).unwrap();
    let from = &fleet.members[0];
    let to = &fleet.members[1];
    let path = fleet.members[0].path("content");
    let pins = if as_one { 1 } else { files };
    let mut cid = String::new();
    if as_one {
        fill(&path, files, size).unwrap();
        cid = from.add(&path, &["--rmin=1", "--rmax=1"]).unwrap();
        remove(&path);
    } else {
        for numbers in Vec::from_iter(0..files).chunks(files / 16) {
            fill(&path, 1, numbers.len() as u64 * size).unwrap();
            let contents = Vec::from_iter(fs::read(&path).unwrap().chunks(size as usize).map(<[u8]>::to_vec));
            upload(from, &contents, "replication=1&local=true");
        }
    }
    to.until("all is pinned", || health(to).map(|health| health.at_factor == pins as u64)).unwrap();
    from.until("it plans", || health(from).map(|health| health.planner.is_some())).unwrap();
    let arrived =
        || Ok(String::from_utf8(to.rest("GET", "/totals")?.body)?.contains(&format!("\"pinned\":{}", pins)));
    let (_, taken) = timed(|| {
        match files == 1 {
            true => fleet.ctl(&["pin", "add", "--no-status", "--replication", "2", &cid]),
            false => fleet.ctl(&["peers", "drain", from.peer.id()]),
        };
        from.until("all has arrived", arrived).unwrap();
    });
    taken
}

fn a_drain_beside_one_large_pin() {
    let small = GIB / 10_000;
    let works = [(1, GIB, true), (64, GIB / 64, false), (10_000, small, true), (10_000, small, false)];
    let [file, large, folder, small] = take_turns(ROUNDS, |side| {
        let (files, size, as_one) = works[side];
        transfer(files, size, as_one) / ROUNDS as u32
    });
    println!("1 GiB as one file: {file:.2?}");
    for (what, taken) in [("64 pins", large), ("one pin of 10,000 files", folder), ("10,000 pins", small)] {
        println!("a drain of {what}: {taken:.2?}, {:.2} of the file's rate", file.div_duration_f64(taken));
    }
}

#[tokio::main(flavor = "multi_thread", worker_threads = 2)]
async fn the_planner_beside_a_million_pins() {
    const PINS: u64 = 1_000_000;
    let lost = [
        "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN",
        "12D3KooWJWoaqZhDaoEFshF7Rh1bpY9ohihFhzcW6d69Lr2NASuq",
    ];
    let folder = tempfile::tempdir().unwrap();
    let secret = random_secret().unwrap();
    let [port] = free_ports().unwrap();
    let full_ipfs = MockKubo::start().await.unwrap();
    let empty_ipfs = MockKubo::start().await.unwrap();
    let init = |name: &str, ipfs: &MockKubo, more: &[(&str, &str)]| {
        let variables =
            [&[("CLUSTER_SECRET", secret.as_str()), ("CLUSTER_MONITORPINGINTERVAL", "5s")], more].concat();
        Service::init(&Programs::build().unwrap().service, &folder.path().join(name), &ipfs.api(), &variables)
            .unwrap()
    };
    let scraped =
        [("CLUSTER_METRICS_ENABLESTATS", "true"), ("CLUSTER_METRICS_PROMETHEUSENDPOINT", &loopback(port))];
    let mut full = init("full", &full_ipfs, &scraped);
    let mut empty = init("empty", &empty_ipfs, &[("CLUSTER_DISABLEREPINNING", "true")]);
    let line = |number: u64| {
        let also = [(0..1000).contains(&number), (1000..11_000).contains(&number)]
            .into_iter()
            .zip(lost)
            .filter(|(is_so, _)| *is_so);
        let holders = Vec::from_iter(also.map(|(_, peer)| peer).chain([full.id()]));
        let cid = made_up_cid(number).unwrap().to_string();
        let factor = holders.len();
        let pin = json!({ "cid": cid, "type": "pin", "max_depth": -1, "allocations": holders, "replication_factor_min": factor, "replication_factor_max": factor });
        format!("{pin}\n")
    };
    let export = folder.path().join("export");
    fs::write(&export, String::from_iter((0..PINS).map(line))).unwrap();
    full.run(&["state", "import", "--force", export.to_str().unwrap()]).unwrap();
    full_ipfs.seed((0..PINS).map(|number| made_up_cid(number).unwrap()), PinnedAs::Recursive);
    full.start().unwrap();
    empty.join(&[full.swarm_address()]);
    empty.start().unwrap();
    let client = client_of(&full).unwrap();
    let other = client_of(&empty).unwrap();
    let limit = Duration::from_mins(20);
    assert!(holds_within(limit, async || other.totals().await.unwrap().pins == PINS).await);
    assert!(
        holds_within(limit, async || client.totals().await.unwrap().statuses.get("pinned") == Some(&PINS))
            .await
    );

    let busy = || scrape(port)["ipfscluster_background_job_seconds{name=\"planner\"}"];
    let before = busy();
    tokio::time::sleep(Duration::from_secs(30)).await;
    println!("at rest, the planner works {:.2} ms a second", (busy() - before) * 1000.0 / 30.0);
    let began = Instant::now();
    assert_eq!(client.content_health().await.unwrap().below_minimum, 11_000);
    println!("health content takes {:.1?}", began.elapsed());
    for (peer, pins) in lost.into_iter().zip([1000, 10_000]) {
        let before = busy();
        let began = Instant::now();
        client.drain(&peer.parse().unwrap()).await.unwrap();
        assert!(
            holds_within(limit, async || !client.totals().await.unwrap().allocations.contains_key(peer))
                .await
        );
        println!(
            "a lost peer with {pins} pins: replaced in {:.1?}, of which the planner works {:.2} s",
            began.elapsed(),
            busy() - before
        );
    }
}

pub(crate) const MEASUREMENTS: &[Measurement] = &[
    ("drain", "Draining 1 GiB, beside replicating one file", a_drain_beside_one_large_pin),
    ("planner", "Replacing a lost peer among a million pins", the_planner_beside_a_million_pins),
];
