//! Tests background work in mixed clusters: repinning after a peer is lost, and removing expired pins. Both must work
//! whether a Go peer or one of ours is responsible for the pin.

use crate::{
    go_cluster::settled::until_settled,
    mixed::{Family, LIMIT, MixedCluster, MixedPeer, Plan},
};
use blake2::{Blake2b, Digest, digest::consts::U32};
use cluster_client::{
    Cid, PeerId,
    api_types::{PeerText, Pin, PinOptions, Timestamp},
};
use cluster_testkit::cids::identity_cid;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Number of pins per test: enough that Go peers and ours are each responsible for some.
const PINS: usize = 24;

/// Time until the pins expire.
const LIFE: Duration = Duration::from_secs(8);

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn pins_of_a_lost_go_peer_are_repinned() {
    repin_after_loss_of(Family::Go).await;
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn pins_of_a_lost_peer_of_ours_are_repinned() {
    repin_after_loss_of(Family::Ours).await;
}

async fn repin_after_loss_of(family: Family) {
    let plan = Plan::new(2, 2)
        .variable("CLUSTER_DISABLEREPINNING", "false")
        .variable("CLUSTER_REPINGRACEPERIOD", "1s");
    let mut cluster = MixedCluster::start(&plan).await.unwrap();
    for metric in ["freespace", "tag:group"] {
        let look = async |peer: &MixedPeer| Ok(peer.client.metrics(metric).await?.len());
        cluster.converge(metric, LIMIT, look, |seen| seen.iter().all(|n| *n == 4)).await.unwrap();
    }
    let victim = cluster.of(family)[1];
    let id = PeerText::from(cluster.peers[victim].service.id());
    let mut cids = Vec::new();
    for number in 0..PINS {
        let partner = &cluster.peers[(victim + 1 + number % 3) % 4];
        let cid = identity_cid(&format!("placed {number}")).unwrap();
        let options = PinOptions {
            replication_factor_min: 2,
            replication_factor_max: 2,
            user_allocations: Some(vec![id.clone(), PeerText::from(partner.service.id())]),
            ..PinOptions::default()
        };
        let pin = cluster.peers[number % 4].pin(&cid, &options).await.unwrap();
        assert!(pin.allocations.unwrap().contains(&id));
        cids.push(cid);
    }
    cluster.until_equal(LIMIT, |pins| pins.len() == PINS).await.unwrap();
    until_settled(&cluster).await.unwrap();

    cluster.peers[victim].service.kill().unwrap();
    println!("responsible for the pins among the remaining peers: {:?}", responsible(&cluster, &cids));
    // Find the pins that are still allocated to the dead peer, and which peer is responsible for reallocating each.
    let look = async |peer: &MixedPeer| {
        let mut stay = Vec::new();
        for (cid, line) in peer.pinset()? {
            let pin: Pin = serde_json::from_str(&line)?;
            let holders = pin.allocations.unwrap_or_default();
            if holders.len() != 2 || holders.contains(&id) {
                stay.push(cid.parse()?);
            }
        }
        Ok(responsible(&cluster, &stay))
    };
    let all_moved = |stay: &[[(Family, usize); 2]]| stay.iter().flatten().all(|(_, count)| *count == 0);
    cluster.converge("all pins are repinned", LIMIT, look, all_moved).await.unwrap();
    cluster.until_equal(LIMIT, |pins| pins.len() == PINS).await.unwrap();
    until_settled(&cluster).await.unwrap();
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn expired_pins_are_removed() {
    let plan =
        Plan::new(2, 2).variable("CLUSTER_STATESYNCINTERVAL", "3s").variable("CLUSTER_CATCHUPTIMEOUT", "10s");
    let mut cluster = MixedCluster::start(&plan).await.unwrap();
    expire(&cluster, "all").await;
    // Go peers come last, because they stall if the peers that they are catching up from stop
    // (docs/interoperability.md, "Weaknesses of Go peers").
    for (family, permanent) in [(Family::Ours, 2), (Family::Go, 3)] {
        for number in cluster.of(family) {
            cluster.peers[number].service.stop().unwrap();
        }
        cluster.until_all_see(2).await.unwrap();
        expire(&cluster, &format!("without {family:?}")).await;
        for number in cluster.of(family) {
            cluster.peers[number].start_again().unwrap();
        }
        cluster.until_all_see(4).await.unwrap();
        cluster.until_equal(LIMIT, |pins| pins.len() == permanent).await.unwrap();
    }
    cluster.stop_and_compare().unwrap();
}

/// Adds expiring pins through every running peer, plus one permanent pin. Waits until the expiring pins are gone.
async fn expire(cluster: &MixedCluster, when: &str) {
    let before = cluster.until_equal(LIMIT, |_| true).await.unwrap().len();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap() + LIFE;
    let expire_at = Timestamp::from_unix(i64::try_from(now.as_secs()).unwrap(), 0);
    let peers: Vec<&MixedPeer> = cluster.running().collect();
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
fn responsible(cluster: &MixedCluster, cids: &[Cid]) -> [(Family, usize); 2] {
    [Family::Go, Family::Ours].map(|family| {
        let theirs = cids.iter().filter(|cid| responsible_for(cluster, cid) == family);
        (family, theirs.count())
    })
}

/// Returns whether a Go peer or ours is responsible for `cid`. The responsible peer is the running peer whose ID is
/// closest to the CID (reference/wire-protocol.md#duties-of-a-trusted-peer).
fn responsible_for(cluster: &MixedCluster, cid: &Cid) -> Family {
    let hash = |bytes: &[u8]| <[u8; 32]>::from(Blake2b::<U32>::digest(bytes));
    let target = hash(&cid.to_bytes());
    let distance = |peer: &&MixedPeer| {
        let id: PeerId = peer.service.id().parse().unwrap();
        let mut distance = hash(&id.to_bytes());
        distance.iter_mut().zip(target).for_each(|(byte, other)| *byte ^= other);
        distance
    };
    cluster.running().min_by_key(distance).unwrap().family
}
