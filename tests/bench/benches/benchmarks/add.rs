//! Adding through a peer with Kubo, beside Kubo's own commands.

use cluster_bench::{
    launch::Measurement,
    timing::{GIB, remove, take_turns, timed},
};
use cluster_e2e::metrics::memory;
use cluster_testkit::{
    cluster::Cluster,
    files::fill,
    kubo::{Kubo, KuboBinary},
    peer::{TestPeer, port_in},
};
use std::{
    fs,
    io::Write,
    net::TcpStream,
    sync::mpsc::{Receiver, RecvTimeoutError, channel},
    thread,
    time::{Duration, Instant},
};

const ROUNDS: usize = 5;

/// The minimum acceptable speed, as a fraction of the baseline's speed.
const REQUIRED: f64 = 0.9;

/// The number of slow clients. Each sends `PIECE` bytes every 100 ms.
const CLIENTS: usize = 500;
const PIECE: usize = 1024;

/// Prints both durations, and asserts that our speed is at least [`REQUIRED`] times that of the baseline, `others`.
fn compare(what: &str, ours: Duration, others: Duration) {
    let ratio = others.as_secs_f64() / ours.as_secs_f64();
    println!("{what}: {ratio:.2} ({ours:.1?}, {others:.1?})");
    assert!(ratio >= REQUIRED, "{what}: {ratio:.2}");
}

fn peak_memory(pid: u32) -> u64 {
    memory(pid, "VmHWM:")
}

fn adding_is_as_fast_as_with_ipfs_add() {
    let one = TestPeer::with_kubo(&[]).unwrap();
    let pid = one.peer.pid().unwrap();
    let before = peak_memory(pid);
    for (what, files, size) in [("a file of 1 GiB", 1, GIB), ("20,000 files of 8 KiB", 20_000, 8 << 10)] {
        let path = one.path("content");
        let [others, ours] = take_turns(ROUNDS, |side| {
            fill(&path, files, size).unwrap();
            let arguments = ["add", "-r", "-Q", path.to_str().unwrap()];
            let (_, taken) =
                timed(|| if side == 0 { one.ipfs.ipfs(&arguments) } else { one.ctl(&arguments) }.unwrap());
            remove(&path);
            taken
        });
        println!("memory grew by {} MiB", peak_memory(pid) - before);
        compare(&format!("{what}, beside ipfs add"), ours, others);
    }
    assert!(peak_memory(pid) - before <= 100, "{} MiB", peak_memory(pid) - before);
}

#[tokio::main(flavor = "multi_thread", worker_threads = 2)]
async fn adding_to_two_peers_is_as_fast_as_importing_a_ready_car() {
    let cluster = Cluster::with_kubos(2, &[]).await.unwrap();
    let scratch = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    let mut ours = Duration::ZERO;
    let mut others = Duration::ZERO;
    let path = cluster.members[0].path("content");
    let car = cluster.members[0].path("content.car");
    for _ in 0..ROUNDS {
        fill(&path, 1, GIB / 2).unwrap();
        let root = scratch.add(&path).unwrap();
        scratch.export_car(&root, &car).unwrap();
        let import = |kubo: &Kubo| kubo.ipfs(&["dag", "import", car.to_str().unwrap()]).unwrap();
        others += timed(|| {
            thread::scope(|scope| {
                for member in &cluster.members {
                    scope.spawn(|| import(&member.ipfs));
                }
            });
        })
        .1;
        fill(&path, 1, GIB / 2).unwrap();
        let (root, taken) = timed(|| cluster.members[0].ctl(&["add", "-Q", path.to_str().unwrap()]).unwrap());
        ours += taken;
        for member in &cluster.members {
            assert!(member.ipfs.read_offline(root.trim()).unwrap() == fs::read(&path).unwrap());
        }
    }
    compare("512 MiB to two peers, beside ipfs dag import into both", ours, others);
}

/// Uploads [`CLIENTS`] files that never end, until the sender of `stop` is dropped. One thread plays all clients, a
/// tenth of them every 10 ms, because it shares the processor with what is measured.
fn upload_slowly(port: u16, stop: &Receiver<()>) {
    let head = "POST /add HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\
                Content-Type: multipart/form-data; boundary=b\r\n\r\n";
    let part = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\
                Content-Type: application/octet-stream\r\n\r\n";
    let connect = |_| {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream.write_all(format!("{head}{:x}\r\n{part}\r\n", part.len()).as_bytes()).unwrap();
        stream
    };
    let streams: Vec<TcpStream> = (0..CLIENTS).map(connect).collect();
    let piece = [format!("{PIECE:x}\r\n").as_bytes(), &[b'x'; PIECE], b"\r\n"].concat();
    let mut next = Instant::now();
    for group in streams.chunks(CLIENTS / 10).cycle() {
        for mut stream in group {
            stream.write_all(&piece).expect("a slow client was cut off");
        }
        next += Duration::from_millis(10);
        if stop.recv_timeout(next.saturating_duration_since(Instant::now())) != Err(RecvTimeoutError::Timeout)
        {
            return;
        }
    }
}

fn slow_clients_do_not_slow_others_down() {
    let one = TestPeer::with_kubo(&[]).unwrap();
    let port = port_in(&one.peer, "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS").unwrap();
    let add = || {
        let path = one.path("content");
        fill(&path, 1, GIB / 2).unwrap();
        timed(|| one.ctl(&["add", "-Q", path.to_str().unwrap()]).unwrap()).1
    };
    // A round is short, and the difference small, so more rounds are needed than elsewhere.
    let [alone, beside] = take_turns(2 * ROUNDS, |side| match side {
        0 => add(),
        _ => thread::scope(|scope| {
            let (_running, stop) = channel();
            scope.spawn(move || upload_slowly(port, &stop));
            thread::sleep(Duration::from_secs(2));
            add()
        }),
    });
    compare(&format!("512 MiB beside {CLIENTS} slow clients, beside without"), beside, alone);
}

pub(crate) const MEASUREMENTS: &[Measurement] = &[
    ("one-peer", "1 GiB and 20,000 files, beside `ipfs add`", adding_is_as_fast_as_with_ipfs_add),
    (
        "two-peers",
        "512 MiB to two peers, beside `ipfs dag import`",
        adding_to_two_peers_is_as_fast_as_importing_a_ready_car,
    ),
    ("slow-clients", "512 MiB while 500 slow clients upload", slow_clients_do_not_slow_others_down),
];
