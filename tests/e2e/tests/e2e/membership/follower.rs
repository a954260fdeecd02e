//! Peers in follower mode: they follow the pinset and change nothing (reference/behaviour.md#followers).

use cluster_client::{
    ClientError, Scope, TrackerStatus,
    api_types::{GlobalPinInfo, PinOptions},
};
use cluster_testkit::{
    cids::{ipfs_path, made_up_cid},
    cluster::{Cluster, pinset, statuses},
    mock_kubo::{End, Endpoint, MockKubo, Script},
    peer::{LIMIT, Mock},
    waiting::holds_within,
};
use std::time::Duration;

/// The error with which a follower refuses every write.
const REFUSAL: &str = "this peer is configured to be in follower mode. Write operations are disabled";

const FOLLOWER: usize = 1;

/// Peer 1 is a follower, and peer 0 is the only trusted peer.
async fn start(count: usize, environment: &[(&str, &str)]) -> Cluster<MockKubo> {
    let mut all = Cluster::new(&[&[("CLUSTER_MONITORPINGINTERVAL", "1s")], environment].concat()).unwrap();
    for number in 0..count {
        all.grow(Mock, &[]).unwrap();
        // A trusted follower could be assigned expired pins to remove, and would never do so.
        let trusted = all.members[0].peer.id().to_owned();
        let peer = &mut all.members[number].peer;
        peer.set_variable("CLUSTER_CRDT_TRUSTEDPEERS", &trusted);
        if number == FOLLOWER {
            peer.set_variable("CLUSTER_FOLLOWERMODE", "true");
        }
        peer.start().unwrap();
    }
    all.until_all_see(count).await.unwrap();
    all
}

async fn until(all: &Cluster<MockKubo>, what: &str, holds: impl AsyncFn() -> bool) {
    assert!(holds_within(LIMIT, holds).await, "timed out waiting for: {what}\n{}", all.logs());
}

/// Asserts that `info` contains a status for the follower only, and none for other peers.
fn assert_own(all: &Cluster<MockKubo>, info: &GlobalPinInfo) {
    let peers: Vec<String> = info.peers().map(|(peer, _)| peer.to_string()).collect();
    assert_eq!(peers, [all.members[FOLLOWER].peer.id()]);
}

fn assert_refused<T: std::fmt::Debug>(result: Result<T, ClientError>) {
    let error = result.unwrap_err();
    assert_eq!((error.code(), error.to_object().message.as_str()), (500, REFUSAL));
}

