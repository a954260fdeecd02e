//! Counts the bytes that publishing a changed site sends.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use crate::operator::{REST, json, script};
use cluster_testkit::{
    content::random_bytes,
    peer::{Holder::Node, TestPeer, port_in},
};
use std::{
    fs, io,
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    thread,
    time::Instant,
};

/// Counts what passes through it.
struct Counted(TcpStream, Arc<AtomicU64>);

impl io::Read for Counted {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).inspect(|read| _ = self.1.fetch_add(*read as u64, Relaxed))
    }
}

/// Returns a port that leads to the REST API, and the count of its bytes in both directions.
fn counted_api(peer: &TestPeer) -> (u16, Arc<AtomicU64>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let api = port_in(&peer.peer, REST).unwrap();
    let bytes = Arc::new(AtomicU64::new(0));
    let result = (listener.local_addr().unwrap().port(), Arc::clone(&bytes));
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let server = TcpStream::connect(("127.0.0.1", api)).unwrap();
            for (from, mut to) in
                [(client.try_clone().unwrap(), server.try_clone().unwrap()), (server, client)]
            {
                let mut from = Counted(from, bytes.clone());
                thread::spawn(move || io::copy(&mut from, &mut to).and(to.shutdown(Shutdown::Write)));
            }
        }
    });
    result
}

/// Publishes a site of so many files twice, and asserts that the second time sends little more than the changed file.
pub fn change_one_file(files: u64) {
    const SIZE: usize = (1 << 30) / 10_000 + 1;
    let first = TestPeer::start(Node, &[]).unwrap();
    let others = [(); 2].map(|()| first.add_peer(Node, &[]).unwrap());
    for file in 0..files {
        fs::create_dir_all(first.path(&format!("site/{}", file / 100))).unwrap();
        fs::write(first.path(&format!("site/{}/{file}", file / 100)), random_bytes(file, SIZE)).unwrap();
    }
    let (port, of_client) = counted_api(&first);
    let among_peers = || {
        let received = |peer| {
            json(peer, "/health/bandwidth")
                .as_object()
                .unwrap()
                .values()
                .map(|one| one["total_in"].as_u64().unwrap())
                .sum::<u64>()
        };
        others.iter().chain([&first]).map(received).sum::<u64>()
    };
    let publish = |what| {
        let began = Instant::now();
        let before = among_peers();
        let address = script(
            &first,
            &format!("REST=/ip4/127.0.0.1/tcp/{port}; ctl publish site site --rmin 2 --rmax 2"),
        )
        .ok();
        let shares = [of_client.swap(0, Relaxed), among_peers() - before]
            .map(|bytes| 100.0 * bytes as f64 / (files as f64 * SIZE as f64));
        println!(
            "{what}: {:.1?}; of the site's bytes, {:.3} % to and from the client, {:.3} % among the peers",
            began.elapsed(),
            shares[0],
            shares[1]
        );
        (address, shares[0] + shares[1])
    };
    assert!(publish("the first version").1 > 200.0);
    fs::write(first.path("site/0/7"), random_bytes(files, SIZE)).unwrap();
    let (address, share) = publish("one file changed");
    assert!(share < (2000.0 / files as f64).max(1.0), "{share} %");
    assert!(others[1].get(&format!("{address}/0/7"), &[]).unwrap().body == random_bytes(files, SIZE));
}
