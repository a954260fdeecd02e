//! Sharded roots beside whole pins: safety, speed, space and memory.

mod generated;
mod roots;

use crate::data_path::far::{run as run_command, seconds};
use clap::Parser;
use cluster_bench::{
    procfs::peak_mib,
    table::{Record, Table},
    timing::{GIB, remove},
};
use cluster_e2e::{
    far_apart::FarApart,
    operator::{script, until_ok},
};
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL, health},
    kubo::write_random,
    peer::{Holder::Node, Network, TestPeer},
    two_sides::TwoSides,
};
use cluster_unixfs::{
    Block, HashFunction, car,
    cid_format::{self, DAG_PB, RAW},
    node::DagWriter,
};
use std::{fs, process::Command, time::Duration};

/// The flags of `add` for each form.
const FORMS: [(&str, &str); 2] = [("whole", ""), ("sharded", "--shard --shard-size 100MB")];

/// A peer that has no room for a shard, so that it reads everything from others.
const READER: [(&str, &str); 1] = [("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")];

const ROUNDS: u32 = 3;

/// A short command is run so often, and the median counts.
const REPEATS: usize = 9;

#[derive(Clone, Copy, clap::ValueEnum)]
enum Measure {
    /// 10 GiB with two copies on eight peers of 4 GiB, of which one is destroyed and one drained
    Survive,
    /// Adding and reading 1 GiB with two copies, and the space that it takes
    Speed,
    /// One byte from holders that are 100 ms away. Needs root
    Range,
    /// The memory for 0.4 and for 4 GiB
    Memory,
    /// A root of 100,000 shards, each of which states 100 MB and has a few bytes
    Many,
    /// What 100,000 roots at rest cost, beside 200
    Roots,
}

#[derive(Parser)]
pub(crate) struct Options {
    #[arg(default_values = ["survive", "speed", "range", "memory", "many", "roots"])]
    measures: Vec<Measure>,
    /// Multiplies the sizes, and the numbers of shards and roots
    #[arg(long, default_value = "1")]
    scale: f64,
}

pub(crate) fn run(Options { measures, scale }: Options) {
    let mut table = Table::default();
    let gib = (GIB as f64 * scale) as u64;
    let mut meets_bars = true;
    for measure in measures {
        match measure {
            Measure::Survive => survive(gib, &mut table.column("sharded")),
            Measure::Speed => speed(gib, &mut table),
            Measure::Range => range(gib / 4, &mut table),
            Measure::Memory => memory(gib * 4 / 10, &mut table.column("sharded")),
            Measure::Many => many((100_000.0 * scale) as usize, &mut table.column("sharded")),
            Measure::Roots => meets_bars &= roots::measure((100_000.0 * scale) as u64, &mut table),
        }
    }
    println!("{table}");
    assert!(meets_bars, "a ratio is above its bar");
}

/// Starts a [`READER`], and four holders.
fn five_peers(mut cluster: Cluster) -> Cluster {
    cluster.template.limit = Duration::from_mins(1);
    cluster
        .with_peers(&[Node], &READER)
        .unwrap()
        .with_peers(&[Node; 4], &[("CLUSTER_EMBEDDED_STORAGEMAX", "20GB")])
        .unwrap()
}

fn add(peer: &TestPeer, flags: &str) -> String {
    script(
        peer,
        &format!("command time -f %M -o memory $CTL -l $REST add -Q --replication 2 --wait {flags} film"),
    )
    .ok()
}

/// Reads `root` from the gateway into `sink`, a command.
fn read(peer: &TestPeer, root: &str, sink: &str) {
    script(
        peer,
        &format!("set -o pipefail; curl -sSf http://127.0.0.1:{}/ipfs/{root} {sink}", peer.ipfs.gateway),
    )
    .ok();
}

fn survive(gib: u64, record: Record<'_>) {
    let capacity = (4 * gib).to_string();
    let settings =
        [WATCHFUL[0], ("CLUSTER_EMBEDDED_STORAGEMAX", &capacity), ("CLUSTER_REPINGRACEPERIOD", "5s")];
    let mut cluster = Cluster::start("crdt", &[Node; 8], &settings).unwrap();
    let [lost, drained] = [6, 7].map(|number| cluster.id(number).to_owned());
    let mut root = String::new();
    let (peer, others) = cluster.members.split_first_mut().unwrap();
    peer.limit = Duration::from_hours(1);
    write_random(&peer.path("film"), 10 * gib).unwrap();
    record("survive: add, s", seconds(|| root = add(peer, "--shard")));
    let mut destroy = |number: usize| {
        others[number - 1].peer.kill().unwrap();
        remove(others[number - 1].peer.base());
    };
    destroy(6);
    let is_healed =
        format!("ctl pin ls --shards {root} >shards; ! grep -q {lost} shards && ctl health content {root}");
    record("survive: healing, s", seconds(|| until_ok(peer, &is_healed)));
    record(
        "survive: drain, s",
        seconds(|| {
            script(peer, &format!("ctl peers rm --forget {lost}; ctl peers drain --wait {drained}")).ok()
        }),
    );
    destroy(7);
    script(peer, &format!("ctl health content {root}")).ok();
    record("survive: all is read back and equal, s", seconds(|| read(peer, &root, "| cmp - film")));
}

