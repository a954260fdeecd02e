//! Runs the commands of `docs/guides/migrating-from-go.md` exactly as written, with real Kubos.
//!
//! If `CLUSTER_GO_BIN` names a folder with the programs of Go IPFS Cluster 1.1.6, the tests migrate real Go peers.
//! Otherwise our own peers stand in for them, with a `service.json` and a state folder that imitates Go's. Commands
//! that need a Go program are then skipped.

use cluster_client::{Cid, Scope, TrackerStatus, api_types::PinOptions};
use cluster_e2e::guide::{Block, Machine, Section, lay_out_programs};
use cluster_testkit::{
    cluster::{Cluster, pinset},
    kubo::{Kubo, KuboBinary},
    peer::{Holder, Program, TestPeer, client_of},
    programs::{GoPrograms, Programs},
    waiting::holds_within,
};
use std::{
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};

const GUIDE: &str = include_str!("../../../../docs/guides/migrating-from-go.md");

/// An identity with an RSA key.
const RSA: &str = include_str!("../../../../crates/config/tests/fixtures/rsa.json");

/// Timeout for conditions that must eventually hold. A Go peer may take 2.6 minutes to rebroadcast its heads.
const LIMIT: Duration = Duration::from_secs(200);

/// Minimum uptime before a daemon is stopped. A Go 1.1.6 daemon may hang if it is stopped sooner.
const YOUNG: Duration = Duration::from_secs(3);

/// The folders and programs of a test.
struct Lab {
    folder: tempfile::TempDir,
    /// Path of Go's `ipfs-cluster-service`, if available.
    go: Option<PathBuf>,
    /// Only makes the folders: the commands of the guide start the peers.
    cluster: Cluster<Kubo>,
}

