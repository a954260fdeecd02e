//! The measurements. Each gets new machines, and content of its own.

use super::{
    Options,
    lab::{Lab, MIB, Side},
};
use crate::data_path::far::{kubos, run, seconds};
use cluster_bench::{
    table::Table,
    timing::{remove, until_pinned},
};
use cluster_e2e::far_apart::FarApart;
use cluster_testkit::{
    cluster::health,
    content::chain_car,
    files::{files_below, fill},
    kubo::{KuboBinary, write_random},
    peer::TestPeer,
    process::KillOnDrop,
    programs::Programs,
};
use std::{
    fs::{self, File},
    process::{Command, Stdio},
    thread::sleep,
    time::Duration,
};

const SIZE: f64 = 256.0 * MIB;

/// Both peers hold the content.
const ADD_TO_BOTH: &str = "add -Qr --rmin=2 --rmax=2";

pub(super) fn again(&Options { scale, no_kubo, .. }: &Options, table: &mut Table) {
    let lab = Lab::new();
    lab.make_mirror(20_000.0 * scale, SIZE * scale);
    lab.rsync("-a mirror/ copy/");
    lab.change(1);
    let rsync = lab.rsync("-a mirror/ copy/");
    remove(&lab.path("copy"));
    let mut twice = |side: &Side, work: &str, words: &str| {
        let record = &mut table.column(side.name);
        lab.cost(side, words).record(&format!("first {work}"), record);
        lab.change(1);
        let second = lab.cost(side, words);
        second.record(&format!("{work} again"), record);
        record(&format!("{work} again: times rsync"), second.seconds / rsync.seconds);
    };
    // Each starts with empty peers.
    for (work, words) in
        [("`add -r`", &*format!("{ADD_TO_BOTH} mirror")), ("`publish`", "publish site mirror")]
    {
        _ = fs::remove_dir_all(lab.path("cache"));
        let peers = lab.cluster(&[]);
        twice(&Side::ours(&peers[0]), work, words);
    }
    if !no_kubo {
        twice(&Side::kubo(&kubos(&lab.machines)[0]), "`add -r`", "add -Qr mirror");
    }
    ["`add -r` again", "`publish` again"]
        .iter()
        .for_each(|work| rsync.record(work, &mut table.column("rsync")));
}

pub(super) fn resume(&Options { scale, no_kubo, .. }: &Options, table: &mut Table) {
    let lab = Lab::new();
    let mib = SIZE * scale / MIB;
    write_random(&lab.path("film"), (SIZE * scale) as u64).unwrap();
    let mut both = |side: &Side, add: &str| {
        let mut repeat = |work: &str, words: &str| {
            let before = lab.break_off(side, words, 0.75 * mib);
            let record = &mut table.column(side.name);
            let cost = lab.cost(side, words);
            cost.record(&format!("{work} after a break"), record);
            record(
                &format!("{work} after a break: more than was missing, MiB"),
                cost.client_mib - (mib - before),
            );
            cost.output
        };
        let cid = repeat("`add`", &format!("{add} film"));
        repeat("`get`", &format!("get -o got {cid}"));
        run(Command::new("cmp").args([lab.path("film"), lab.path("got")]));
        remove(&lab.path("got"));
        // The headers of packets and the nodes of the DAG, which the figures above include.
        let unbroken = lab.cost(side, &format!("get -o got {cid}")).client_mib;
        table.column(side.name)("`get` without a break: more than the content, MiB", unbroken - mib);
        remove(&lab.path("got"));
    };
    both(&Side::ours(&lab.cluster(&[])[0]), ADD_TO_BOTH);
    if !no_kubo {
        both(&Side::kubo(&kubos(&lab.machines)[0]), "add -Q");
    }
    fs::copy(lab.path("film"), lab.path("got")).unwrap();
    File::options().write(true).open(lab.path("got")).unwrap().set_len((0.75 * mib * MIB) as u64).unwrap();
    let rsync = lab.rsync("--append-verify film got");
    ["`add` after a break", "`get` after a break"]
        .iter()
        .for_each(|work| rsync.record(work, &mut table.column("rsync")));
}

