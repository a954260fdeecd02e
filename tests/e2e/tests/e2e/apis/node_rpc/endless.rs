//! Measures what a DAG that expands without end costs a peer (reference/ipfs-proxy.md#limits).

use cluster_e2e::{
    kubo_rpc::{proxy_port, send},
    metrics::memory,
};
use cluster_testkit::{
    http::Connection,
    peer::{Holder, TestPeer},
};
use std::{
    collections::BTreeMap,
    io::{Read, Write},
    net::TcpStream,
    thread,
    time::Duration,
};

/// Stores 60 folders, each with the one before 100 times, and then so many empty `files`.
fn folders(peer: &TestPeer, files: usize) -> String {
    let link = |cid: &str| {
        let cid = Vec::from_iter(
            (1..cid.len()).step_by(2).map(|at| u8::from_str_radix(&cid[at..at + 2], 16).unwrap()),
        );
        let length = cid.len() as u8;
        [&[0x12, length + 5, 0x0a, length][..], &cid, b"\x12\x01a"].concat()
    };
    let empty = "f01550000";
    let mut connection = Connection::open(proxy_port(peer)).unwrap();
    (0..60).fold(empty.to_owned(), |below, _| {
        let block =
            [link(&below).repeat(100), link(empty).repeat(files), b"\x0a\x02\x08\x01".to_vec()].concat();
        let put = send(&mut connection, "block/put?cid-codec=dag-pb&cid-base=base16", Some(&block));
        String::from_utf8(put.body).unwrap().split('"').nth(3).unwrap().to_owned()
    })
}

/// Reads up to so many `bytes` of the answer. Returns them, and the peer's highest `RssAnon` meanwhile, in MiB.
fn stream(peer: &TestPeer, call: &str, bytes: usize) -> (Vec<u8>, u64) {
    let mut socket = TcpStream::connect(("127.0.0.1", proxy_port(peer))).unwrap();
    socket.set_read_timeout(Some(peer.limit)).unwrap();
    write!(socket, "POST /api/v0/{call} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n").unwrap();
    let reading = thread::spawn(move || {
        let mut answer = Vec::new();
        socket.take(bytes as u64).read_to_end(&mut answer).map(|_| answer)
    });
    let mut most = used(peer);
    while !reading.is_finished() {
        thread::sleep(Duration::from_millis(5));
        most = most.max(used(peer));
    }
    (reading.join().unwrap().unwrap(), most)
}

fn used(peer: &TestPeer) -> u64 {
    memory(peer.peer.pid().unwrap(), "RssAnon:")
}

const REFUSAL: Option<&str> = Some("links wait to be followed");

/// The files in each folder, the call, the bytes to read, the text that ends the answer before, and the MiB allowed.
type Case = (usize, &'static str, usize, Option<&'static str>, u64);

#[test]
fn an_endless_dag_costs_bounded_memory() {
    measure(&[
        (0, "get?", 4 << 20, None, 32),
        (0, "refs?r", 1 << 20, None, 32),
        (0, "dag/stat?", 1 << 20, Some("\"UniqueBlocks\":61"), 32),
        (40_000, "get?", 1 << 20, Some("too many links"), 128),
        (40_000, "refs?r", 1 << 20, REFUSAL, 384),
    ]);
}

#[test]
#[ignore = "soak"]
fn a_long_download_and_the_statistics_of_a_wide_dag_cost_bounded_memory() {
    measure(&[(0, "get?", 48 << 20, None, 32), (40_000, "dag/stat?", 1 << 20, REFUSAL, 384)]);
}

fn measure(cases: &[Case]) {
    let mut peer = TestPeer::start(Holder::Node, &[]).unwrap();
    let roots = BTreeMap::from([0, 40_000].map(|files| (files, folders(&peer, files))));
    for &(files, call, bytes, end, bound) in cases {
        let root = &roots[&files];
        // Otherwise a call could hide in the memory that the one before has freed.
        peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
        let before = used(&peer);
        let (answer, most) = stream(&peer, &format!("{call}&arg={root}"), bytes);
        println!(
            "{call} with {files} files in a folder: from {before} to {most} MiB, {} bytes",
            answer.len()
        );
        let text = || String::from_utf8_lossy(&answer);
        assert!(end.map_or(answer.len() == bytes, |end| text().contains(end)), "{:.2000}", text());
        assert!(most < before + bound);
    }
}
