//! Tests that trusted peers remove expired pins and reallocate the pins of a dead peer, even if the peer primarily
//! responsible for a pin fails to act. Uses real peers and real Kubos.

use cluster_client::{
    Cid,
    api_types::{PeerText, Pin, PinOptions, Timestamp},
    parse_peer_id,
};
use cluster_testkit::{
    cids::{identity_cid, made_up_cid},
    cluster::{Cluster, pinset},
    kubo::Kubo,
    peer::LIMIT,
    waiting::holds_within,
};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

/// Switches a member to follower mode. It stays trusted, but no longer removes expired pins or reallocates pins.
async fn make_follower(cluster: &mut Cluster<Kubo>, number: usize) {
    let peer = &mut cluster.members[number].peer;
    peer.stop().unwrap();
    peer.set_variable("CLUSTER_FOLLOWERMODE", "true");
    cluster.members[number].start_again().unwrap();
    let all = cluster.members.len();
    cluster.until_all_see(all).await.unwrap();
}

#[tokio::test]
async fn expired_pins_are_removed_soon_whoever_is_responsible() {
    let mut cluster = Cluster::with_kubos(3, &[]).await.unwrap();
    make_follower(&mut cluster, 2).await;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    // Two pins must survive: one that never expires, and one whose expiry is postponed.
    let lasting = made_up_cid(30).unwrap();
    cluster.pin(0, &lasting, &PinOptions::default()).await.unwrap();
    // Each pin gets its own time, since a slow machine may need longer for all of them. The last one is postponed.
    let mut ends = now;
    for number in (0..30).rev() {
        let expiry = Duration::from_secs(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() + 6);
        let temporary = PinOptions { expire_at: timestamp(expiry), ..PinOptions::default() };
        cluster.pin(0, &made_up_cid(number).unwrap(), &temporary).await.unwrap();
        if number > 0 {
            ends = expiry;
        }
    }
    let longer =
        PinOptions { expire_at: timestamp(now + Duration::from_secs(3600)), ..PinOptions::default() };
    let prolonged = made_up_cid(0).unwrap();
    let has_arrived = || async { cluster.members[1].client.allocation(&prolonged).await.ok() };
    cluster_testkit::waiting::until("the second peer has the pin", has_arrived).await;
    cluster.pin(1, &prolonged, &longer).await.unwrap();
    let stay = BTreeSet::from([lasting.to_string(), prolonged.to_string()]);
    cluster
        .converge("what has expired is gone", async |member| {
            let left: BTreeSet<String> = pinset(&member.client).await?.into_keys().collect();
            Ok((left == stay, format!("{} are left", left.len())))
        })
        .await
        .unwrap();
    // Expired pins are removed promptly, but not early. (Go IPFS Cluster checks only every five minutes.)
    let gone = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    assert!(gone >= ends);
    let by: Vec<String> = cluster.members[..2].iter().map(|member| member.peer.log_text()).collect();
    for (number, log) in by.iter().enumerate() {
        assert!(log.contains("unpinning an expired pin"), "peer {number} removed no expired pin");
    }
    assert!(!cluster.members[2].peer.log_text().contains("unpinning an expired pin"));
}

fn timestamp(at: Duration) -> Timestamp {
    Timestamp::from_unix(i64::try_from(at.as_secs()).unwrap(), 0)
}

async fn allocations(cluster: &Cluster<Kubo>, cid: &Cid) -> BTreeSet<String> {
    let pin: Pin = cluster.members[0].client.allocation(cid).await.unwrap();
    pin.allocations.unwrap_or_default().iter().map(ToString::to_string).collect()
}

#[tokio::test]
async fn pins_of_a_lost_peer_get_all_their_copies_back() {
    let environment = [
        ("CLUSTER_REPINGRACEPERIOD", "1s"),
        ("CLUSTER_MONITORPINGINTERVAL", "1s"),
        ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s"),
        ("CLUSTER_TAGS_METRICTTL", "3s"),
        ("CLUSTER_DISK_METRICTTL", "3s"),
    ];
    let mut cluster = Cluster::with_kubos(4, &environment).await.unwrap();
    make_follower(&mut cluster, 2).await;
    cluster.until_all_can_allocate().await.unwrap();
    let twice = PinOptions { replication_factor_min: 2, replication_factor_max: 2, ..PinOptions::default() };
    let enough = PinOptions { replication_factor_min: 1, ..twice.clone() };
    let lost = cluster.members[3].peer.id().to_owned();
    let wants_lost = |options: &PinOptions| PinOptions {
        user_allocations: Some(vec![PeerText::from(&parse_peer_id(&lost).unwrap())]),
        ..options.clone()
    };
    let mut cids: Vec<Cid> = (0..24).map(|number| identity_cid(&format!("duty {number}")).unwrap()).collect();
    for cid in &cids {
        cluster.pin(0, cid, &wants_lost(&twice)).await.unwrap();
        assert!(allocations(&cluster, cid).await.contains(&lost));
    }
    cids.push(identity_cid("its minimum is left").unwrap());
    cluster.pin(0, &cids[24], &wants_lost(&enough)).await.unwrap();
    cluster
        .converge("all pins are everywhere", async |member| {
            let seen = pinset(&member.client).await?.len();
            Ok((seen == 25, format!("{seen}")))
        })
        .await
        .unwrap();

    cluster.members[3].peer.kill().unwrap();
    let died = Instant::now();
    cluster
        .converge("others hold what it held", async |member| {
            let mut left = 0;
            for cid in &cids {
                let pin = member.client.allocation(cid).await?;
                let now: BTreeSet<String> =
                    pin.allocations.unwrap_or_default().iter().map(ToString::to_string).collect();
                left += usize::from(now.len() != 2 || now.contains(&lost));
            }
            Ok((left == 0, format!("{left} are left")))
        })
        .await
        .unwrap();
    println!("repinned {:?} after the kill", died.elapsed());
    for member in cluster.members.iter().filter(|member| member.peer.id() != lost) {
        let mut lacking = Vec::new();
        for cid in &cids {
            if allocations(&cluster, cid).await.contains(member.peer.id()) {
                lacking.push(cid.to_string());
            }
        }
        let holds_all = async || {
            let held = member.ipfs.pins("recursive").unwrap();
            lacking.retain(|cid| !held.contains(cid));
            lacking.is_empty()
        };
        assert!(holds_within(LIMIT, holds_all).await, "{} does not hold {lacking:?}", member.name());
    }
    assert!(!cluster.members[2].peer.log_text().contains("moving copies"), "a follower plans nothing");
}