pub(super) fn update(&Options { scale, no_kubo, .. }: &Options, table: &mut Table) {
    let lab = Lab::new();
    lab.make_mirror(100_000.0 * scale, SIZE * scale);
    let mut follow = |side: &Side, add: &str, copy: &dyn Fn(&str), update: &dyn Fn(&str, &str)| {
        let added = lab.cost(side, &format!("{add} mirror"));
        added.record("`add -r` of the mirror", &mut table.column(side.name));
        let old = added.output;
        let first = seconds(|| copy(&old));
        lab.change(10);
        let new = lab.cost(side, &format!("{add} mirror")).output;
        let before = side.traffic()[1];
        let second = seconds(|| update(&old, &new));
        let record = &mut table.column(side.name);
        record("another holder's first copy: s", first);
        record("its `pin update`: s", second);
        record("its `pin update`: share of the first copy's time", second / first);
        record("its `pin update`: between peers, MiB", side.traffic()[1] - before);
    };
    let [first, second] = lab.cluster(&[]);
    let pin = |words: &[&str], cid: &str| {
        first.ctl(&[&["pin"], words, &[cid]].concat()).unwrap();
        until_pinned(&second, cid);
    };
    follow(
        &Side::ours(&first),
        "add -Qr --local --no-pin",
        &|cid| pin(&["add", "--no-status", "--replication=2"], cid),
        &|old, new| pin(&["update", "--no-status", old], new),
    );
    drop((first, second));
    if no_kubo {
        return;
    }
    let [first, second] = kubos(&lab.machines);
    follow(
        &Side::kubo(&first),
        "add -Qr",
        &|cid| _ = second.ipfs(&["pin", "add", cid]).unwrap(),
        &|old, new| _ = second.ipfs(&["pin", "update", old, new]).unwrap(),
    );
}

