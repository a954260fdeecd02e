//! Tests the gateway under load.

use cluster_testkit::{
    content::random_bytes,
    http::Connection,
    peer::{Holder, TestPeer},
};
use std::{
    fs,
    io::Write,
    net::TcpStream,
    sync::atomic::{AtomicBool, Ordering},
};

#[test]
fn slow_readers_and_a_flood_of_requests_stop_neither_adding_nor_replication() {
    let first =
        TestPeer::start(Holder::Node, &[("CLUSTER_GATEWAY_MAXCONNECTIONSPERADDRESS", "256")]).unwrap();
    let second = first.add_peer(Holder::Node, &[]).unwrap();
    // So large that no socket takes all of it, though it is only two blocks.
    fs::write(first.path("zeros"), vec![0; 32 << 20]).unwrap();
    let zeros = first.add(&first.path("zeros"), &[]).unwrap();
    let stop = AtomicBool::new(false);
    let flood = |path: String| {
        let mut connection = Connection::open(first.ipfs.gateway).unwrap();
        while !stop.load(Ordering::Relaxed) {
            connection.request("GET", &path).unwrap();
        }
    };
    let never_reading = |_| {
        let mut stream = TcpStream::connect(("127.0.0.1", first.ipfs.gateway)).unwrap();
        rustix::net::sockopt::set_socket_recv_buffer_size(&stream, 4096).unwrap();
        write!(stream, "GET /ipfs/{zeros} HTTP/1.1\r\nHost: x\r\n\r\n").unwrap();
        stream
    };
    let mut readers: Vec<_> = (0..200).map(never_reading).collect();
    let work = || {
        for (seed, (from, to)) in (0..).zip([(&first, &second), (&second, &first)]) {
            fs::write(from.path("new"), random_bytes(seed, 2 << 20))?;
            to.until_pinned(&from.add(&from.path("new"), &[])?)?;
        }
        anyhow::Ok(())
    };
    std::thread::scope(|scope| {
        // One CID that the peer has, and one for which it asks the other peer.
        let paths = [
            format!("/ipfs/{zeros}?format=raw"),
            "/ipfs/QmYzfKSE55XCjD1MW128RfciAf2DViABhEiXfgVFMabSjN".to_owned(),
        ];
        paths.into_iter().cycle().take(8).for_each(|path| drop(scope.spawn(|| flood(path))));
        let worked = work();
        stop.store(true, Ordering::Relaxed);
        worked.unwrap();
    });

    let status = || Ok(first.get(&format!("/ipfs/{zeros}?format=raw"), &[])?.status);
    first
        .until("the gateway says that it is busy", || {
            readers.extend((0..20).map(never_reading));
            Ok(status()? == 429)
        })
        .unwrap();
    work().unwrap();
    drop(readers);
    first.until("the gateway answers again", || status().map(|status: u16| status == 200)).unwrap();
}
