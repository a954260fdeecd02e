//! The public node beside Kubo, in a network namespace.
//! `PUBLIC_SPEED_DIVISOR` makes the content smaller, for a trial.

use cluster_bench::{
    launch::Measurement,
    procfs::cpu_seconds,
    timing::{GIB, compare, patient, remove, timed},
};
use cluster_e2e::{
    closed_network::{ClosedNetwork, TCP, address_of, gauge, provide, public_address, run, until},
    metrics::memory,
    mock_dht::MockDht,
};
use cluster_testkit::{
    files::fill,
    kubo::{Kubo, KuboBinary},
    peer::{Holder, TestPeer},
};
use serde_json::json;
use sha2::{Digest, Sha256};
use std::{
    io::{Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

fn serving_fetching_and_memory_beside_kubo() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else {
        return;
    };
    let divisor: u64 = std::env::var("PUBLIC_SPEED_DIVISOR").map_or(1, |text| text.parse().unwrap());
    let node =
        network.peer(None, &[("CLUSTER_EMBEDDED_PUBLICLISTENMULTIADDRESS", "/ip4/127.0.0.1/tcp/4001")]);
    let mut sides = [node, TestPeer::start(Holder::Kubo, &[]).unwrap()].map(patient);
    // Kubos ask whoever is connected, so that no side spends time on a search.
    let asks_all = ["config", "--json", "Internal.Bitswap.BroadcastControl.Enable", "false"];
    let mut stranger = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    for kubo in [&mut stranger, sides[1].ipfs.kubo.as_mut().unwrap()] {
        kubo.ipfs(&asks_all).and_then(|_| kubo.restart()).unwrap();
    }
    let kubo = sides[1].ipfs.kubo.as_ref().unwrap();
    let addresses = [public_address(&sides[0]), address_of(kubo)];
    let origin = address_of(&stranger);
    let path = sides[0].path("content");
    for (files, size) in [(1, GIB / divisor), (10_000 / divisor as usize, 8 << 10)] {
        let servers = [sides[0].peer.pid().unwrap(), kubo.pid().unwrap()];
        let mut busy = [0.0; 2];
        compare(&format!("serving {files} x {size} bytes to a Kubo"), |side| {
            fill(&path, files, size).unwrap();
            let cid = sides[side].add(&path, &[]).unwrap();
            sides[side].until_pinned(&cid).unwrap();
            remove(&path);
            stranger.ipfs(&["swarm", "connect", &addresses[side]]).unwrap();
            let before = cpu_seconds(servers[side]).unwrap();
            let (_, taken) = timed(|| stranger.ipfs(&["pin", "add", &cid]).unwrap());
            busy[side] += cpu_seconds(servers[side]).unwrap() - before;
            taken
        });
        println!(
            "processor time for that: {:.2} of Kubo's ({:.1} s, {:.1} s)",
            busy[0] / busy[1],
            busy[0],
            busy[1]
        );
        compare(&format!("fetching {files} x {size} bytes from a Kubo"), |side| {
            fill(&path, files, size).unwrap();
            let cid = stranger.ipfs(&["add", "-rQ", path.to_str().unwrap()]).unwrap();
            remove(&path);
            let pin = || sides[side].rest("POST", &format!("/pins/{cid}?origins={origin}"));
            timed(|| pin().and_then(|_| sides[side].until_pinned(&cid)).unwrap()).1
        });
    }
    let [node, kubo, beside] =
        [sides[0].peer.pid(), kubo.pid(), sides[1].peer.pid()].map(|pid| memory(pid.unwrap(), "VmHWM:"));
    let share = node as f64 / (kubo + beside) as f64;
    println!("peak memory: {share:.2} of that of Kubo and its peer ({node} MiB; {kubo} and {beside} MiB)");
}

/// Passes on what comes to `front`, with 50 ms of delay in each direction.
fn delay(front: TcpListener, port: u16) {
    let pass = |mut from: TcpStream, mut to: TcpStream| {
        let (sent, arriving) = mpsc::channel::<(Instant, Vec<u8>)>();
        thread::spawn(move || {
            let mut bytes = vec![0; 1 << 16];
            while let Ok(count @ 1..) = from.read(&mut bytes) {
                _ = sent.send((Instant::now() + Duration::from_millis(50), bytes[..count].to_vec()));
            }
        });
        thread::spawn(move || {
            for (due, bytes) in arriving {
                thread::sleep(due.saturating_duration_since(Instant::now()));
                _ = to.set_nodelay(true).and_then(|()| to.write_all(&bytes));
            }
            to.shutdown(Shutdown::Both)
        });
    };
    for near in front.incoming().flatten() {
        let Ok(far) = TcpStream::connect((front.local_addr().unwrap().ip(), port)) else { continue };
        pass(near.try_clone().unwrap(), far.try_clone().unwrap());
        pass(far, near);
    }
}

fn finding_a_provider_among_dead_servers_beside_kubo() {
    let Some(mut network) = ClosedNetwork::enter(TCP, 0) else { return };
    let far_away = |network: &ClosedNetwork, mode, number| {
        // To Kubo, all of the closed network's IPv6 is one provider, of which it admits three servers. These stay on loopback too.
        let ip = format!("11.{number}.0.1");
        run(&format!("ip addr add {ip}/32 dev lo"));
        let front = TcpListener::bind((&*ip, 4002)).unwrap();
        thread::spawn(|| delay(front, 4001));
        network.kubo_with(mode, |config| {
            config["Addresses"]["Swarm"] = json!([format!("/ip4/{ip}/tcp/4001")]);
            config["Addresses"]["Announce"] = json!([format!("/ip4/{ip}/tcp/4002")]);
        })
    };
    for number in 0..40 {
        let server = far_away(&network, "server", number);
        network.bootstrap.extend((number < 3).then(|| address_of(&server)));
        network.servers.push(server);
    }
    // Each search is for a provider that the searcher has not met.
    let holders = [50, 51, 52, 53, 54, 55].map(|number| far_away(&network, "client", number));
    let files =
        holders.each_ref().map(|holder| holder.add_random(1000).inspect(|cid| provide(holder, cid)).unwrap());
    let peer = network.peer(None, &[]);
    let kubo = network.stranger();
    until("the peer has joined", || gauge(&peer, "dht_servers") >= 10);
    until("Kubo has joined", || kubo.ipfs(&["swarm", "peers"]).unwrap().lines().count() >= 10);
    // These take connections, and answer nothing.
    network.servers.iter().skip(1).step_by(2).for_each(|server| server.pause().unwrap());
    let mut files = files.iter();
    compare("pinning from an unknown provider, with half of 40 servers dead and 100 ms of delay", |side| {
        let cid = files.next().unwrap();
        timed(|| match side {
            0 => peer.rest("POST", &format!("/pins/{cid}")).and_then(|_| peer.until_pinned(cid)).unwrap(),
            _ => drop(kubo.ipfs(&["pin", "add", cid]).unwrap()),
        })
        .1
    });
}

/// Adds a file of 10,000 blocks and 200 small ones, and prints how their announcement goes on.
fn watch_announcements(label: &str, dht: &MockDht, add: &dyn Fn(&[&str])) {
    // Time to fill the routing table, and for Kubo to estimate the size of the network.
    thread::sleep(Duration::from_secs(60));
    let folder = tempfile::tempdir().unwrap();
    let mut roots = Vec::new();
    let mut leaves = Vec::new();
    let mut write = |name: String, blocks: usize| {
        let path = folder.path().join(name);
        let seed = (roots.len() + leaves.len()) as u64;
        let content =
            Vec::from_iter((seed..).take(blocks).flat_map(|number| number.to_be_bytes().repeat(32)));
        let keys = content.chunks(256).map(|block| [&[0x12, 32], &Sha256::digest(block)[..]].concat());
        if blocks == 1 {
            roots.extend(keys)
        } else {
            leaves.extend(keys)
        }
        std::fs::write(&path, content).map(|()| path.display().to_string()).unwrap()
    };
    let files = Vec::from_iter(
        (0..=200).map(|number| write(number.to_string(), if number == 0 { 10_000 } else { 1 })),
    );
    let began = Instant::now();
    add(&Vec::from_iter(
        ["add", "-Q", "--raw-leaves", "--chunker=size-256"]
            .into_iter()
            .chain(files.iter().map(String::as_str)),
    ));
    for seconds in (30..=300).step_by(30) {
        thread::sleep(Duration::from_secs(seconds).saturating_sub(began.elapsed()));
        let [pins, blocks] = [&roots, &leaves].map(|keys| dht.announced(keys.iter()));
        println!("{label}, {seconds} s: {pins} of 200 pins, {blocks} of 10000 blocks");
        if pins + blocks == 10_200 {
            break;
        }
    }
}

fn announcing_among_silent_servers_beside_kubo() {
    let Some(mut network) = ClosedNetwork::enter(TCP, 0) else { return };
    run("ip addr add 11.0.0.1/32 dev lo");
    let listen = "/ip4/11.0.0.1/tcp/4001";
    for (silent, side) in [(15, "ours"), (40, "ours"), (15, "Kubo"), (40, "Kubo")] {
        let dht = MockDht::start(4000, silent).unwrap();
        let label = format!("{side}, {silent} % silent");
        network.bootstrap = dht.bootstrap();
        if side == "ours" {
            let peer = network.peer(None, &[("CLUSTER_EMBEDDED_PUBLICLISTENMULTIADDRESS", listen)]);
            watch_announcements(&label, &dht, &|arguments| _ = peer.ctl(arguments).unwrap());
        } else {
            let kubo = network.kubo_with("client", |config| {
                config["Addresses"]["Swarm"] = json!([listen]);
                // Its default provider, which sweeps.
                (config["Routing"], config["Provide"]) = (json!({"Type": "dhtclient"}), json!({}));
            });
            watch_announcements(&label, &dht, &|arguments| _ = kubo.ipfs(arguments).unwrap());
        }
    }
}

pub(crate) const MEASUREMENTS: &[Measurement] = &[
    ("transfer", "Serving a Kubo, fetching from it, and memory", serving_fetching_and_memory_beside_kubo),
    (
        "announce",
        "Announcing to 4,000 servers, of which 15 or 40 % are silent",
        announcing_among_silent_servers_beside_kubo,
    ),
    (
        "lookup",
        "Finding a provider while half of the DHT is dead",
        finding_a_provider_among_dead_servers_beside_kubo,
    ),
];
