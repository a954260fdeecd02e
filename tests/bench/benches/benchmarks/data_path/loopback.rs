//! Measures peers that share one machine.

use super::far::{download, run, seconds};
use cluster_bench::{procfs::cpu_seconds, statistics::median_of, table::Record, timing::remove};
use cluster_e2e::metrics::memory;
use cluster_testkit::{
    cluster::{Cluster, upload},
    content::random_bytes,
    files::fill,
    http::Connection,
    kubo::{Kubo, KuboBinary},
    peer::{Holder::Node, Program, TestPeer},
};
use futures_util::future::join_all;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::{io, net::Ipv4Addr, path::Path, process::Command, thread, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpSocket,
    time::{sleep, timeout},
};

const MIB: u64 = 1 << 20;

/// Go's defaults, which the tests otherwise shorten.
pub(crate) const SETTINGS: [(&str, &str); 2] =
    [("CLUSTER_MONITORPINGINTERVAL", "15s"), ("CLUSTER_PEERWATCHINTERVAL", "5s")];

fn cluster(programs: &Path, size: usize) -> Vec<TestPeer> {
    let program = Program::At(programs.join("cluster-service").leak());
    Cluster::new(&[]).unwrap().program(program).with_peers(&vec![Node; size], &SETTINGS).unwrap().members
}

fn median(mut round: impl FnMut() -> f64) -> f64 {
    median_of(5, || Ok(round())).unwrap()
}

/// Adds new content to exactly these peers. It stays in the first one's file `content`.
fn put(holders: &[TestPeer], files: usize, size: u64) -> String {
    let path = holders[0].path("content");
    let count = &holders.len().to_string();
    if path.exists() {
        remove(&path);
    }
    fill(&path, files, size).unwrap();
    let ids = Vec::from_iter(holders.iter().map(|holder| holder.peer.id())).join(",");
    let cid = holders[0].add(&path, &["--rmin", count, "--rmax", count, "--allocs", &ids]).unwrap();
    holders.iter().for_each(|holder| holder.until_pinned(&cid).unwrap());
    cid
}

/// Returns the seconds for a file through the gateway; infinity if they are over 10.
fn fetch(peer: &TestPeer, cid: &str) -> f64 {
    let url = format!("http://127.0.0.1:{}/ipfs/{cid}", peer.ipfs.gateway);
    let output =
        Command::new("curl").args(["-sf", "-m10", "-o/dev/null", "-w%{time_total}", &url]).output().unwrap();
    if output.status.success() {
        String::from_utf8(output.stdout).unwrap().parse().unwrap()
    } else {
        f64::INFINITY
    }
}

fn ctl(programs: &Path, peer: &TestPeer) -> Command {
    let mut ctl = Command::new(programs.join("cluster-ctl"));
    ctl.args(["-l", peer.peer.rest()]);
    ctl
}

pub(crate) fn reads(programs: &Path, record: Record<'_>) {
    let peers = cluster(programs, 2);
    record(
        "gateway: 64 MiB from the other of 2 peers, s",
        median(|| fetch(&peers[0], &put(&peers[1..], 1, 64 * MIB))),
    );
    for (what, files, size) in [("256 MiB", 1, 256 * MIB), ("5,000 files", 5000, 8192)] {
        let copy = || {
            let cid = put(&peers[1..], files, size);
            seconds(|| {
                peers[0].rest("POST", &format!("/pins/{cid}?replication=2")).unwrap();
                while !String::from_utf8_lossy(
                    &peers[0].rest("GET", &format!("/pins/{cid}?local=true")).unwrap().body,
                )
                .contains("\"pinned\"")
                {
                    thread::sleep(Duration::from_millis(10));
                }
            })
        };
        record(&format!("second copy of {what} on loopback, s"), median(copy));
        let cid = put(&peers[1..], files, size);
        let query = if files == 1 { "" } else { "?format=car" };
        record(
            &format!("gateway: {what} from the holder, ms"),
            1000.0 * median(|| fetch(&peers[1], &format!("{cid}{query}"))),
        );
        record(
            &format!("`get` of {what} from the holder, s"),
            median(|| download(ctl(programs, &peers[1]).arg("get"), &cid, &peers[1].path("content"))),
        );
    }
    let page = format!("/ipfs/{}", put(&peers[1..], 1, 16 << 10));
    let mut visitor = Connection::open(peers[1].ipfs.gateway).unwrap();
    let visits =
        || seconds(|| (0..3000).for_each(|_| assert_eq!(visitor.request("GET", &page).unwrap().status, 200)));
    record("gateway: 16 KiB from the holder, per s", 3000.0 / median(visits));

    let peers = cluster(programs, 4);
    let [before, apart, shared] = [2..3, 2..3, 2..4].map(|holders| put(&peers[holders], 1, 16 * MIB));
    record("gateway: 16 MiB from another of 4 peers, s", fetch(&peers[0], &before));
    peers[3].peer.freeze(true).unwrap();
    record("the same while an uninvolved peer is frozen, s", fetch(&peers[0], &apart));
    record("the same while one of two holders is frozen, s", fetch(&peers[0], &shared));
    record("`status` beside the frozen peer, s", seconds(|| peers[0].ctl(&["status"]).unwrap()));
}