pub(super) fn follower(&Options { scale, .. }: &Options, table: &mut Table) {
    let lab = Lab::new();
    let files = ((80.0 * scale) as usize).max(8);
    fill(&lab.path("mirror"), files, 512 << 10).unwrap();
    let [host, other] = lab.cluster(&[]);
    let id = other.peer.id().to_owned();
    drop(other);
    host.ctl(&["peers", "rm", "--forget", "--force", &id]).unwrap();
    let side = Side::ours(&host);
    let add = |flags: &str| lab.cost(&side, &format!("add -Qr {flags} mirror")).output;
    let mut old = add("--wait");
    let invitation = host.ctl(&["followers", "open"]).unwrap();
    let follow = || {
        let mut follow = lab.machines.command(1, Programs::build().unwrap().follow);
        follow.envs([("CLUSTER_MDNSINTERVAL", "0s"), ("CLUSTER_ENABLEPORTMAPPING", "false")]);
        follow.arg("--config").arg(lab.path("follower")).arg("mirror");
        follow
    };
    // There is room for one version, and not for two.
    let mut running = follow();
    let limit = format!("--storage-max={}", files * 875_000);
    running.args(["run", "--init", invitation.split(' ').nth(1).unwrap(), "--ipfs=embedded", &limit]);
    let _running = KillOnDrop(running.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    let until_held = |cid: &str| {
        let list = || Ok(String::from_utf8(follow().arg("list").output()?.stdout)?);
        let is_held =
            |list: String| list.lines().any(|line| line.starts_with("pinned") && line.contains(cid));
        host.until("the follower holds it", || list().map(is_held)).unwrap();
    };
    until_held(&old);
    let mut moved = 0.0;
    for _ in 0..3 {
        write_random(&lab.path("mirror/0"), 512 << 10).unwrap();
        let new = add("--no-pin");
        let before = side.traffic()[1];
        host.ctl(&["pin", "update", "--wait", &old, &new]).unwrap();
        host.ctl(&["pin", "rm", &old]).unwrap();
        until_held(&new);
        old = new;
        moved = moved + side.traffic()[1] - before;
    }
    table.column("ours")("a follower with a limit, for changes of 1.5 MiB: MiB", moved);
}

/// Makes a mirror that takes two thirds of each of two peers.
fn two_thirds(scale: f64) -> (Lab, [TestPeer; 2]) {
    // A node has at least 64 MiB, and keeps a reserve.
    let lab = Lab::new();
    let scale = scale.max(0.25);
    lab.make_mirror(2000.0 * scale, SIZE * scale);
    let peers = lab.cluster(&[("CLUSTER_EMBEDDED_STORAGEMAX", &((1.5 * SIZE * scale) as u64).to_string())]);
    (lab, peers)
}

/// Returns the CID, unless the upload is refused.
fn add_version(lab: &Lab, peer: &TestPeer) -> Option<String> {
    let added = lab.client(&Side::ours(peer), &format!("{ADD_TO_BOTH} --wait mirror")).output().unwrap();
    let said = String::from_utf8([added.stdout, added.stderr].concat()).unwrap();
    // The peers announce their free space meanwhile.
    sleep(Duration::from_secs(3));
    if !added.status.success() {
        eprintln!("{said}");
    }
    said.lines().next().filter(|_| added.status.success()).map(str::to_owned)
}

pub(super) fn nightly(&Options { scale, .. }: &Options, table: &mut Table) {
    let (lab, peers) = two_thirds(scale);
    let mut old = add_version(&lab, &peers[0]).unwrap();
    // What is new comes first, and the earlier versions fill the nodes with garbage.
    let night = |_| {
        for file in files_below(&lab.path("mirror/0")).unwrap() {
            write_random(&file, file.metadata().unwrap().len()).unwrap();
        }
        let new = add_version(&lab, &peers[0])?;
        peers[0].ctl(&["pin", "rm", "--wait", &std::mem::replace(&mut old, new)]).ok()
    };
    let added = (0..7).map_while(night).count();
    table.column("ours")(
        "of 7 nightly `add -r` of a mirror that takes two thirds of a node: added",
        added as f64,
    );
}

pub(super) fn snapshots(&Options { scale, .. }: &Options, table: &mut Table) {
    let (lab, peers) = two_thirds(scale);
    for _ in 0..10 {
        lab.change(1);
        add_version(&lab, &peers[0]).unwrap();
    }
    let peer = health(&peers[0]).unwrap().peers.remove(0);
    let full = 100.0 * peer.bytes as f64 / peer.capacity as f64;
    table.column("ours")("with 10 snapshots that take two thirds of it, a node is shown as full, %", full);
}

pub(super) fn chain(&Options { scale, no_kubo, .. }: &Options, table: &mut Table) {
    let lab = Lab::on(FarApart::build(Duration::from_millis(100), 200));
    // Kubo takes two round trips for each link, so the chain never grows.
    let (cid, car) = chain_car((1000.0 * scale.min(1.0)) as usize, 1024).unwrap();
    let path = lab.path("chain.car");
    fs::write(&path, &car).unwrap();
    // The client is on the second machine, and the first holds the chain.
    let mut export = |name, client: &dyn Fn(&str) -> Command| {
        for (machine, row) in [
            (0, "a CAR file of a chain, 100 ms away: s"),
            (1, "the same through a peer beside the client: s"),
        ] {
            let mut client = client(&format!("/ip4/{}/tcp", lab.machines.0.address(machine)));
            table.column(name)(row, seconds(|| assert!(run(client.arg(&cid)) == car)));
        }
    };
    let peers = lab.cluster(&[]);
    peers[0].add(&path, &["--rmin=1", "--rmax=1", "--format=car", "--wait"]).unwrap();
    export("ours", &|host| {
        let mut ctl = lab.machines.command(1, Programs::build().unwrap().ctl);
        ctl.args(["-l", &format!("{host}/9094"), "get", "--car", "-o", "-"]);
        ctl
    });
    drop(peers);
    if no_kubo {
        return;
    }
    let kubos = kubos(&lab.machines);
    kubos[0].ipfs(&["dag", "import", path.to_str().unwrap()]).unwrap();
    export("Kubo", &|host| {
        let mut ipfs = lab.machines.command(1, KuboBinary::find_or_build(None).unwrap().path());
        ipfs.env("IPFS_PATH", kubos[1].repo_path()).args(["--api", &format!("{host}/5001"), "dag", "export"]);
        ipfs
    });
}
