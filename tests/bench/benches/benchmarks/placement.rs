//! What sites and policies cost: the bytes that move, the time of `--without`, and pins a second.

use cluster_bench::{
    launch::Measurement,
    timing::{patient, take_turns},
};
use cluster_client::{
    Client, IpfsPath,
    api_types::{PinOptions, PolicyRules},
};
use cluster_core::policy::POLICY_KEY;
use cluster_testkit::{
    cids::made_up_cid,
    cluster::{Cluster, health, random_secret},
    files::fill,
    mock_kubo::{MockKubo, PinnedAs},
    peer::{Holder::Node, Program, TestPeer, client_of},
    service::Service,
    waiting::holds_within,
};
use futures_util::{StreamExt, stream};
use serde_json::json;
use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

const LIMIT: Duration = Duration::from_mins(30);

fn at_site(cluster: &mut Cluster, site: &str) {
    let tags = format!("group:{site}");
    cluster.add_peer(Node, &[("CLUSTER_TAGS_TAGS", &tags), ("CLUSTER_EMBEDDED_STORAGEMAX", "1GB")]).unwrap();
}

/// Adds six versions each of six folders of 8 MB with two copies. Each version has one more small file.
fn add_versions(peer: &TestPeer) {
    for set in 0..6 {
        let folder = peer.path(&format!("set-{set}"));
        fill(&folder, 16, 500_000).unwrap();
        for version in 0..6 {
            fill(&folder.join(format!("change-{version}")), 1, 50_000).unwrap();
            peer.add(&folder, &["--replication=2", "--wait"]).unwrap();
        }
    }
}

fn bytes_on(peers: &[TestPeer]) -> u64 {
    let all = health(&peers[0]).unwrap().peers;
    all.iter()
        .filter(|it| peers.iter().any(|peer| peer.peer.id() == it.peer.as_str()))
        .map(|it| it.bytes)
        .sum()
}

fn bytes_that_move() {
    let mut cluster = Cluster::new(&[("CLUSTER_REPINGRACEPERIOD", "2s")]).unwrap();
    (0..2).for_each(|_| at_site(&mut cluster, "east"));
    add_versions(&cluster.members[0]);
    // Each of the two has every block once.
    let least = bytes_on(&cluster.members[..1]);
    (0..3).for_each(|_| at_site(&mut cluster, "west"));
    let first = patient(cluster.members.remove(0));
    let is_spread = || health(&first).map(|it| it.survives_site_loss == Some(true) && it.moving_copies == 0);
    first.until("the spread is back", is_spread).unwrap();
    let west = &cluster.members[1..];
    let moved = bytes_on(west);
    println!(
        "restoring the spread moves {:.2} times the least ({moved} of {least} bytes)",
        moved as f64 / least as f64
    );

    let least = bytes_on(&west[..1]);
    let before = bytes_on(&west[1..]);
    first.ctl(&["peers", "drain", "--wait", west[0].peer.id()]).unwrap();
    let moved = bytes_on(&west[1..]) - before;
    println!("a drain moves {:.2} times the least ({moved} of {least} bytes)", moved as f64 / least as f64);
}

/// Peers at three sites, each with a simulated IPFS daemon. They are not started.
async fn three_sites(program: Program, folder: &Path, count: usize) -> Vec<(Service, MockKubo)> {
    let secret = random_secret().unwrap();
    let mut peers: Vec<(Service, MockKubo)> = Vec::new();
    for number in 0..count {
        let ipfs = MockKubo::start().await.unwrap();
        let tags = format!("group:site-{}", number % 3);
        let variables = [("CLUSTER_SECRET", secret.as_str()), ("CLUSTER_TAGS_TAGS", &tags)];
        let base = folder.join(number.to_string());
        let mut peer = Service::init(&program.service().unwrap(), &base, &ipfs.api(), &variables).unwrap();
        peer.join(peers.first().map(|(first, _)| first.swarm_address()).as_slice());
        peers.push((peer, ipfs));
    }
    peers
}