pub(crate) fn many_peers(programs: &Path, record: Record<'_>) {
    let peers = cluster(programs, 24);
    let cpu = || peers.iter().map(|peer| cpu_seconds(peer.peer.pid().unwrap()).unwrap()).sum::<f64>();
    // Metrics are forwarded for half a minute after the last peer has connected to all.
    thread::sleep(Duration::from_secs(60));
    let before = cpu();
    thread::sleep(Duration::from_secs(30));
    record("an idle peer among 24, % of a core", (cpu() - before) * 100.0 / 30.0 / 24.0);
    record(
        "gateway: 64 MiB from another of 24 peers, s",
        median(|| fetch(&peers[0], &put(&peers[1..2], 1, 64 * MIB))),
    );
}

pub(crate) fn uploads(programs: &Path, record: Record<'_>) {
    let peers = cluster(programs, 3);
    let mut seeds = (0..).map(|seed| seed << 32);
    for (clients, each) in [(1, 100), (16, 40)] {
        let round = || {
            let files = Vec::from_iter(
                seeds.by_ref().take(clients * each).map(|seed| [random_bytes(seed, 16 << 10)]),
            );
            let send = |files: &[[Vec<u8>; 1]]| {
                files
                    .iter()
                    .for_each(|file| _ = upload(&peers[0], file, "replication-min=2&replication-max=3"))
            };
            files.len() as f64
                / seconds(|| {
                    thread::scope(|scope| {
                        files.chunks(each).for_each(|files| _ = scope.spawn(move || send(files)))
                    })
                })
        };
        record(&format!("uploads of 16 KiB to three peers, {clients} at a time, per s"), median(round));
    }
    let large = || {
        fill(&peers[0].path("large"), 1, 256 * MIB).unwrap();
        256.0
            / seconds(|| {
                run(ctl(programs, &peers[0])
                    .args(["add", "-Q", "--rmin=3", "--rmax=3"])
                    .arg(peers[0].path("large")))
            })
    };
    record("an upload of 256 MiB to three peers, MiB/s", median(large));
}

pub(crate) fn viewers(programs: &Path, record: Record<'_>) {
    let peers = cluster(programs, 1);
    crowd(peers[0].ipfs.gateway, &put(&peers, 1, 64 * MIB), peers[0].peer.pid().unwrap(), record);
}

pub(crate) fn viewers_of_kubo(record: Record<'_>) {
    let kubo = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    let port = kubo.gateway().unwrap().rsplit(':').next().unwrap().parse().unwrap();
    crowd(port, &kubo.add_random(64 * MIB).unwrap(), kubo.pid().unwrap(), record);
}

/// Viewers arrive within 10 s, each from an address of its own, and read 16 KiB a second for 15 s.
#[tokio::main(flavor = "current_thread")]
async fn crowd(port: u16, cid: &str, pid: u32, record: Record<'_>) {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
    let view = async |number: u32| {
        sleep(Duration::from_millis(10) * number).await;
        let socket = TcpSocket::new_v4()?;
        socket.set_recv_buffer_size(16 << 10)?;
        socket.bind((Ipv4Addr::from_bits(0x7f01_0001 + number), 0).into())?;
        let mut stream = socket.connect((Ipv4Addr::LOCALHOST, port).into()).await?;
        let mut piece = vec![0; 16 << 10];
        stream
            .write_all(
                format!("GET /ipfs/{cid} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n")
                    .as_bytes(),
            )
            .await?;
        for _ in 0..15 {
            timeout(Duration::from_secs(10), stream.read_exact(&mut piece)).await??;
            sleep(Duration::from_secs(1)).await;
        }
        io::Result::Ok(())
    };
    record("of 1,000 viewers, served", join_all((0..1000).map(view)).await.iter().flatten().count() as f64);
    record("peak memory meanwhile, MiB", memory(pid, "VmHWM:") as f64);
}
