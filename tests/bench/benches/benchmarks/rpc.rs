//! The embedded node's RPC API beside Kubo's, one call after the other.

use cluster_bench::launch::Measurement;
use cluster_e2e::kubo_rpc::{Pair, send};
use cluster_testkit::{http::Connection, kubo::write_random};
use serde_json::Value;
use std::{
    io::{self, BufReader, Write},
    net::TcpStream,
    time::Instant,
};

const BAR: f64 = 1.5;
const SIZE: u64 = 1 << 30;
const CALLS: usize = 10_000;

/// The two take turns, because a machine's speed changes within seconds.
const CALLS_PER_TURN: usize = 500;

struct Client {
    port: u16,
    connection: Option<Connection>,
    /// The CID of the large file.
    file: String,
    /// The answers of `dag put`.
    puts: Vec<Value>,
}

impl Client {
    fn call(&mut self, call: &str, file: Option<String>) -> Value {
        let connection = self.connection.get_or_insert_with(|| Connection::open(self.port).unwrap());
        let answer = send(connection, call, file.as_ref().map(String::as_bytes));
        assert_eq!(answer.status, 200, "{call}: {}", String::from_utf8_lossy(&answer.body));
        if answer
            .headers
            .iter()
            .any(|(name, value)| name.eq_ignore_ascii_case("connection") && value == "close")
        {
            self.connection = None;
        }
        serde_json::from_slice(&answer.body).unwrap_or_default()
    }
}

/// Has Kubo and the node do `work` so many `times`. Prints a row, and returns how many times as fast the node is.
fn compare(clients: &mut [Client; 2], name: &str, times: usize, work: impl Fn(&mut Client, usize)) -> f64 {
    let mut seconds = [0.0; 2];
    for first in (0..times).step_by(CALLS_PER_TURN) {
        for (client, seconds) in clients.iter_mut().zip(&mut seconds) {
            // Neither is to wait for what the other has left unwritten.
            rustix::fs::sync();
            let began = Instant::now();
            (first..times).take(CALLS_PER_TURN).for_each(|number| work(client, number));
            *seconds += began.elapsed().as_secs_f64();
            client.connection = None;
        }
    }
    let [kubo, node] = seconds;
    println!("| `{name}` | {kubo:.2} s | {node:.2} s | {:.2} |", kubo / node);
    kubo / node
}

fn the_node_is_faster_than_kubo() {
    let Pair { ports, kubo, peer } = &Pair::start();
    let path = peer.path("large");
    write_random(&path, SIZE).unwrap();
    let sides = [(ports[0], kubo.add(&path).unwrap()), (ports[1], peer.add(&path, &[]).unwrap())];
    let clients = &mut sides.map(|(port, file)| Client { port, connection: None, file, puts: Vec::new() });
    std::fs::remove_file(path).unwrap();
    peer.until_pinned(&clients[1].file).unwrap();
    println!("{} MiB, {CALLS} calls\n| work | Kubo | node | ratio |\n|---|---|---|---|", SIZE >> 20);
    let ratios = [
        compare(clients, "cat", 1, |Client { port, file, .. }, _| {
            let mut stream = TcpStream::connect(("127.0.0.1", *port)).unwrap();
            write!(
                stream,
                "POST /api/v0/cat?arg={file} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n"
            )
            .unwrap();
            assert!(
                io::copy(&mut BufReader::with_capacity(1 << 20, stream), &mut io::sink()).unwrap() > SIZE
            );
        }),
        compare(clients, "dag put", CALLS, |client, number| {
            let put = client.call("dag/put", Some(format!(r#"{{"number":{number}}}"#)));
            client.puts.push(put);
        }),
        compare(clients, "dag get", CALLS, |client, number| {
            let call = format!("dag/get?arg={}", client.puts[number]["Cid"]["/"].as_str().unwrap());
            assert_eq!(client.call(&call, None)["number"], number);
        }),
        compare(clients, "files write", CALLS, |client, number| {
            let call = format!("files/write?arg=/folder/file-{number}&create=true&parents=true");
            client.call(&call, Some(format!("{number:1000}")));
        }),
    ];
    let [by_kubo, by_node] =
        clients.each_mut().map(|client| (client.call("files/flush", None), &client.puts));
    assert!(by_kubo == by_node, "the CIDs differ");
    assert!(ratios.iter().all(|ratio| *ratio >= BAR));
}

pub(crate) const MEASUREMENTS: &[Measurement] =
    &[("calls", "`cat`, `dag put`, `dag get` and `files write`", the_node_is_faster_than_kubo)];