#[tokio::main(flavor = "multi_thread", worker_threads = 2)]
async fn the_loss_of_a_site_among_a_million_pins() {
    const PINS: u64 = 1_000_000;
    const PEERS: u64 = 12;
    let folder = tempfile::tempdir().unwrap();
    let mut peers = three_sites(Program::Ours, folder.path(), PEERS as usize).await;
    // All pairs of peers occur, also those within a site.
    let holders = |pin: u64| [pin % PEERS, (pin % PEERS + 1 + pin / PEERS % (PEERS - 1)) % PEERS];
    let line = |pin: u64| {
        let allocations = holders(pin).map(|holder| peers[holder as usize].0.id());
        let cid = made_up_cid(pin).unwrap().to_string();
        let pin = json!({ "cid": cid, "type": "pin", "max_depth": -1, "allocations": allocations, "replication_factor_min": 2, "replication_factor_max": 2 });
        format!("{pin}\n")
    };
    let export = folder.path().join("export");
    fs::write(&export, String::from_iter((0..PINS).map(line))).unwrap();
    peers[0].0.run(&["state", "import", "--force", export.to_str().unwrap()]).unwrap();
    for (number, (peer, ipfs)) in (0..).zip(&mut peers) {
        let own = Vec::from_iter((0..PINS).filter(|pin| holders(*pin).contains(&number)));
        ipfs.seed(own.iter().map(|pin| made_up_cid(*pin).unwrap()), PinnedAs::Recursive);
        peer.start().unwrap();
        let client = client_of(peer).unwrap();
        let has_all = async || {
            client
                .totals()
                .await
                .is_ok_and(|it| it.pins == PINS && it.statuses.get("pinned") == Some(&(own.len() as u64)))
        };
        assert!(holds_within(LIMIT, has_all).await);
    }
    let client = client_of(&peers[0].0).unwrap();
    assert!(holds_within(LIMIT, async || client.content_health().await.is_ok_and(|it| it.safe)).await);
    let exposed = (0..PINS).filter(|pin| holders(*pin).iter().all(|holder| holder % 3 == 0)).count() as u64;
    for _ in 0..3 {
        let began = Instant::now();
        let health = client.content_health_without(&["group=site-0".to_owned()]).await.unwrap();
        assert_eq!(health.without.unwrap().pins, exposed);
        println!("health content --without takes {:.2?}", began.elapsed());
    }
}

async fn time_pins(client: &Client, first: u64, count: u64, policy: Option<&str>) -> Duration {
    let metadata = policy.map(|name| [(POLICY_KEY.to_owned(), name.to_owned())].into());
    let options = PinOptions {
        replication_factor_min: 2,
        replication_factor_max: 2,
        metadata,
        ..PinOptions::default()
    };
    let began = Instant::now();
    let pin = async |number| {
        drop(
            client
                .pin(&IpfsPath::parse(&format!("/ipfs/{}", made_up_cid(number).unwrap())).unwrap(), &options)
                .await
                .unwrap(),
        )
    };
    stream::iter(first..first + count).for_each_concurrent(16, pin).await;
    let taken = began.elapsed();
    // The next turn must not pay for this one.
    assert!(holds_within(LIMIT, async || client.content_health().await.is_ok_and(|it| it.safe)).await);
    taken
}

fn pins_a_second() {
    const ROUNDS: usize = 8;
    const PINS: u64 = 4000;
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let programs = [Program::Release("CLUSTER_0_6_BIN"), Program::Ours, Program::Ours];
    let clusters = Vec::from_iter(programs.iter().enumerate().map(|(side, program)| {
        let mut peers = runtime.block_on(three_sites(*program, &folder.path().join(side.to_string()), 3));
        peers.iter_mut().for_each(|(peer, _)| peer.start().unwrap());
        let client = client_of(&peers[0].0).unwrap();
        assert!(runtime.block_on(holds_within(LIMIT, async || {
            client.metrics("freespace").await.unwrap().len() == 3
        })));
        (client, peers)
    }));
    let rules = PolicyRules {
        not: vec!["role=gateway".to_owned()],
        spread: vec!["group=2".to_owned()],
        ..PolicyRules::default()
    };
    runtime.block_on(clusters[2].0.set_policy("archive", &rules)).unwrap();

    let mut next = (0..).step_by(PINS as usize);
    let [before, without, with] = take_turns(ROUNDS, |side| {
        runtime.block_on(time_pins(
            &clusters[side].0,
            next.next().unwrap(),
            PINS,
            (side == 2).then_some("archive"),
        ))
    });
    for (what, taken) in [("0.6.0", before), ("without a policy", without), ("with a policy", with)] {
        let rate = (ROUNDS as u64 * PINS) as f64 / taken.as_secs_f64();
        println!("{what}: {rate:.0} pins a second, {:.2} of 0.6.0", before.div_duration_f64(taken));
    }
}

pub(crate) const MEASUREMENTS: &[Measurement] = &[
    ("moved", "The bytes that restoring a spread and a drain move, among versions", bytes_that_move),
    (
        "without",
        "health content --without, with a million pins on 12 peers",
        the_loss_of_a_site_among_a_million_pins,
    ),
    ("pins", "Pins a second from 16 clients, beside 0.6.0 in CLUSTER_0_6_BIN", pins_a_second),
];
