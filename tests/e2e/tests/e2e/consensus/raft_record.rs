//! Tests the file `raft-starts` beside the store, by which a voter knows that its store is lost or an old copy.
#![cfg(target_os = "linux")]

use super::raft_trouble::{copy, refused};
use cluster_testkit::{cluster::Cluster, mock_kubo::MockKubo, service::Service};
use std::fs;

fn raft_record(peer: &Service) -> String {
    fs::read_to_string(peer.base().join("raft-starts")).unwrap_or_default()
}

async fn until_members_are_recorded(cluster: &Cluster<MockKubo>) {
    cluster
        .until("all have recorded the others", async |number| {
            raft_record(&cluster.members[number].peer).contains("with-others")
        })
        .await;
}

async fn three_voters_with_a_pin() -> Cluster<MockKubo> {
    let cluster = Cluster::with_raft(3).await;
    cluster.pin_number(0, 0).await.unwrap();
    cluster.until_pins(1).await;
    cluster
}

fn stop_all(cluster: &mut Cluster<MockKubo>) {
    cluster.members.iter_mut().for_each(|member| member.peer.stop().unwrap());
}

/// Starts the first voter, which has lost its store, before the others. It must get the pin from them.
async fn assert_first_waits_for_the_others(cluster: &mut Cluster<MockKubo>) {
    let lost = &mut cluster.members[0].peer;
    lost.start().unwrap();
    assert!(lost.log_with("has lost its store").contains("waits for its cluster"));
    assert!(!cluster.health(0).await.ready);
    cluster.members[1..].iter_mut().for_each(|member| member.peer.start().unwrap());
    cluster.until_ready(3).await;
    cluster.until_pins(1).await;
}

/// As after a power cut, the others start later than the voter that has lost its store.
#[tokio::test]
async fn a_voter_that_has_lost_its_store_waits_for_its_cluster() {
    let mut cluster = three_voters_with_a_pin().await;
    stop_all(&mut cluster);
    let lost = &mut cluster.members[0].peer;
    let store = lost.base().join("store");
    let earlier = lost.base().join("store.old.0");
    copy(&store, &earlier);
    lost.start().and_then(|()| lost.stop()).unwrap();
    copy(&earlier, &store);
    assert!(refused(lost).contains("is an old copy"));

    // An earlier store beside it does not make the loss a cleanup.
    fs::remove_dir_all(&store).unwrap();
    assert_first_waits_for_the_others(&mut cluster).await;

    // Only the operator can tell that no peer has the state any more.
    stop_all(&mut cluster);
    fs::remove_dir_all(&store).unwrap();
    let lost = &mut cluster.members[0].peer;
    lost.start().and_then(|()| lost.stop()).unwrap();
    lost.run(&["state", "cleanup", "--force"]).unwrap();
    lost.start().unwrap();
    cluster.pin_at_last(0, 1).await;
    assert_eq!(cluster.pinset(0).await.len(), 1);
}

#[tokio::test]
async fn a_voter_that_has_lost_its_store_and_its_peerstore_waits_for_its_cluster() {
    let mut cluster = three_voters_with_a_pin().await;
    until_members_are_recorded(&cluster).await;
    stop_all(&mut cluster);
    let lost = &mut cluster.members[0].peer;
    fs::remove_dir_all(lost.base().join("store")).unwrap();
    fs::remove_file(lost.base().join("peerstore")).unwrap();
    // A start without a cluster must not erase what is known of the members.
    lost.start().and_then(|()| lost.stop()).unwrap();
    assert_first_waits_for_the_others(&mut cluster).await;
}

#[tokio::test]
async fn a_voter_counts_while_it_runs_and_when_it_stops() {
    let mut cluster = Cluster::with_raft(3).await;
    until_members_are_recorded(&cluster).await;
    let before = raft_record(&cluster.members[0].peer);
    cluster.pin_number(0, 0).await.unwrap();
    cluster.until("the change is counted", async |_| raft_record(&cluster.members[0].peer) != before).await;

    let voter = &mut cluster.members[0].peer;
    let store = voter.base().join("store");
    let earlier = voter.base().join("earlier");
    let running = raft_record(voter);
    voter.stop().unwrap();
    assert_ne!(raft_record(voter), running);

    // A crash between the two writes leaves the file behind the store.
    fs::write(voter.base().join("raft-starts"), running).unwrap();
    copy(&store, &earlier);
    voter.start().and_then(|()| voter.stop()).unwrap();
    copy(&earlier, &store);
    assert!(refused(voter).contains("is an old copy"));
}

#[tokio::test]
async fn a_store_from_before_a_resync_is_an_old_copy() {
    let mut cluster = three_voters_with_a_pin().await;
    until_members_are_recorded(&cluster).await;
    let voter = &mut cluster.members[1].peer;
    voter.stop().unwrap();
    let store = voter.base().join("store");
    let earlier = voter.base().join("earlier");
    copy(&store, &earlier);
    fs::remove_dir_all(&store).unwrap();
    voter.start().unwrap();
    cluster.until_ready(3).await;
    cluster.until_pins(1).await;

    let voter = &mut cluster.members[1].peer;
    voter.stop().unwrap();
    copy(&earlier, &store);
    assert!(refused(voter).contains("is an old copy"));
}

#[tokio::test]
async fn a_restored_backup_of_the_store_is_no_old_copy() {
    let mut cluster = three_voters_with_a_pin().await;
    until_members_are_recorded(&cluster).await;
    let backup = cluster.members[0].path("backup").display().to_string();
    let voter = &mut cluster.members[0].peer;
    voter.stop().unwrap();
    voter.run(&["state", "backup", &backup]).unwrap();
    voter.start().unwrap();
    stop_all(&mut cluster);

    let voter = &mut cluster.members[0].peer;
    voter.run(&["state", "restore", "--force", &backup]).unwrap();
    voter.start().unwrap();
    cluster.pin_at_last(0, 1).await;
    assert_eq!(cluster.pinset(0).await.len(), 2);
}
