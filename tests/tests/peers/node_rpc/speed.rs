//! The node's proxy beside Kubo, with one client that makes one call after the other (benchmarks.md).

use super::files::{Pair, send};
use cluster_testkit::kubo::write_random;
use cluster_tests::http::Connection;
use serde_json::Value;
use std::{
    io::{self, BufReader, Write},
    net::TcpStream,
    time::Instant,
};

const BAR: f64 = 1.5;

/// Returns the seconds of each kind of work, and the CIDs that it has made.
fn measure(port: u16, (file, size): (&str, u64), calls: u64) -> ([f64; 4], Vec<Value>) {
    let mut last = Instant::now();
    let mut lap = || std::mem::replace(&mut last, Instant::now()).elapsed().as_secs_f64();
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    write!(stream, "POST /api/v0/cat?arg={file} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n")
        .unwrap();
    assert!(io::copy(&mut BufReader::with_capacity(1 << 20, stream), &mut io::sink()).unwrap() > size);
    let cat = lap();

    let mut connection = Connection::open(port).unwrap();
    let mut call = |call: &str, file: Option<String>| {
        let answer = send(&mut connection, call, file.as_ref().map(String::as_bytes));
        assert_eq!(answer.status, 200, "{call}: {}", String::from_utf8_lossy(&answer.body));
        if answer
            .headers
            .iter()
            .any(|(name, value)| name.eq_ignore_ascii_case("connection") && value == "close")
        {
            connection = Connection::open(port).unwrap();
        }
        serde_json::from_slice::<Value>(&answer.body).unwrap_or_default()
    };
    let mut made =
        Vec::from_iter((0..calls).map(|number| call("dag/put", Some(format!(r#"{{"number":{number}}}"#)))));
    let put = lap();
    for (number, put) in made.iter().enumerate() {
        assert_eq!(
            call(&format!("dag/get?arg={}", put["Cid"]["/"].as_str().unwrap()), None)["number"],
            number
        );
    }
    let get = lap();
    for number in 0..calls {
        call(
            &format!("files/write?arg=/folder/file-{number}&create=true&parents=true"),
            Some(format!("{number:1000}")),
        );
    }
    made.push(call("files/flush", None));
    ([cat, put, get, lap()], made)
}

#[test]
#[ignore = "takes minutes: cargo rpc-speed"]
fn the_node_is_faster_than_kubo() {
    let (size, calls) = (1 << 30, 10_000);
    let Pair { ports, kubo, peer } = &Pair::start();
    let path = peer.path("large");
    write_random(&path, size).unwrap();
    let files = [kubo.add(&path).unwrap(), peer.add(&path, &[]).unwrap()];
    std::fs::remove_file(path).unwrap();
    peer.until_pinned(&files[1]).unwrap();
    let [(of_kubo, by_kubo), (of_node, by_node)] =
        [0, 1].map(|which| measure(ports[which], (&files[which], size), calls));
    println!("{} MiB, {calls} calls\n| work | Kubo | node | ratio |\n|---|---|---|---|", size >> 20);
    for (work, (kubo, node)) in
        ["cat", "dag put", "dag get", "files write"].iter().zip(of_kubo.iter().zip(of_node))
    {
        println!("| `{work}` | {kubo:.2} s | {node:.2} s | {:.1} |", kubo / node);
    }
    assert!(by_kubo == by_node, "the CIDs differ");
    assert!(of_kubo.iter().zip(of_node).all(|(kubo, node)| kubo / node >= BAR));
}