#[tokio::test]
async fn a_follower_follows_refuses_writes_and_reports_only_itself() {
    let all = start(2, &[("CLUSTER_PINRECOVERINTERVAL", "1h")]).await;
    let pinned = made_up_cid(1).unwrap();
    let failing = made_up_cid(2).unwrap();
    let other = made_up_cid(3).unwrap();
    let error = Script { end: End::Error("no such luck".to_owned()), ..Script::default() };
    all.members[FOLLOWER].ipfs.script_for(Endpoint::PinAdd, failing, error);
    all.pin(0, &pinned, &PinOptions { name: "kept".to_owned(), ..PinOptions::default() }).await.unwrap();
    all.pin(0, &failing, &PinOptions::default()).await.unwrap();
    all.members[FOLLOWER].until_tracked(&pinned, TrackerStatus::Pinned).await.unwrap();
    all.members[FOLLOWER].until_tracked(&failing, TrackerStatus::PinError).await.unwrap();
    let before = pinset(&all.members[0].client).await.unwrap();
    assert_eq!(pinset(&all.members[FOLLOWER].client).await.unwrap(), before);

    // The follower refuses writes, whether or not the CID is pinned.
    let renamed = PinOptions { name: "renamed".to_owned(), ..PinOptions::default() };
    for cid in [&pinned, &other] {
        assert_refused(all.members[FOLLOWER].client.pin(&ipfs_path(cid).unwrap(), &renamed).await);
        assert_refused(all.members[FOLLOWER].client.unpin(&ipfs_path(cid).unwrap()).await);
    }

    // On a follower, status, recover and garbage collection stay local, even with `Scope::Cluster`.
    for cid in [&pinned, &failing, &other] {
        assert_own(&all, &all.members[FOLLOWER].client.status(cid, Scope::Cluster).await.unwrap());
    }
    let listed = statuses(&all.members[FOLLOWER].client, "").await.unwrap();
    assert_eq!(listed.len(), 2);
    listed.iter().for_each(|info| assert_own(&all, info));
    let calls = all.members[0].ipfs.calls(Endpoint::PinAdd);
    assert_own(&all, &all.members[FOLLOWER].client.recover(&failing, Scope::Cluster).await.unwrap());
    all.members[FOLLOWER].until_tracked(&failing, TrackerStatus::PinError).await.unwrap();
    let mut recovered = all.members[FOLLOWER].client.recover_all(Scope::Cluster).await.unwrap();
    while let Some(info) = recovered.next().await {
        assert_own(&all, &info.unwrap());
    }
    let collected = all.members[FOLLOWER].client.collect_garbage(Scope::Cluster).await.unwrap();
    let peers: Vec<String> = collected.peer_map.unwrap_or_default().keys().map(ToString::to_string).collect();
    assert_eq!(peers, [all.members[FOLLOWER].peer.id()]);
    assert_eq!(
        (all.members[0].ipfs.calls(Endpoint::PinAdd), all.members[0].ipfs.calls(Endpoint::RepoGc)),
        (calls, 0)
    );

    // The regular peer includes the follower in cluster-wide status queries, but not in cluster-wide garbage
    // collection.
    let counted = all.members[0].client.status(&pinned, Scope::Cluster).await.unwrap();
    assert_eq!(counted.peers().count(), 2);
    let collected = all.members[0].client.collect_garbage(Scope::Cluster).await.unwrap();
    let peers: Vec<String> = collected.peer_map.unwrap_or_default().keys().map(ToString::to_string).collect();
    assert_eq!(peers, [all.members[0].peer.id()]);

    assert_eq!(pinset(&all.members[0].client).await.unwrap(), before);
    assert_eq!(pinset(&all.members[FOLLOWER].client).await.unwrap(), before);
    // The follower still applies an unpin from the trusted peer.
    all.members[0].client.unpin(&ipfs_path(&pinned).unwrap()).await.unwrap();
    all.members[FOLLOWER].until_tracked(&pinned, TrackerStatus::Unpinned).await.unwrap();
}

#[tokio::test]
async fn a_follower_leaves_expired_pins_to_others() {
    let mut all = start(2, &[("CLUSTER_STATESYNCINTERVAL", "200ms")]).await;
    let cid = made_up_cid(1).unwrap();
    let answer = all.members[0].rest("POST", &format!("/pins/ipfs/{cid}?expire-in=3s")).unwrap();
    assert_eq!(answer.status, 200, "{}", String::from_utf8_lossy(&answer.body));
    until(&all, "the follower has the pin", async || {
        all.members[FOLLOWER].client.allocation(&cid).await.is_ok()
    })
    .await;
    // Stop the other peer. If followers removed expired pins, this one would now be responsible for all of them.
    all.members[0].peer.stop().unwrap();
    until(&all, "the follower is alone", async || {
        all.members[FOLLOWER].client.id().await.unwrap().cluster_peers.unwrap_or_default().len() == 1
    })
    .await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(all.members[FOLLOWER].client.allocation(&cid).await.is_ok(), "a follower removed an expired pin");
    // The trusted peer removes the expired pin as soon as it is back.
    all.members[0].peer.start().unwrap();
    until(&all, "the pin is gone", async || all.members[FOLLOWER].client.allocation(&cid).await.is_err())
        .await;
}

#[tokio::test]
async fn a_follower_raises_no_alerts() {
    let mut all = start(3, &[("CLUSTER_PUBSUBMON_CHECKINTERVAL", "200ms")]).await;
    let lost = all.members[0].peer.id().to_owned();
    for number in [FOLLOWER, 2] {
        let client = &all.members[number].client;
        let heard = async || client.metrics("ping").await.unwrap().len() == 3;
        until(&all, "all pings are heard", heard).await;
    }
    all.members[0].peer.kill().unwrap();
    let alerted = async |number: usize| -> bool {
        let alerts = all.members[number].client.alerts().await.unwrap();
        alerts.iter().any(|alert| alert.metric.peer.to_string() == lost)
    };
    until(&all, "the ordinary peer has an alert", async || alerted(2).await).await;
    until(&all, "the follower has missed the ping", async || {
        all.members[FOLLOWER].client.metrics("ping").await.unwrap().len() < 3
    })
    .await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(all.members[FOLLOWER].client.alerts().await.unwrap().is_empty());
}
