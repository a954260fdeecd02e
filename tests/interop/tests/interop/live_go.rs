//! Tests a cluster of one Go peer and one Rust peer, each with a real Kubo: pins must replicate both ways, and both
//! APIs must report the cluster's state. Runs only if `CLUSTER_GO_BIN` names a folder with the Go IPFS Cluster 1.1.6
//! binaries.

use cluster_client::{Cid, TrackerStatus, api_types::PinOptions};
use cluster_testkit::{
    cids::identity_cid,
    cluster::{Cluster, pinset},
    kubo::{Kubo, write_random},
    peer::{Holder, Program, TestPeer},
    programs::{GoPrograms, Programs},
    waiting::holds_within,
};
use std::time::{Duration, Instant};

/// Timeout for conditions that must eventually hold. A Go peer may take 2.6 minutes to rebroadcast its heads.
const LIMIT: Duration = Duration::from_secs(200);

/// Adds a member that runs `program`.
fn add_member(cluster: &mut Cluster<Kubo>, program: Program) {
    cluster.template.program = program;
    cluster.grow(Holder::Kubo.start_kubo(None).unwrap(), &[]).unwrap().peer.start().unwrap();
}

fn start(programs: &[Program]) -> Cluster<Kubo> {
    let environment =
        [("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "2s"), ("CLUSTER_CRDT_REBROADCASTINTERVAL", "5s")];
    let mut cluster = Cluster::new(&environment).unwrap();
    cluster.template.limit = LIMIT;
    programs.iter().for_each(|program| add_member(&mut cluster, *program));
    cluster
}

/// Runs the CLI of the peer's implementation, which must succeed.
fn ctl(side: &TestPeer<Kubo>, arguments: &[&str]) -> String {
    let is_go = side.program() == Program::Go;
    let ctl = if is_go { GoPrograms::given().unwrap().ctl } else { Programs::build().unwrap().ctl };
    side.ctl_with(&ctl, arguments).unwrap()
}

/// Returns the line of `bitswap stat` that says how many blocks the IPFS daemon fetched from others.
fn blocks_fetched(side: &TestPeer<Kubo>) -> String {
    let stat = side.ipfs.ipfs(&["bitswap", "stat"]).unwrap();
    stat.lines().find(|line| line.contains("blocks received")).unwrap().to_owned()
}

fn holds(side: &TestPeer<Kubo>, cid: &Cid) -> bool {
    side.pinned("recursive").unwrap().contains(&cid.to_string())
}

#[tokio::test]
#[ignore = "needs go-cluster"]
async fn a_go_peer_and_one_of_ours_share_pins() {
    let cluster = start(&[Program::Go, Program::Ours]);
    let sides @ [go, ours] = [&cluster.members[0], &cluster.members[1]];
    cluster.until_all_see(2).await.unwrap();

    let pinned = [TrackerStatus::Pinned; 2];
    let unpinned = [TrackerStatus::Unpinned; 2];
    for (from, to) in [(go, ours), (ours, go)] {
        // Add the content only to the Kubo of `to`, then pin it through `from`.
        let cid = to.add_random(1 << 20).unwrap();
        let named = PinOptions { name: format!("by {}", from.name()), ..PinOptions::default() };
        from.pin(&cid, &named).await.unwrap();
        cluster.until_statuses(&cid, &pinned).await.unwrap();
        for side in sides {
            assert!(holds(side, &cid));
            assert_eq!(side.client.allocation(&cid).await.unwrap().options.name, named.name);
            let status = ctl(side, &["status", &cid.to_string()]);
            assert_eq!(status.matches(": PINNED").count(), 2, "{status}");
            assert!(status.contains(&named.name), "{status}");
        }
    }
    assert_eq!(pinset(&go.client).await.unwrap(), pinset(&ours.client).await.unwrap());

    cluster.until_all_can_allocate().await.unwrap();
    for side in sides {
        for metric in ["ping", "freespace", "tag:group"] {
            ctl(side, &["health", "metrics", metric]);
        }
    }

    // Files that are added through one peer are streamed to the other, which counts as a copy. Its IPFS daemon need not
    // fetch any block.
    for (from, to) in [(go, ours), (ours, go)] {
        let file = from.path("added");
        write_random(&file, 5 << 20).unwrap();
        let before = blocks_fetched(to);
        let added =
            ctl(from, &["add", "-Q", "--name", "added", "--rmin=2", "--rmax=2", file.to_str().unwrap()]);
        let added: Cid = added.trim().parse().unwrap();
        cluster.until_statuses(&added, &pinned).await.unwrap();
        for side in sides {
            assert_eq!(side.ipfs.read_offline(&added.to_string()).unwrap(), std::fs::read(&file).unwrap());
        }
        assert_eq!(blocks_fetched(to), before);
        from.unpin(&added).await.unwrap();
        cluster.until_statuses(&added, &unpinned).await.unwrap();
    }

    for side in sides {
        let peers = ctl(side, &["peers", "ls"]);
        assert_eq!(peers.matches("Sees 1 other peers").count(), 2, "{peers}");
        assert!(!peers.contains("ERROR"), "{peers}");
        let all = ctl(side, &["status"]);
        assert_eq!(all.matches(": PINNED").count(), 4, "{all}");
        assert!(!all.contains("ERROR"), "{all}");
        assert_eq!(ctl(side, &["pin", "ls"]).lines().count(), 2);
        ctl(side, &["health", "graph"]);
        ctl(side, &["recover"]);
        let gc = ctl(side, &["ipfs", "gc"]);
        assert!(!gc.contains("ERROR"), "{gc}");
    }

    for (from, cid) in [ours, go].into_iter().zip(pinset(&go.client).await.unwrap().into_keys()) {
        let cid: Cid = cid.parse().unwrap();
        from.unpin(&cid).await.unwrap();
        cluster.until_statuses(&cid, &unpinned).await.unwrap();
        for side in sides {
            let is_gone = holds_within(LIMIT, async || !holds(side, &cid)).await;
            assert!(is_gone, "{} still holds {cid}", side.name());
        }
    }
    assert!(pinset(&go.client).await.unwrap().is_empty() && pinset(&ours.client).await.unwrap().is_empty());
}

#[tokio::test]
#[ignore = "needs go-cluster"]
async fn a_go_peer_confirms_its_copies_and_is_removed_without_a_loss() {
    let cluster = start(&[Program::Go, Program::Ours]);
    cluster.until_all_can_allocate().await.unwrap();
    let [go, ours] = cluster.members.try_into().unwrap();
    let cid = ours.add_random(1 << 20).unwrap();
    let text = cid.to_string();
    let content = ours.ipfs.read_offline(&text).unwrap();
    let pin = |options: &[&str]| ctl(&ours, &[&["pin", "add", "--no-status"], options, &[&text]].concat());
    pin(&["--replication", "1", "--allocations", ours.peer.id(), "--wait"]);

    go.ipfs.pause().unwrap();
    pin(&["--replication", "2"]);
    pin(&["--replication", "1", "--allocations", go.peer.id()]);
    assert!(ctl(&ours, &["status", "--local"]).contains("Surplus copy") && holds(&ours, &cid));
    go.ipfs.resume().unwrap();
    assert!(ctl(&go, &["status"]).contains("REMOTE"));
    assert!(holds_within(LIMIT, async || !holds(&ours, &cid)).await, "{}", ours.peer.log_text());
    ctl(&ours, &["ipfs", "gc"]);
    assert!(go.ipfs.read_offline(&text).unwrap() == content);

    ctl(&ours, &["peers", "rm", "--forget", go.peer.id()]);
    drop(go);
    ctl(&ours, &["ipfs", "gc", "--local"]);
    assert!(ours.ipfs.read_offline(&text).unwrap() == content);
}

/// The number of pins in the test below. Each pin is written as a separate block, so the DAG becomes a long chain.
const CHAIN: usize = 3000;

#[tokio::test]
#[ignore = "needs go-cluster"]
async fn our_peer_helps_a_go_peer_that_was_killed_during_its_first_sync() {
    let mut cluster = start(&[Program::Ours]);
    for number in 0..CHAIN {
        let cid = identity_cid(&format!("link {number}")).unwrap();
        cluster.pin(0, &cid, &PinOptions::default()).await.unwrap();
    }
    let wanted = pinset(&cluster.members[0].client).await.unwrap();
    assert_eq!(wanted.len(), CHAIN);
    add_member(&mut cluster, Program::Go);
    let go = &mut cluster.members[1];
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
    go.start_again().unwrap();
    let has_all = async |side: &TestPeer<Kubo>| {
        let pins = pinset(&side.client).await?;
        Ok((pins == wanted, format!("{} of {CHAIN}", pins.len())))
    };
    cluster.converge("the Go peer has all pins", has_all).await.unwrap();
    let log = cluster.members[0].peer.log_text();
    assert!(log.contains("missed some pins or unpins; resending them"), "{log}");
}
