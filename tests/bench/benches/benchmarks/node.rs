//! The embedded node beside Kubo: adding, reading, pinning and memory.

use cluster_bench::{
    launch::Measurement,
    timing::{GIB, compare, patient, remove, timed},
};
use cluster_e2e::{metrics::memory, nginx::Nginx};
use cluster_testkit::{
    files::fill,
    peer::{Holder, TestPeer},
    ports::{free_ports, loopback},
};
use sha2::{Digest, Sha256};
use std::{
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    process::Command,
    thread,
    time::Duration,
};

fn start(holder: Holder) -> TestPeer {
    patient(TestPeer::start(holder, &[]).unwrap())
}

fn adding_and_memory_beside_kubo() {
    let peers = [start(Holder::Node), start(Holder::Kubo)];
    let ipfs = peers[1].ipfs.kubo.as_ref().unwrap();
    let path = peers[0].path("content");
    // Both commands return when the content is pinned.
    let add = |side: usize| match side {
        0 => peers[0].add(&path, &[]).and_then(|cid| peers[0].until_pinned(&cid).map(|()| cid)).unwrap(),
        _ => ipfs.ipfs(&["add", "-rQ", path.to_str().unwrap()]).unwrap(),
    };
    for (what, files, size) in
        [("adding a file of 1 GiB", 1, GIB), ("adding 5,000 files of 8 KiB", 5_000, 8 << 10)]
    {
        compare(what, |side| {
            fill(&path, files, size).unwrap();
            let (_, taken) = timed(|| add(side));
            remove(&path);
            taken
        });
    }

    let report = |when: &str, peers: &[TestPeer; 2]| {
        thread::sleep(Duration::from_secs(60));
        let pids = [peers[0].peer.pid(), peers[1].ipfs.kubo.as_ref().unwrap().pid(), peers[1].peer.pid()];
        let [node, kubo, beside] =
            pids.map(|pid| ["VmRSS:", "RssAnon:"].map(|figure| memory(pid.unwrap(), figure)));
        println!(
            "MiB in all and without program text, a minute after {when}: peer with node {node:?}, Kubo {kubo:?}, its peer {beside:?}"
        );
    };
    report("this work", &peers);
    let mut peers = peers;
    peers[1].ipfs.kubo.as_mut().unwrap().restart().unwrap();
    for peer in &mut peers {
        peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
    }
    report("a restart", &peers);
}

fn reading_beside_kubo() {
    let folder = tempfile::tempdir().unwrap();
    let [https, by_nginx] = free_ports().unwrap();
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let [cert, key, path, copy] =
        ["cert", "key", "content", "copy"].map(|name| folder.path().join(name).display().to_string());
    fs::write(&cert, own.cert.pem()).and_then(|()| fs::write(&key, own.signing_key.serialize_pem())).unwrap();
    let variables = [
        ("CLUSTER_HTTPS_DOMAINS", "127.0.0.1"),
        ("CLUSTER_HTTPS_LISTENMULTIADDRESS", &loopback(https)),
        ("CLUSTER_HTTPS_REDIRECTLISTENMULTIADDRESS", ""),
        ("CLUSTER_HTTPS_SSLCERTFILE", &cert),
        ("CLUSTER_HTTPS_SSLKEYFILE", &key),
    ];
    let node = patient(TestPeer::start(Holder::Node, &variables).unwrap());
    let beside = start(Holder::Kubo);
    let kubo = beside.ipfs.kubo.as_ref().unwrap();
    let _nginx = Nginx::start(&beside, |_, [_, probed], _| {
        format!(
            "upstream kubo {{ server 127.0.0.1:{}; keepalive 16; }} server {{ listen 127.0.0.1:{probed}; \
             listen 127.0.0.1:{by_nginx} ssl http2; ssl_protocols TLSv1.3; ssl_certificate {cert}; ssl_certificate_key {key}; \
             location / {{ proxy_pass http://kubo; proxy_http_version 1.1; proxy_set_header Connection ''; \
             proxy_max_temp_file_size 0; proxy_buffer_size 256k; proxy_buffers 8 256k; }} }}",
            beside.ipfs.gateway
        )
    });
    let add = |files, size| {
        fill(path.as_ref(), files, size).unwrap();
        let cid = node.add(path.as_ref(), &[]).unwrap();
        node.until_pinned(&cid).unwrap();
        assert_eq!(kubo.ipfs(&["add", "-rQ", &path]).unwrap(), cid);
        remove(path.as_ref());
        cid
    };
    let large = add(1, 256 << 20);
    let small = add(2_000, 8 << 10);
    let medium = add(256, 1 << 20);
    for (what, cid) in [("a file of 256 MiB", &large), ("2,000 files of 8 KiB", &small)] {
        compare(&format!("getting {what}"), |side| {
            let arguments = ["get", "-o", &copy, cid];
            let (_, taken) =
                timed(|| if side == 0 { node.ctl(&arguments) } else { kubo.ipfs(&arguments) }.unwrap());
            remove(copy.as_ref());
            taken
        });
    }
    let plain = ("http", [node.ipfs.gateway, beside.ipfs.gateway]);
    let secure = ("https", [https, by_nginx]);
    // Behind nginx, about one request in a hundred waits for 5 s. So many small files would flatter the node.
    for ((scheme, ports), what, path, clients) in [
        (plain, "a file of 256 MiB", format!("{large}?[1-4]"), 1),
        (plain, "files of 1 MiB", format!("{medium}/[0-255]?[1-4]"), 1),
        (plain, "files of 1 MiB, 8 at a time", format!("{medium}/[0-127]"), 8),
        (secure, "a file of 256 MiB", format!("{large}?[1-4]"), 1),
        (secure, "a file of 256 MiB, 4 at a time", large.clone(), 4),
    ] {
        let read = |side: usize| {
            let url = format!("{scheme}://127.0.0.1:{}/ipfs/{path}", ports[side]);
            let mut curl = Command::new("curl");
            curl.args(["-sSf", "--fail-early", "--noproxy", "*", "--cacert", &cert, "-o", "/dev/null", &url]);
            assert!(curl.status().unwrap().success());
        };
        compare(&format!("reading {what} by {scheme}"), |side| {
            timed(|| thread::scope(|scope| (0..clients).for_each(|_| drop(scope.spawn(|| read(side)))))).1
        });
    }
}

