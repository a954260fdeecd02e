//! Tests background work in mixed clusters: repinning after a peer is lost, and removing expired pins. Both must work
//! whether a Go peer or one of ours is responsible for the pin.

use crate::go_cluster::{
    plan::{LIMIT, Member, Mixed, Plan},
    settled::until_settled,
};
use blake2::{Blake2b, Digest, digest::consts::U32};
use cluster_client::{
    Cid, PeerId,
    api_types::{PeerText, Pin, PinOptions, Timestamp},
};
use cluster_testkit::{cids::identity_cid, cluster::raw_pinset, peer::Program};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Number of pins per test: enough that Go peers and ours are each responsible for some.
const PINS: usize = 24;

/// Time until the pins expire.
const LIFE: Duration = Duration::from_secs(8);

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn pins_of_a_lost_go_peer_are_repinned() {
    repin_after_loss_of(Program::Go).await;
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn pins_of_a_lost_peer_of_ours_are_repinned() {
    repin_after_loss_of(Program::Ours).await;
}

async fn repin_after_loss_of(program: Program) {
    let plan = Plan {
        variables: &[("CLUSTER_DISABLEREPINNING", "false"), ("CLUSTER_REPINGRACEPERIOD", "1s")],
        ..Plan::new(2, 2)
    };
    let mut cluster = plan.start().await.unwrap();
    cluster.until_all_can_allocate().await.unwrap();
    let victim = cluster.of(program)[1];
    let id = PeerText::from(cluster.id(victim));
    let mut cids = Vec::new();
    for number in 0..PINS {
        let partner = &cluster.members[(victim + 1 + number % 3) % 4];
        let cid = identity_cid(&format!("placed {number}")).unwrap();
        let options = PinOptions {
            replication_factor_min: 2,
            replication_factor_max: 2,
            user_allocations: Some(vec![id.clone(), PeerText::from(partner.peer.id())]),
            ..PinOptions::default()
        };
        let pin = cluster.members[number % 4].pin(&cid, &options).await.unwrap();
        assert!(pin.allocations.unwrap().contains(&id));
        cids.push(cid);
    }
    cluster.until_equal(LIMIT, |pins| pins.len() == PINS).await.unwrap();
    until_settled(&cluster).await.unwrap();

    cluster.members[victim].peer.kill().unwrap();
    println!("responsible for the pins among the remaining peers: {:?}", responsible(&cluster, &cids));
    // Find the pins that are still allocated to the dead peer, and which peer is responsible for reallocating each.
    let look = async |peer: &Member| {
        let mut stay = Vec::new();
        for (cid, line) in raw_pinset(peer)? {
            let pin: Pin = serde_json::from_str(&line)?;
            let holders = pin.allocations.unwrap_or_default();
            if holders.len() != 2 || holders.contains(&id) {
                stay.push(cid.parse()?);
            }
        }
        Ok(responsible(&cluster, &stay))
    };
    let all_moved = |stay: &[[(Program, usize); 2]]| stay.iter().flatten().all(|(_, count)| *count == 0);
    cluster.until_views("all pins are repinned", LIMIT, look, all_moved).await.unwrap();
    cluster.until_equal(LIMIT, |pins| pins.len() == PINS).await.unwrap();
    until_settled(&cluster).await.unwrap();
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn expired_pins_are_removed() {
    let plan = Plan {
        variables: &[("CLUSTER_STATESYNCINTERVAL", "3s"), ("CLUSTER_CATCHUPTIMEOUT", "10s")],
        ..Plan::new(2, 2)
    };
    let mut cluster = plan.start().await.unwrap();
    expire(&cluster, "all").await;
    // Go peers come last, because they stall if the peers that they are catching up from stop
    // (docs/reference/interoperability.md, "Weaknesses of Go peers").
    for (program, permanent) in [(Program::Ours, 2), (Program::Go, 3)] {
        for number in cluster.of(program) {
            cluster.members[number].peer.stop().unwrap();
        }
        cluster.until_all_see(2).await.unwrap();
        expire(&cluster, &format!("without {program:?}")).await;
        for number in cluster.of(program) {
            cluster.members[number].start_again().unwrap();
        }
        cluster.until_all_see(4).await.unwrap();
        cluster.until_equal(LIMIT, |pins| pins.len() == permanent).await.unwrap();
    }
    cluster.stop_and_compare().unwrap();
}

/// Adds expiring pins through every running peer, plus one permanent pin. Waits until the expiring pins are gone.
async fn expire(cluster: &Mixed, when: &str) {
    let before = cluster.until_equal(LIMIT, |_| true).await.unwrap().len();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap() + LIFE;
    let expire_at = Timestamp::from_unix(i64::try_from(now.as_secs()).unwrap(), 0);
    let peers: Vec<&Member> = cluster.running().collect();
    let mut cids = Vec::new();
    for number in 0..PINS {
        let cid = identity_cid(&format!("{number}, {when}")).unwrap();
        let options = PinOptions { expire_at, ..PinOptions::default() };
        peers[number % peers.len()].pin(&cid, &options).await.unwrap();
        cids.push(cid);
    }
    let stays = identity_cid(&format!("stays, {when}")).unwrap();
    peers[0].pin(&stays, &PinOptions::default()).await.unwrap();
    let in_charge = responsible(cluster, &cids);
    println!("responsible for the pins {when}: {in_charge:?}");
    assert!(peers.len() == 2 || in_charge.iter().all(|(_, count)| *count > 0));
    cluster.until_equal(LIMIT, |pins| pins.len() == before + PINS + 1).await.unwrap();
    cluster
        .until_equal(LIMIT, |pins| pins.len() == before + 1 && pins.contains_key(&stays.to_string()))
        .await
        .unwrap();
}

/// Counts how many of `cids` Go peers are responsible for, and how many our peers are.
fn responsible(cluster: &Mixed, cids: &[Cid]) -> [(Program, usize); 2] {
    [Program::Go, Program::Ours].map(|program| {
        let theirs = cids.iter().filter(|cid| responsible_for(cluster, cid) == program);
        (program, theirs.count())
    })
}

/// Returns whether a Go peer or ours is responsible for `cid`. The responsible peer is the running peer whose ID is
/// closest to the CID (internals/wire-protocol.md#duties-of-a-trusted-peer).
fn responsible_for(cluster: &Mixed, cid: &Cid) -> Program {
    let hash = |bytes: &[u8]| <[u8; 32]>::from(Blake2b::<U32>::digest(bytes));
    let target = hash(&cid.to_bytes());
    let distance = |peer: &&Member| {
        let id: PeerId = peer.peer.id().parse().unwrap();
        let mut distance = hash(&id.to_bytes());
        distance.iter_mut().zip(target).for_each(|(byte, other)| *byte ^= other);
        distance
    };
    cluster.running().min_by_key(distance).unwrap().program()
}