fn speed(size: u64, table: &mut Table) {
    let cluster = five_peers(Cluster::new(&[]).unwrap());
    let mut sums = [[0.0; 3]; 2];
    let peer = &cluster.members[0];
    let stored = || health(peer).unwrap().peers.iter().map(|it| it.bytes).sum::<u64>();
    for _ in 0..ROUNDS {
        for ((_, flags), [adding, reading, space]) in FORMS.iter().zip(&mut sums) {
            write_random(&peer.path("film"), size).unwrap();
            let mut root = String::new();
            *adding += seconds(|| root = add(peer, flags));
            *reading += seconds(|| read(peer, &root, "-o /dev/null"));
            peer.until("the peers report their space", || Ok(stored() >= 2 * size)).unwrap();
            let packs =
                script(peer, &format!("find {} -name '*.pack' -printf '%s\\n'", bases(&cluster))).ok();
            *space += 100.0
                * (packs.lines().map(|it| it.parse::<f64>().unwrap()).sum::<f64>() / (2 * size) as f64 - 1.0);
            script(peer, &format!("ctl pin rm {root}")).ok();
            // The peers do not report garbage, so the collection must come afterwards.
            peer.until("it is unpinned", || Ok(stored() < size / 500)).unwrap();
            peer.until("it is collected", || peer.ctl(&["ipfs", "gc"]).map(|_| true)).unwrap();
        }
    }
    for ((form, _), sums) in FORMS.iter().zip(sums) {
        for (row, sum) in ["add, s", "read through a peer, s", "space beyond the copies, %"].iter().zip(sums)
        {
            table.column(form)(row, sum / f64::from(ROUNDS));
        }
    }
}

fn bases(cluster: &Cluster) -> String {
    Vec::from_iter(cluster.members.iter().map(|member| member.peer.base().display().to_string())).join(" ")
}

fn range(size: u64, table: &mut Table) {
    const READS: u64 = 8;
    let far = FarApart::between(TwoSides::build(1, 4).unwrap(), Duration::from_millis(100), 1000);
    let cluster = five_peers(Cluster::new(&[]).unwrap().network(Network::Namespaces(far.0.clone())));
    for (form, flags) in FORMS {
        // A root for each read, so that the reader knows nothing of it.
        let mut sum = 0.0;
        for number in 0..READS {
            write_random(&cluster.members[1].path("film"), size).unwrap();
            let root = add(&cluster.members[1], &flags.replace("100MB", "70MB"));
            let at = size / READS * number + 12_345;
            until_ok(&cluster.members[0], &format!("ctl health content {root}"));
            let url = format!("http://{}:8080/ipfs/{root}", far.0.control_address(0));
            sum += seconds(|| {
                run_command(Command::new("curl").args(["-sSf", "-r", &format!("{at}-{at}"), &url]))
            });
        }
        table.column(form)("first byte of a range, round trips", 10.0 * sum / READS as f64);
    }
}

fn memory(size: u64, record: Record<'_>) {
    for (size, label) in [(size, "once"), (10 * size, "ten times")] {
        let cluster = five_peers(Cluster::new(&[]).unwrap());
        let peer = &cluster.members[0];
        write_random(&peer.path("film"), size).unwrap();
        read(peer, &add(peer, FORMS[1].1), "-o /dev/null");
        let client: f64 = fs::read_to_string(peer.path("memory")).unwrap().trim().parse().unwrap();
        let peaks = Vec::from_iter(
            cluster.members.iter().map(|member| peak_mib(member.peer.pid().unwrap()).unwrap()),
        );
        record(&format!("memory of the client, content {label}, MiB"), client / 1024.0);
        record(&format!("memory of the contacted peer, content {label}, MiB"), peaks[0]);
        record(
            &format!("memory of a holder, content {label}, MiB"),
            peaks[1..].iter().copied().fold(0.0, f64::max),
        );
    }
}

/// Makes a CAR file whose links state 100 MB for each of `count` tiny leaves.
fn overstated_car(count: usize) -> Vec<u8> {
    let mut sections = Vec::new();
    let mut put = |codec, (data, size): (Vec<u8>, u64)| {
        let block = Block {
            cid: cid_format::of_block(codec, HashFunction::SHA2_256, None, &data).unwrap(),
            data: data.into(),
        };
        sections.extend([&car::before_block(&block)[..], &block.data].concat());
        (block.cid, size)
    };
    let mut level =
        Vec::from_iter((0..count).map(|number| put(RAW, (number.to_string().into_bytes(), 100_000_000))));
    while level.len() > 1 {
        level = Vec::from_iter(level.chunks(1000).map(|children| {
            let mut node = DagWriter::default();
            children.iter().for_each(|(cid, size)| node.link(&[], &cid.to_bytes(), *size));
            put(DAG_PB, node.finish(&[]))
        }));
    }
    [car::car_header(&[level[0].0]).unwrap(), sections].concat()
}

fn many(count: usize, record: Record<'_>) {
    let cluster = Cluster::start("crdt", &[Node; 3], &[("CLUSTER_EMBEDDED_STORAGEMAX", "20GB")]).unwrap();
    let peer = &cluster.members[0];
    fs::write(peer.path("large.car"), overstated_car(count)).unwrap();
    let root = script(peer, "ctl add -Q --format car --no-pin --replication 2 large.car").ok();
    let time = |command: &str| seconds(|| script(peer, &command.replace("ROOT", &root)).ok());
    record(
        "many: `pin add --shard`, s",
        time("ctl pin add --shard --shard-size 100MB --replication 2 --wait ROOT"),
    );
    assert!(
        script(peer, &format!("ctl pin ls --shards {root} | wc -l")).ok().parse::<usize>().unwrap() > count
    );
    for command in ["status ROOT", "status", "health content ROOT", "health content", "pin ls"] {
        // The first runs meet the work that follows the split.
        let mut times = Vec::from_iter((0..REPEATS).map(|_| time(&format!("ctl {command}"))));
        times.sort_by(f64::total_cmp);
        record(&format!("many: `{command}`, s"), times[REPEATS / 2]);
    }
}