fn pinning_between_two_peers_beside_kubo() {
    let pairs = [Holder::Node, Holder::Kubo].map(|holder| {
        let first = start(holder);
        (patient(first.add_peer(holder, &[]).unwrap()), first)
    });
    let [one, other] = [&pairs[1].0, &pairs[1].1].map(|peer| peer.ipfs.kubo.as_ref().unwrap());
    one.connect(other).unwrap();
    compare("pinning 1 GiB that another peer has", |side| {
        let (to, from) = &pairs[side];
        fill(&from.path("content"), 1, GIB).unwrap();
        let cid = from.add(&from.path("content"), &["--rmin=1", "--rmax=1"]).unwrap();
        from.until_pinned(&cid).unwrap();
        remove(&from.path("content"));
        timed(|| {
            from.ctl(&["pin", "add", "--no-status", "--replication", "2", &cid]).unwrap();
            to.until_pinned(&cid).unwrap();
        })
        .1
    });
}

/// Returns the length and the hash of all blocks of `cid` on one peer, as a CAR file.
fn digest(peer: &TestPeer, cid: &str) -> (u64, Vec<u8>) {
    let mut stream = TcpStream::connect(("127.0.0.1", peer.ipfs.gateway)).unwrap();
    write!(
        stream,
        "GET /ipfs/{cid}?format=car HTTP/1.0\r\nHost: 127.0.0.1\r\nCache-Control: only-if-cached\r\n\r\n"
    )
    .unwrap();
    let mut stream = BufReader::with_capacity(1 << 20, stream);
    let mut hash = Sha256::new();
    stream.by_ref().lines().find(|line| line.as_ref().unwrap().is_empty());
    let mut length = 0;
    while let part @ [_, ..] = stream.fill_buf().unwrap() {
        hash.update(part);
        let read = part.len();
        stream.consume(read);
        length += read as u64;
    }
    (length, hash.finalize().to_vec())
}

fn kubo_and_the_node_give_each_other_ten_gibibytes_and_many_files() {
    for (from, to) in [(Holder::Node, Holder::Kubo), (Holder::Kubo, Holder::Node)] {
        let giver = start(from);
        let taker = patient(giver.add_peer(to, &[]).unwrap());
        for (what, files, size) in [("100,000 files of 1 KiB", 100_000, 1 << 10), ("10 GiB", 1, 10 * GIB)] {
            let path = giver.path("content");
            fill(&path, files, size).unwrap();
            let cid = giver.add(&path, &["--no-pin"]).unwrap();
            remove(&path);
            let ((), taken) = timed(|| {
                giver.ctl(&["pin", "add", "--no-status", &cid]).unwrap();
                taker.until_pinned(&cid).unwrap();
            });
            let [given, got] = thread::scope(|scope| {
                [&giver, &taker]
                    .map(|peer| scope.spawn(|| digest(peer, &cid)))
                    .map(|thread| thread.join().unwrap())
            });
            assert!(given == got && got.0 > files as u64 * size, "{given:?} {got:?}");
            let peaks = [&giver, &taker].map(|peer| memory(peer.peer.pid().unwrap(), "VmHWM:"));
            println!(
                "{what} from {from:?} to {to:?}: {taken:.1?}, all blocks equal; peak MiB of the peers {peaks:?}"
            );
        }
    }
}

pub(crate) const MEASUREMENTS: &[Measurement] = &[
    ("adding", "Adding, and the memory afterwards", adding_and_memory_beside_kubo),
    ("reading", "`get` and the gateway; needs nginx and curl", reading_beside_kubo),
    ("pinning", "Pinning 1 GiB that another peer has", pinning_between_two_peers_beside_kubo),
    (
        "exchange",
        "10 GiB and 100,000 files to and from Kubo; needs 30 GB of disk",
        kubo_and_the_node_give_each_other_ten_gibibytes_and_many_files,
    ),
];