impl Lab {
    fn new() -> Self {
        let go = GoPrograms::given().ok().map(|programs| programs.service);
        let cluster = Cluster::new(&[("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "2s")]).unwrap();
        let mut lab = Self { folder: tempfile::tempdir().unwrap(), go, cluster };
        let programs = Programs::build().unwrap();
        fs::create_dir(lab.programs()).unwrap();
        lay_out_programs(&lab.programs(), &programs.service, &programs.ctl, lab.go.as_deref()).unwrap();
        fs::create_dir(lab.path("stand-in")).unwrap();
        std::os::unix::fs::symlink(&programs.service, lab.stand_in()).unwrap();
        lab.cluster.template.program =
            if lab.go.is_some() { Program::Go } else { Program::At(lab.stand_in().leak()) };
        lab
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn programs(&self) -> PathBuf {
        self.path("programs")
    }

    /// Returns the path of our executable installed as `ipfs-cluster-service`. Under that name it writes a
    /// `service.json`.
    fn stand_in(&self) -> PathBuf {
        self.path("stand-in/ipfs-cluster-service")
    }

    /// Creates a peer to migrate: a Go peer or our stand-in.
    fn peer(&self, name: &str) -> Peer {
        let kubo = Holder::Kubo.start_kubo(None).unwrap();
        let one = self.cluster.make(kubo, &[("CLUSTER_PEERNAME", name)]).unwrap();
        let mut machine = Machine::new(&one.path("work"), &self.programs(), one.peer.rest()).unwrap();
        machine.set("IPFS_CLUSTER_PATH", one.peer.base().to_str().unwrap());
        let held_before = one.ipfs.pins("recursive").unwrap();
        Peer { machine, one, started: Instant::now(), held_before }
    }

    /// Returns `false` if a code block of the guide needs the Go programs and they are unavailable.
    fn may_run(&self, block: &Block) -> bool {
        !block.needs_go || self.go.is_some()
    }
}

/// A peer under migration: its folder, the shell environment for the guide's commands, and its IPFS daemon.
struct Peer {
    machine: Machine,
    one: TestPeer<Kubo>,
    started: Instant,
    /// The pins that the fresh IPFS daemon already had before the test pinned anything.
    held_before: Vec<String>,
}

impl Peer {
    fn start(&mut self, block: &Block) {
        println!("{}$ {}", self.one.name(), block.text.trim());
        self.machine.start(block).unwrap();
        self.started = Instant::now();
        // Replace the API client, whose pooled connections point to the previous process.
        self.one.client = client_of(&self.one.peer).unwrap();
    }

    /// Starts the pre-migration daemon: Go's if available, otherwise ours as a stand-in.
    fn start_old(&mut self, arguments: &str) {
        let program =
            if self.one.program() == Program::Go { "ipfs-cluster-service" } else { "cluster-service" };
        self.start(&daemon(&format!("{program} daemon {arguments}")));
    }

    fn run(&self, block: &Block) -> String {
        let printed = self.machine.run(block).unwrap();
        println!("{}$ {}{printed}", self.one.name(), block.text);
        printed
    }

    fn stop(&mut self, block: &Block) {
        std::thread::sleep(YOUNG.saturating_sub(self.started.elapsed()));
        self.run(block);
        self.machine.wait().unwrap();
    }

    /// If our daemon stood in for Go's, replaces its store with a dummy Go state folder, which ipfs-cluster-rs cannot
    /// read.
    fn leave_state_as_go(&self) {
        if self.one.program() != Program::Go {
            fs::remove_dir_all(self.one.peer.base().join("store")).unwrap();
            fs::create_dir(self.one.peer.base().join("pebble")).unwrap();
        }
    }

    /// Adds random content to the IPFS daemon, unpinned.
    fn add(&self) -> Cid {
        self.one.add_random(1 << 18).unwrap()
    }

    async fn pin(&self, cid: &Cid, name: &str) {
        let options = PinOptions { name: name.to_owned(), ..PinOptions::default() };
        self.one.pin(cid, &options).await.unwrap();
    }

    async fn unpin(&self, cid: &Cid) {
        self.one.unpin(cid).await.unwrap();
    }

    fn file(&self, name: &str) -> Vec<u8> {
        fs::read(self.one.peer.base().join(name)).unwrap()
    }
}

fn daemon(text: &str) -> Block {
    Block { needs_go: false, is_daemon: true, text: format!("{}\n", text.trim()) }
}

fn kill() -> Block {
    Block { needs_go: false, is_daemon: false, text: "kill -TERM \"$PID\"\n".to_owned() }
}

/// Waits until `holds` returns true.
async fn until(what: &str, peers: &[&Peer], holds: impl AsyncFnMut() -> bool) {
    let is_done = holds_within(LIMIT, holds).await;
    let logs = peers.iter().map(|peer| format!("{}:\n{}", peer.one.name(), peer.machine.log()));
    assert!(is_done, "timed out waiting for: {what}\n{}", logs.collect::<Vec<_>>().join("\n"));
}

async fn until_all_see_each_other(peers: &[&Peer]) {
    for peer in peers {
        until(&format!("{} sees all", peer.one.name()), peers, async || {
            let seen = peer.one.client.id().await.ok().and_then(|id| id.cluster_peers).unwrap_or_default();
            seen.len() == peers.len()
        })
        .await;
    }
}

/// Waits until all peers and all their IPFS daemons have exactly these pins.
async fn until_pinned(peers: &[&Peer], cids: &[&Cid]) {
    let mut expected: Vec<String> = cids.iter().map(ToString::to_string).collect();
    expected.sort();
    for peer in peers {
        until(&format!("{} has {expected:?}", peer.one.name()), peers, async || {
            let Ok(pins) = pinset(&peer.one.client).await else { return false };
            if !pins.into_keys().eq(expected.iter().cloned()) {
                return false;
            }
            for cid in cids {
                let status = peer.one.client.status(cid, Scope::Cluster).await.unwrap();
                let statuses: Vec<_> = status.peer_map.into_iter().flatten().map(|(_, s)| s.status).collect();
                if statuses != vec![TrackerStatus::Pinned; peers.len()] {
                    return false;
                }
            }
            true
        })
        .await;
        until(&format!("the daemon of {} has {expected:?}", peer.one.name()), peers, async || {
            let mut held = peer.one.ipfs.pins("recursive").unwrap();
            held.retain(|cid| !peer.held_before.contains(cid));
            held.sort();
            held == expected
        })
        .await;
    }
}

#[tokio::test]
async fn peers_migrate_one_by_one_and_back() {
    let lab = Lab::new();
    let mut other = lab.peer("other");
    let mut moved = lab.peer("moved");
    // Use an RSA identity, as peers created by old Go versions do.
    let rsa: serde_json::Value = serde_json::from_str(RSA).unwrap();
    let rsa = serde_json::json!({"id": rsa["id"], "private_key": rsa["private_key"]});
    fs::write(moved.one.peer.base().join("identity.json"), rsa.to_string()).unwrap();
    moved.machine.set("OTHER", other.one.peer.swarm_address());
    other.start_old("");
    moved.start_old("--bootstrap \"$OTHER\"");
    until_all_see_each_other(&[&other, &moved]).await;
    let a = other.add();
    let b = other.add();
    let c = moved.add();
    other.pin(&a, "first").await;
    moved.pin(&b, "second").await;
    until_pinned(&[&other, &moved], &[&a, &b]).await;
    let files = ["service.json", "identity.json"];
    let before = files.map(|name| moved.file(name));

    let mut guide = Section::read(GUIDE, "Peer by peer, while the cluster runs").unwrap();
    assert!(moved.run(&guide.next("pins.before").unwrap()).contains("Sees 1 other peers"));
    let (status, said) = moved.machine.try_run("cluster-service daemon --join-empty").unwrap();
    assert!(!status.success() && said.contains("someone else has the lock"), "{said}");
    moved.stop(&guide.next("kill").unwrap());
    let export = guide.next("state export").unwrap();
    if lab.may_run(&export) {
        moved.run(&export);
        assert_eq!(fs::read_to_string(moved.machine.file("pins.json")).unwrap().lines().count(), 2);
    }
    moved.leave_state_as_go();
    let (status, said) = moved.machine.try_run("cluster-service daemon").unwrap();
    assert!(!status.success() && said.contains("pebble holds the state of a Go peer"), "{said}");
    moved.start(&guide.next("--join-empty").unwrap());
    let diff = guide.next("diff").unwrap();
    assert_eq!(moved.machine.run_until(&diff).unwrap(), "");
    until_all_see_each_other(&[&other, &moved]).await;
    let status = moved.run(&guide.next("status").unwrap());
    assert_eq!(status.matches("Sees 1 other peers").count(), 2, "{status}");
    assert!(!status.contains("ERROR") && status.contains(rsa["id"].as_str().unwrap()), "{status}");
    guide.end().unwrap();
    until_pinned(&[&other, &moved], &[&a, &b]).await;
    assert_eq!(files.map(|name| moved.file(name)), before, "the files of the Go peer are unchanged");

    // The migrated peer can pin and unpin, also after a restart without `--join-empty`.
    moved.pin(&c, "third").await;
    moved.unpin(&a).await;
    until_pinned(&[&other, &moved], &[&b, &c]).await;
    moved.stop(&kill());
    moved.start(&daemon("cluster-service daemon"));
    until_all_see_each_other(&[&other, &moved]).await;
    until_pinned(&[&other, &moved], &[&b, &c]).await;

    let mut guide = Section::read(GUIDE, "Back to Go, peer by peer").unwrap();
    moved.stop(&guide.next("kill").unwrap());
    let back = guide.next("ipfs-cluster-service daemon").unwrap();
    guide.end().unwrap();
    if lab.may_run(&back) {
        moved.start(&back);
        until_all_see_each_other(&[&other, &moved]).await;
        until_pinned(&[&other, &moved], &[&b, &c]).await;
        moved.unpin(&b).await;
        until_pinned(&[&other, &moved], &[&c]).await;
    }
}

#[tokio::test]
async fn a_whole_cluster_migrates_and_back() {
    let lab = Lab::new();
    let mut first = lab.peer("first");
    let mut second = lab.peer("second");
    second.machine.set("OTHER", first.one.peer.swarm_address());
    first.start_old("");
    second.start_old("--bootstrap \"$OTHER\"");
    until_all_see_each_other(&[&first, &second]).await;
    let a = first.add();
    let b = second.add();
    first.pin(&a, "first").await;
    second.pin(&b, "second").await;
    until_pinned(&[&first, &second], &[&a, &b]).await;
    first.stop(&kill());
    second.stop(&kill());

    let mut guide = Section::read(GUIDE, "The whole cluster, by export and import").unwrap();
    let export = guide.next("state export").unwrap();
    if lab.may_run(&export) {
        first.run(&export);
    } else {
        let text = export.text.replace("ipfs-cluster-service", "cluster-service");
        first.run(&Block { needs_go: false, text, ..export });
    }
    first.leave_state_as_go();
    second.leave_state_as_go();
    first.run(&guide.next("state import").unwrap());
    first.start(&guide.next("cluster-service daemon\n").unwrap());
    second.start(&guide.next("--join-empty").unwrap());
    until_all_see_each_other(&[&first, &second]).await;
    until_pinned(&[&first, &second], &[&a, &b]).await;
    second.run(&guide.next("pin ls").unwrap());
    assert_eq!(fs::read_to_string(second.machine.file("pins.after")).unwrap().lines().count(), 2);
    guide.end().unwrap();
    second.unpin(&b).await;
    until_pinned(&[&first, &second], &[&a]).await;
    first.stop(&kill());
    second.stop(&kill());

    let mut guide = Section::read(GUIDE, "Back to Go, the whole cluster").unwrap();
    first.run(&guide.next("state export").unwrap());
    let exported = fs::read_to_string(first.machine.file("pins.json")).unwrap();
    assert!(exported.lines().count() == 1 && exported.contains(&a.to_string()), "{exported}");
    let blocks =
        ["state import", "daemon\n", "state cleanup", "--bootstrap"].map(|part| guide.next(part).unwrap());
    guide.end().unwrap();
    if blocks.iter().all(|block| lab.may_run(block)) {
        let [import, daemon, cleanup, join] = blocks;
        first.run(&import);
        first.start(&daemon);
        second.run(&cleanup);
        second.start(&join);
        until_all_see_each_other(&[&first, &second]).await;
        until_pinned(&[&first, &second], &[&a]).await;
    }
}

#[tokio::test]
#[ignore = "needs go-cluster"]
async fn a_raft_cluster_migrates() {
    GoPrograms::given().unwrap();
    let lab = Lab::new();
    let old = lab.path("raft");
    let ipfs = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    // `Lab::peer` only creates CRDT peers. Reuse such a peer's ports and addresses for a Go Raft peer in another
    // folder.
    let mut peer = lab.peer("carrier");
    for (name, value) in peer.one.peer.variables() {
        peer.machine.set(name, value);
    }
    peer.machine.set("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", ipfs.api());
    peer.machine.set("IPFS_CLUSTER_PATH", old.to_str().unwrap());
    let init = "ipfs-cluster-service init --consensus raft";
    assert!(peer.machine.try_run(init).unwrap().0.success());
    peer.start(&daemon("ipfs-cluster-service daemon"));
    peer.held_before = ipfs.pins("recursive").unwrap();
    peer.one.ipfs = ipfs;
    until("the Go peer has a leader", &[&peer], async || {
        peer.one.client.id().await.is_ok_and(|id| id.error.is_empty())
    })
    .await;
    let cid = peer.add();
    until("it is pinned", &[&peer], async || {
        let options = PinOptions { name: "kept".into(), ..PinOptions::default() };
        peer.one.pin(&cid, &options).await.is_ok()
    })
    .await;
    until_pinned(&[&peer], &[&cid]).await;
    peer.stop(&kill());

    let mut guide = Section::read(GUIDE, "The whole cluster, by export and import").unwrap();
    peer.run(&guide.next("state export").unwrap());
    let (status, said) = peer.machine.try_run("cluster-service daemon").unwrap();
    assert!(!status.success() && said.contains("holds the state of a Go peer"), "{said}");
    peer.run(&guide.next("state import").unwrap());
    peer.start(&guide.next("cluster-service daemon").unwrap());
    until("it is ready", &[&peer], async || {
        peer.one.client.raft_health().await.is_ok_and(|health| health.ready)
    })
    .await;
    until_pinned(&[&peer], &[&cid]).await;
    assert_eq!(pinset(&peer.one.client).await.unwrap()[&cid.to_string()], "kept");
}

#[test]
fn our_folder_converts_to_gos_format() {
    let lab = Lab::new();
    let mut machine = Machine::new(&lab.path("work"), &lab.programs(), "/ip4/127.0.0.1/tcp/1").unwrap();
    let old = lab.path("old");
    let new = lab.path("new");
    machine.set("OLD", old.to_str().unwrap());
    machine.set("NEW", new.to_str().unwrap());
    assert!(machine.try_run("cluster-service --config \"$OLD\" init").unwrap().0.success());
    fs::write(old.join("peerstore"), "/ip4/192.0.2.1/tcp/9096\n").unwrap();
    let mut guide = Section::read(GUIDE, "Back to Go from a service.toml").unwrap();
    machine.run(&guide.next("--format json").unwrap()).unwrap();
    guide.end().unwrap();
    for name in ["identity.json", "peerstore"] {
        assert_eq!(fs::read(old.join(name)).unwrap(), fs::read(new.join(name)).unwrap());
    }
    let config: serde_json::Value =
        serde_json::from_slice(&fs::read(new.join("service.json")).unwrap()).unwrap();
    let secret = config["cluster"]["secret"].as_str().unwrap();
    assert!(secret.len() == 64 && fs::read_to_string(old.join("service.toml")).unwrap().contains(secret));
    assert_eq!(config["datastore"], serde_json::json!({"pebble": {}}));
    if lab.go.is_some() {
        let (status, said) = machine.try_run("ipfs-cluster-service --config \"$NEW\" state export").unwrap();
        assert!(status.success(), "{said}");
    }
}

#[test]
fn all_sections_with_commands_are_tested() {
    let run = [
        "Peer by peer, while the cluster runs",
        "The whole cluster, by export and import",
        "Back to Go, peer by peer",
        "Back to Go, the whole cluster",
        "Back to Go from a service.toml",
    ];
    let mut title = "";
    for line in GUIDE.lines() {
        title = line.strip_prefix("## ").unwrap_or(title);
        assert!(
            !line.starts_with("```") || run.contains(&title),
            "section {title:?} has commands that no test runs"
        );
    }
}
