//! Tests a cluster of one Go peer and one Rust peer, each with a real Kubo: pins must replicate both ways, and both
//! APIs must report the cluster's state. Runs only if `CLUSTER_GO_BIN` names a folder with the Go IPFS Cluster 1.1.6
//! binaries.

use cluster_client::{Cid, Client, Scope, TrackerStatus, api_types::PinOptions};
use cluster_testkit::{
    cids::{identity_cid, ipfs_path},
    cluster::{pinset, random_secret},
    kubo::{Kubo, KuboBinary, write_random},
    peer::client_of,
    programs::{GoPrograms, Programs},
    service::Service,
    waiting::holds_within,
};
use std::{
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

/// Timeout for conditions that must eventually hold. A Go peer may take 2.6 minutes to rebroadcast its heads.
const LIMIT: Duration = Duration::from_secs(200);

struct Side {
    name: &'static str,
    peer: Service,
    ipfs: Kubo,
    client: Client,
    ctl: PathBuf,
}

impl Side {
    /// Runs the CLI of this peer's implementation, which must succeed. Prints and returns its output.
    fn ctl(&self, arguments: &[&str]) -> String {
        let output =
            Command::new(&self.ctl).args(["--host", self.peer.rest()]).args(arguments).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        println!("{}$ ctl {}\n{text}", self.name, arguments.join(" "));
        assert!(output.status.success(), "{text}{}", String::from_utf8_lossy(&output.stderr));
        text
    }

    async fn status(&self, cid: &Cid) -> Vec<TrackerStatus> {
        let info = self.client.status(cid, Scope::Cluster).await.unwrap();
        info.peer_map.into_iter().flatten().map(|(_, status)| status.status).collect()
    }

    async fn until_status(&self, cid: &Cid, wanted: [TrackerStatus; 2]) {
        if !holds_within(LIMIT, async || self.status(cid).await == wanted).await {
            let seen = self.status(cid).await;
            panic!("{} sees {seen:?} of {cid}, not {wanted:?}\n{}", self.name, self.peer.log_text());
        }
    }

    /// Returns the line of `bitswap stat` that says how many blocks the IPFS daemon fetched from others.
    fn blocks_fetched(&self) -> String {
        let stat = self.ipfs.ipfs(&["bitswap", "stat"]).unwrap();
        stat.lines().find(|line| line.contains("blocks received")).unwrap().to_owned()
    }

    fn holds(&self, cid: &Cid) -> bool {
        self.ipfs.pins("recursive").unwrap().contains(&cid.to_string())
    }
}

fn side(
    name: &'static str,
    service: &Path,
    ctl: &Path,
    folder: &Path,
    secret: &str,
    joins: Option<&Side>,
) -> Side {
    let ipfs = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    let environment = [
        ("CLUSTER_SECRET", secret),
        ("CLUSTER_PEERNAME", name),
        ("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "2s"),
        ("CLUSTER_CRDT_REBROADCASTINTERVAL", "5s"),
    ];
    let mut peer = Service::init(service, &folder.join(name), ipfs.api(), &environment).unwrap();
    peer.join(&joins.map(|other| other.peer.swarm_address()).into_iter().collect::<Vec<_>>());
    peer.start().unwrap();
    let client = client_of(&peer).unwrap();
    Side { name, peer, ipfs, client, ctl: ctl.to_owned() }
}

#[tokio::test]
#[ignore = "needs go-cluster"]
async fn a_go_peer_and_one_of_ours_share_pins() {
    let theirs = GoPrograms::given().unwrap();
    let programs = Programs::build().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let secret = random_secret().unwrap();
    let go = side("go", &theirs.service, &theirs.ctl, folder.path(), &secret, None);
    let ours = side("ours", &programs.service, &programs.ctl, folder.path(), &secret, Some(&go));
    let sides = [&go, &ours];
    for side in sides {
        let sees_both = async || side.client.id().await.unwrap().cluster_peers.unwrap_or_default().len() == 2;
        let meets = holds_within(LIMIT, sees_both).await;
        assert!(meets, "{} sees nobody\n{}", side.name, side.peer.log_text());
    }

    let (pinned, unpinned) = ([TrackerStatus::Pinned; 2], [TrackerStatus::Unpinned; 2]);
    for (from, to) in [(&go, &ours), (&ours, &go)] {
        // Add the content only to the Kubo of `to`, then pin it through `from`.
        let cid: Cid = to.ipfs.add_random(1 << 20).unwrap().parse().unwrap();
        let started = Instant::now();
        let named = PinOptions { name: format!("by {}", from.name), ..PinOptions::default() };
        from.client.pin(&ipfs_path(&cid).unwrap(), &named).await.unwrap();
        for side in sides {
            side.until_status(&cid, pinned).await;
            assert!(side.holds(&cid));
            assert_eq!(side.client.allocation(&cid).await.unwrap().options.name, named.name);
        }
        println!("pinned by {} on both after {:?}", from.name, started.elapsed());
        for side in sides {
            let status = side.ctl(&["status", &cid.to_string()]);
            assert_eq!(status.matches(": PINNED").count(), 2, "{status}");
            assert!(status.contains(&named.name), "{status}");
        }
    }
    assert_eq!(pinset(&go.client).await.unwrap(), pinset(&ours.client).await.unwrap());

    for side in sides {
        for metric in ["ping", "freespace", "tag:group"] {
            // Metrics of the Go peer come every 15 s.
            let has_both = async || side.client.metrics(metric).await.unwrap().len() == 2;
            let came = holds_within(LIMIT, has_both).await;
            let shown = side.ctl(&["health", "metrics", metric]);
            assert!(came, "{}: {shown}", side.name);
        }
    }

    // Files that are added through one peer are streamed to the other, which counts as a copy. Its IPFS daemon need not
    // fetch any block.
    for (from, to) in [(&go, &ours), (&ours, &go)] {
        let file = folder.path().join("added");
        write_random(&file, 5 << 20).unwrap();
        let before = to.blocks_fetched();
        let added =
            from.ctl(&["add", "-Q", "--name", "added", "--rmin=2", "--rmax=2", file.to_str().unwrap()]);
        let added: Cid = added.trim().parse().unwrap();
        for side in sides {
            side.until_status(&added, pinned).await;
            assert_eq!(side.ipfs.read_offline(&added.to_string()).unwrap(), std::fs::read(&file).unwrap());
        }
        assert_eq!(to.blocks_fetched(), before);
        from.client.unpin(&ipfs_path(&added).unwrap()).await.unwrap();
        for side in sides {
            side.until_status(&added, unpinned).await;
        }
    }

    for side in sides {
        let peers = side.ctl(&["peers", "ls"]);
        assert_eq!(peers.matches("Sees 1 other peers").count(), 2, "{peers}");
        assert!(!peers.contains("ERROR"), "{peers}");
        let all = side.ctl(&["status"]);
        assert_eq!(all.matches(": PINNED").count(), 4, "{all}");
        assert!(!all.contains("ERROR"), "{all}");
        assert_eq!(side.ctl(&["pin", "ls"]).lines().count(), 2);
        side.ctl(&["health", "graph"]);
        side.ctl(&["recover"]);
        let gc = side.ctl(&["ipfs", "gc"]);
        assert!(!gc.contains("ERROR"), "{gc}");
    }

    for (from, cid) in [&ours, &go].into_iter().zip(pinset(&go.client).await.unwrap().into_keys()) {
        let cid: Cid = cid.parse().unwrap();
        from.client.unpin(&ipfs_path(&cid).unwrap()).await.unwrap();
        for side in sides {
            side.until_status(&cid, unpinned).await;
            let is_gone = holds_within(LIMIT, async || !side.holds(&cid)).await;
            assert!(is_gone, "{} still holds {cid}", side.name);
        }
    }
    assert!(pinset(&go.client).await.unwrap().is_empty() && pinset(&ours.client).await.unwrap().is_empty());
}

#[tokio::test]
#[ignore = "needs go-cluster"]
async fn a_go_peer_confirms_its_copies_and_is_removed_without_a_loss() {
    let theirs = GoPrograms::given().unwrap();
    let (programs, folder) = (Programs::build().unwrap(), tempfile::tempdir().unwrap());
    let secret = random_secret().unwrap();
    let go = side("go", &theirs.service, &theirs.ctl, folder.path(), &secret, None);
    let ours = side("ours", &programs.service, &programs.ctl, folder.path(), &secret, Some(&go));
    for metric in ["ping", "freespace", "tag:group"] {
        assert!(holds_within(LIMIT, async || ours.client.metrics(metric).await.unwrap().len() == 2).await);
    }
    let cid: Cid = ours.ipfs.add_random(1 << 20).unwrap().parse().unwrap();
    let text = cid.to_string();
    let content = ours.ipfs.read_offline(&text).unwrap();
    let pin = |options: &[&str]| ours.ctl(&[&["pin", "add", "--no-status"], options, &[&text]].concat());
    pin(&["--replication", "1", "--allocations", ours.peer.id(), "--wait"]);

    go.ipfs.pause().unwrap();
    pin(&["--replication", "2"]);
    pin(&["--replication", "1", "--allocations", go.peer.id()]);
    assert!(ours.ctl(&["status", "--local"]).contains("Surplus copy") && ours.holds(&cid));
    go.ipfs.resume().unwrap();
    assert!(go.ctl(&["status"]).contains("REMOTE"));
    assert!(holds_within(LIMIT, async || !ours.holds(&cid)).await, "{}", ours.peer.log_text());
    ours.ctl(&["ipfs", "gc"]);
    assert!(go.ipfs.read_offline(&text).unwrap() == content);

    ours.ctl(&["peers", "rm", "--forget", go.peer.id()]);
    drop(go);
    ours.ctl(&["ipfs", "gc", "--local"]);
    assert!(ours.ipfs.read_offline(&text).unwrap() == content);
}

/// The number of pins in the test below. Each pin is written as a separate block, so the DAG becomes a long chain.
const CHAIN: usize = 3000;

#[tokio::test]
#[ignore = "needs go-cluster"]
async fn our_peer_helps_a_go_peer_that_was_killed_during_its_first_sync() {
    let theirs = GoPrograms::given().unwrap();
    let programs = Programs::build().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let secret = random_secret().unwrap();
    let ours = side("ours", &programs.service, &programs.ctl, folder.path(), &secret, None);
    for number in 0..CHAIN {
        let cid = identity_cid(&format!("link {number}")).unwrap();
        ours.client.pin(&ipfs_path(&cid).unwrap(), &PinOptions::default()).await.unwrap();
    }
    let wanted = pinset(&ours.client).await.unwrap();
    assert_eq!(wanted.len(), CHAIN);
    let mut go = side("go", &theirs.service, &theirs.ctl, folder.path(), &secret, Some(&ours));
    let deadline = Instant::now() + LIMIT;
    let known = loop {
        let known = pinset(&go.client).await.map_or(0, |pins| pins.len());
        if known >= CHAIN / 2 {
            break known;
        }
        assert!(
            Instant::now() < deadline,
            "the Go peer did not get the first half of the pins in time\n{}",
            go.peer.log_text()
        );
        tokio::time::sleep(Duration::from_millis(20)).await;
    };
    go.peer.kill().unwrap();
    println!("killed with {known} of {CHAIN} pins");
    assert!(known < CHAIN, "the Go peer got all pins before it could be killed");
    go.peer.start().unwrap();
    go.client = client_of(&go.peer).unwrap();
    let again = Instant::now();
    let (mut seen, deadline) = (0, Instant::now() + LIMIT);
    while pinset(&go.client).await.unwrap() != wanted {
        let now = pinset(&go.client).await.unwrap().len();
        if now != seen {
            println!("{:?} after its restart it has {now} pins", again.elapsed());
            seen = now;
        }
        assert!(Instant::now() < deadline, "{seen} of {CHAIN}\n{}", ours.peer.log_text());
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    println!("{:?} after its restart it has all pins", again.elapsed());
    assert!(
        ours.peer.log_text().contains("missed some pins or unpins; resending them"),
        "{}",
        ours.peer.log_text()
    );
}
