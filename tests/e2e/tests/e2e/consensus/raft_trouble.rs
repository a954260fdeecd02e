//! Tests failures of Raft peers: a full disk, damaged files, another cluster's folder, a duplicate identity. The error
//! must say what to do, no acknowledged change may be lost, and the other peers must keep working.
#![cfg(target_os = "linux")]

use super::raft::code;
use cluster_client::{ClientError, api_types::PinOptions};
use cluster_testkit::{
    cids::{ipfs_path, made_up_cid},
    cluster::{Cluster, pinset, random_secret},
    files::files_below,
    mock_kubo::MockKubo,
    peer::{LIMIT, Mock, TestPeer},
    service::Service,
    small_disk::SmallDisk,
    stored::{Damage, damage_raft_entry, leave_half_a_snapshot, raft_entries},
};
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Instant,
};

/// Starts a peer that must refuse to start, and returns the last line of its error.
pub(super) fn refused(peer: &mut Service) -> String {
    let error = peer.start().expect_err("the peer starts, but must refuse").to_string();
    error.lines().last().unwrap_or_default().to_owned()
}

/// Asserts that the error message `said` tells the operator how to recover from a damaged store.
fn assert_remedy(said: &str) {
    assert!(said.starts_with("error "), "{said}");
    for word in ["peers rm", "state cleanup", "--bootstrap", "Do not restore a backup"] {
        assert!(said.contains(word), "the error does not mention {word:?}: {said}");
    }
}

/// Follows the advice in the damaged-store error: removes the member, cleans its state, and lets it rejoin.
async fn join_again(cluster: &mut Cluster<MockKubo>, number: usize, through: usize) {
    let id = cluster.members[number].peer.id().parse().unwrap();
    cluster.client(through).remove_peer(&id, false).await.unwrap();
    cluster.members[number].peer.run(&["state", "cleanup", "--force"]).unwrap();
    let address = cluster.members[through].peer.swarm_address().to_owned();
    cluster.members[number].peer.join(&[&address]);
    cluster.members[number].peer.start().unwrap();
}

pub(super) fn copy(from: &Path, to: &Path) {
    if to.exists() {
        fs::remove_dir_all(to).unwrap();
    }
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

/// Returns the newest journal file of a peer's store.
fn journal(base: &Path) -> PathBuf {
    let files = files_below(&base.join("store")).unwrap().into_iter();
    files.filter(|path| path.extension().is_some_and(|extension| extension == "jnl")).max().unwrap()
}

#[tokio::test]
async fn a_peer_with_a_damaged_raft_log_refuses_to_start() {
    let mut cluster = Cluster::with_raft(3).await;
    for number in 0..12 {
        cluster.pin_number(0, number).await.unwrap();
    }
    cluster.until_pins(12).await;
    let lost = (cluster.leader(0).await + 1) % 3;
    let other = (lost + 1) % 3;
    cluster.members[lost].peer.stop().unwrap();
    let store = cluster.members[lost].peer.base().join("store");
    let whole = cluster.members[lost].peer.base().join("whole");
    copy(&store, &whole);
    let entries = raft_entries(cluster.members[lost].peer.base()).unwrap();
    let last = entries[entries.len() - 1];
    let middle = entries[entries.len() / 2];
    for (index, damage) in [
        (last, Damage::Remove),
        (middle, Damage::Remove),
        (last, Damage::Flip),
        (middle, Damage::Flip),
        (last, Damage::Halve),
    ] {
        copy(&whole, &store);
        damage_raft_entry(cluster.members[lost].peer.base(), index, damage).unwrap();
        let said = refused(&mut cluster.members[lost].peer);
        let what = if damage == Damage::Remove { "is missing" } else { "cannot be read" };
        assert!(said.contains(&format!("entry {index} {what}")), "{damage:?} of {index}: {said}");
        assert_remedy(&said);
        // `recover-from-lost-majority` must reject the damaged Raft log too.
        let recovery = ["state", "raft", "recover-from-lost-majority", "--force"];
        let recovered = cluster.members[lost].peer.command(&recovery).unwrap();
        assert!(!recovered.status.success());
        let said = String::from_utf8_lossy(&recovered.stderr).into_owned();
        assert!(said.contains(&format!("entry {index} {what}")), "{said}");
    }
    cluster.pin_number(other, 12).await.unwrap();
    // With the undamaged store restored, the peer starts.
    copy(&whole, &store);
    cluster.members[lost].peer.start().unwrap();
    cluster.until_ready(3).await;
    cluster.until_pins(13).await;
}

#[tokio::test]
async fn a_damaged_journal_is_refused_and_an_incomplete_last_batch_is_not() {
    let mut cluster = Cluster::with_raft(3).await;
    for number in 0..12 {
        cluster.pin_number(0, number).await.unwrap();
    }
    cluster.until_pins(12).await;
    let lost = (cluster.leader(0).await + 1) % 3;
    cluster.members[lost].peer.kill().unwrap();
    let journal = journal(cluster.members[lost].peer.base());
    let whole = fs::read(&journal).unwrap();
    let end = whole.iter().rposition(|byte| *byte != 0).unwrap() + 1;
    let mut damaged = whole.clone();
    damaged[end / 2] ^= 1;
    fs::write(&journal, &damaged).unwrap();
    let said = refused(&mut cluster.members[lost].peer);
    assert!(said.contains("damaged at") && said.contains(journal.to_str().unwrap()), "{said}");
    assert_remedy(&said);
    assert_eq!(fs::read(&journal).unwrap(), damaged, "the damaged journal was changed");
    // A kill can leave a partly written batch at the end of the journal. This must not count as corruption.
    let mut torn = whole.clone();
    let begun = whole[..64.min(end)].to_vec();
    torn.splice(end..(end + begun.len()).min(torn.len()), begun);
    fs::write(&journal, &torn).unwrap();
    cluster.members[lost].peer.start().unwrap();
    cluster.until_ready(3).await;
    cluster.until_pins(12).await;
    // With a damaged journal, the peer can rejoin by following the advice in the error.
    cluster.members[lost].peer.kill().unwrap();
    fs::write(&journal, &damaged).unwrap();
    assert_remedy(&refused(&mut cluster.members[lost].peer));
    join_again(&mut cluster, lost, (lost + 1) % 3).await;
    cluster.until_ready(3).await;
    cluster.until_pins(12).await;
}

#[tokio::test]
async fn a_peer_recovers_from_a_partly_received_snapshot_but_not_from_a_damaged_one() {
    let mut cluster = Cluster::with_raft(3).await;
    cluster.pin_number(0, 0).await.unwrap();
    cluster.until_pins(1).await;
    let lost = (cluster.leader(0).await + 1) % 3;
    let other = (lost + 1) % 3;
    cluster.members[lost].peer.stop().unwrap();
    // Simulate a kill during a snapshot transfer: the peer requests the whole snapshot again.
    leave_half_a_snapshot(cluster.members[lost].peer.base(), false).unwrap();
    cluster.members[lost].peer.start().unwrap();
    cluster.until_ready(3).await;
    cluster.until_pins(1).await;
    // Simulate a kill during the installation of a snapshot that has a damaged part. The pinset is half replaced, and
    // the installation cannot be finished.
    cluster.members[lost].peer.stop().unwrap();
    leave_half_a_snapshot(cluster.members[lost].peer.base(), true).unwrap();
    let said = refused(&mut cluster.members[lost].peer);
    assert!(said.contains("part 0 of a snapshot cannot be read"), "{said}");
    assert_remedy(&said);
    cluster.pin_number(other, 1).await.unwrap();
    join_again(&mut cluster, lost, other).await;
    cluster.until_ready(3).await;
    cluster.until_pins(2).await;
}

/// The voter lost its disk, was not removed from the cluster, and is started with `--bootstrap`.
#[tokio::test]
async fn a_voter_with_an_emptied_store_votes_again_once_it_is_up_to_date() {
    restart_with_empty_store(1, true).await;
}

/// Without `--bootstrap`, a voter must remember the other peers. That is hardest for the founder, which never dialled them.
#[tokio::test]
async fn the_first_peer_with_an_emptied_store_forms_no_cluster_of_its_own() {
    restart_with_empty_store(0, false).await;
}

async fn restart_with_empty_store(lost: usize, joins: bool) {
    let mut cluster = Cluster::with_raft(3).await;
    for number in 0..5 {
        cluster.pin_number(0, number).await.unwrap();
    }
    cluster.until_pins(5).await;
    let other = (lost + 1) % 3;
    cluster.members[lost].peer.kill().unwrap();
    cluster.pin_at_last(other, 5).await;
    cluster.members[lost].peer.run(&["state", "cleanup", "--force"]).unwrap();
    let address = cluster.members[other].peer.swarm_address().to_owned();
    let addresses = [address.as_str()];
    cluster.members[lost].peer.join(if joins { &addresses } else { &[] });
    cluster.members[lost].peer.start().unwrap();
    cluster.until_ready(3).await;
    cluster.until_pins(6).await;
    cluster
        .until("all vote", async |number| {
            cluster.health(number).await.members.iter().filter(|member| member.role == "voter").count() == 3
        })
        .await;
    assert!(
        cluster.members[lost]
            .peer
            .log_with("an empty store")
            .contains("this peer started with an empty store")
    );
    let log = cluster.members[other].peer.log_text() + &cluster.members[(other + 1) % 3].peer.log_text();
    assert!(log.contains("another member restarted with an empty store"), "{log}");
    cluster.pin_number(lost, 6).await.unwrap();
    // The recovered peer votes again: with another peer killed, the cluster still has a majority.
    cluster.members[other].peer.kill().unwrap();
    cluster.pin_at_last(lost, 7).await;
    cluster.members[other].peer.start().unwrap();
    cluster.until_ready(3).await;
    cluster.until_pins(8).await;
}

/// Pins with a long name, to fill the disk sooner.
async fn pin_long(cluster: &Cluster<MockKubo>, number: usize, cid: u64) -> Result<(), ClientError> {
    let cid = made_up_cid(cid).unwrap();
    let options = PinOptions { name: format!("{cid} ").repeat(100), ..PinOptions::default() };
    cluster.client(number).pin(&ipfs_path(&cid).unwrap(), &options).await.map(drop)
}

/// Pins through peer `through` until peer `full` reports a failure. Returns the acknowledged pins.
async fn until_failed(cluster: &Cluster<MockKubo>, through: usize, full: usize, from: u64) -> Vec<u64> {
    let deadline = Instant::now() + LIMIT;
    let mut acknowledged = Vec::new();
    for cid in from.. {
        if pin_long(cluster, through, cid).await.is_ok() {
            acknowledged.push(cid);
        }
        if cid % 8 == 0 && cluster.health(full).await.state == "failed" {
            break;
        }
        assert!(Instant::now() < deadline, "the disk never filled up\n{}", cluster.logs());
    }
    acknowledged
}

async fn all_there(cluster: &Cluster<MockKubo>, number: usize, acknowledged: &[u64]) {
    let there = cluster.pinset(number).await;
    for cid in acknowledged {
        let cid = made_up_cid(*cid).unwrap().to_string();
        assert!(there.contains_key(&cid), "{cid} was acknowledged, but peer {number} does not have it");
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_voter_with_a_full_disk_pauses_and_the_others_continue() {
    let disk = SmallDisk::mount(160).unwrap();
    let mut cluster = Cluster::with_raft(2).await;
    let on_disk = cluster.make_in(Some(&disk.folder().join("peer")), Mock, &[]).unwrap();
    cluster.members.push(on_disk.started().unwrap());
    cluster.until_ready(3).await;
    let full = 2;
    let mut acknowledged = Vec::new();
    for round in 0..2 {
        if round == 1 {
            // Force peer `full` to lead by making it the only voter. It stays leader when the others become voters
            // again.
            let id = |number: usize| cluster.members[number].peer.id().parse().unwrap();
            let client = cluster.client(full);
            for (number, votes) in [(0, false), (1, false), (0, true), (1, true)] {
                client.set_voter(&id(number), votes).await.unwrap();
            }
            cluster.until_ready(3).await;
            assert_eq!(cluster.leader(0).await, full);
        } else {
            assert_ne!(cluster.leader(0).await, full);
        }
        disk.fill(256 * 1024).unwrap();
        acknowledged.extend(until_failed(&cluster, 0, full, round * 100_000 + 1).await);
        // The peer with the full disk refuses requests, states the reason, and changes nothing.
        cluster
            .until("the peer reports the full disk", async |number| {
                number != full || cluster.health(full).await.error.contains("free some space")
            })
            .await;
        let refused = cluster.pin_number(full, 7_000_000 + round).await.unwrap_err();
        let said = refused.to_string();
        assert!(refused.code() == 429 && said.contains("free some space"), "{said}");
        let unread = cluster.client(full).allocations("").await.map(drop);
        assert_eq!(code(unread), 503);
        // The other peers keep accepting pins.
        cluster.pin_at_last(0, 8_000_000 + round).await;
        cluster.pin_number(1, 9_000_000 + round).await.unwrap();
        assert_ne!(cluster.leader(0).await, full);
        acknowledged.extend([8_000_000 + round, 9_000_000 + round]);
        all_there(&cluster, 0, &acknowledged).await;
        // Once disk space is freed, the peer recovers without a restart.
        disk.free().unwrap();
        cluster.until_ready(3).await;
        cluster.pin_at_last(full, 10_000_000 + round).await;
        acknowledged.push(10_000_000 + round);
        all_there(&cluster, full, &acknowledged).await;
    }
    // The acknowledged pins survive a kill, and no peer has the refused pins.
    cluster.members[full].peer.kill().unwrap();
    cluster.members[full].peer.start().unwrap();
    cluster.until_ready(3).await;
    let all = pinset(&cluster.strong(0).await).await.unwrap();
    cluster.until_pins(all.len()).await;
    assert_eq!(cluster.pinset(full).await, all);
    for round in 0..2 {
        assert!(!all.contains_key(&made_up_cid(7_000_000 + round).unwrap().to_string()));
    }
    cluster.members[full].peer.stop().unwrap();
    cluster.members[full].peer.run(&["state", "check"]).unwrap();
}

/// Starts two clusters of one peer each, with the same secret.
async fn two_clusters() -> Cluster<MockKubo> {
    let mut both = Cluster::with_raft(1).await;
    let other = &mut both.grow(Mock, &[]).unwrap().peer;
    other.join(&[]);
    other.start().unwrap();
    both.until_ready(1).await;
    for number in 0..2u64 {
        for cid in 0..3 {
            both.pin_number(number as usize, number * 100 + cid).await.unwrap();
        }
    }
    both
}

/// Extracts the cluster ID from the error message `said`. `behind` is the text that precedes the ID.
fn cluster_id_in(said: &str, behind: &str) -> String {
    let rest = said.split(behind).nth(1).unwrap_or_else(|| panic!("{behind:?} is not in {said}"));
    rest.chars().take_while(char::is_ascii_hexdigit).collect()
}

#[tokio::test]
async fn peers_of_different_clusters_refuse_each_other() {
    let mut both = two_clusters().await;
    let pins = [both.pinset(0).await, both.pinset(1).await];
    both.members[1].peer.stop().unwrap();
    let address = both.members[0].peer.swarm_address().to_owned();
    both.members[1].peer.join(&[&address]);
    both.members[1].peer.start().unwrap();
    both.until("both report the other cluster", async |number| {
        let said = both.health(number).await.error;
        said.contains("data folder belongs to cluster") && said.contains("state cleanup")
    })
    .await;
    let said = [both.health(0).await.error, both.health(1).await.error];
    let theirs = "data folder belongs to cluster ";
    let ours = "that of this peer to ";
    let ids = cluster_id_in(&said[0], theirs);
    assert!(ids.len() == 32, "{said:?}");
    assert_eq!(ids, cluster_id_in(&said[1], ours));
    assert_eq!(cluster_id_in(&said[0], ours), cluster_id_in(&said[1], theirs));
    assert_ne!(ids, cluster_id_in(&said[1], theirs));
    both.until("the joining peer logs the failure", async |number| {
        number == 0 || both.members[1].peer.log_text().contains("cannot join the cluster yet")
    })
    .await;
    // Each peer re-elects itself and carries on as a single-peer cluster.
    both.until("each leads its own cluster", async |number| {
        let health = both.health(number).await;
        health.ready && health.members.len() == 1
    })
    .await;
    for (number, pins) in pins.iter().enumerate() {
        assert_eq!(both.pinset(number).await, *pins);
        both.pin_number(number, 1000 + number as u64).await.unwrap();
        assert_eq!(both.pinset(number).await.len(), 4);
        let log = both.members[number].peer.log_text();
        assert!(log.contains(theirs) && log.contains(&ids), "{log}");
    }
    // After following the advice in the error, the second peer can join the first.
    both.members[1].peer.stop().unwrap();
    both.members[1].peer.run(&["state", "cleanup", "--force"]).unwrap();
    both.members[1].peer.start().unwrap();
    both.until_ready(2).await;
    both.until_pins(4).await;
    assert_eq!(both.pinset(1).await, both.pinset(0).await);
}

#[tokio::test]
async fn a_peer_with_another_secret_cannot_join_and_the_log_says_why() {
    let mut both = Cluster::with_raft(1).await;
    both.template.secret = Some(random_secret().unwrap());
    both.grow(Mock, &[]).unwrap().peer.start().unwrap();
    both.until("both log the different secret", async |number| {
        let log = both.members[number].peer.log_text();
        log.contains("cluster.secret") && (number == 0 || log.contains("cannot join the cluster yet"))
    })
    .await;
    assert!(both.health(0).await.members.len() == 1 && both.health(1).await.members.is_empty());
    assert!(both.pin_number(0, 1).await.is_ok());
    assert_eq!(code(both.pin_number(1, 1).await), 429);
}

/// A second process runs on a copy of a Raft follower's folder, while the follower is running.
#[tokio::test]
async fn two_processes_with_one_identity_are_excluded_until_one_stops() {
    run_a_copy(false).await;
}

/// A second process runs on a copy of the leader's folder, while the leader is running.
#[tokio::test]
async fn the_leader_and_its_copy_are_excluded_until_one_stops() {
    run_a_copy(true).await;
}

async fn run_a_copy(leads: bool) {
    let mut cluster = Cluster::with_raft(3).await;
    for number in 0..5 {
        cluster.pin_number(0, number).await.unwrap();
    }
    cluster.until_pins(5).await;
    // Copy every peer's store: which copy is needed depends on who becomes leader after the restart.
    for TestPeer { peer, .. } in &mut cluster.members {
        peer.stop().unwrap();
        copy(&peer.base().join("store"), &peer.base().join("copied"));
    }
    for TestPeer { peer, .. } in &mut cluster.members {
        peer.start().unwrap();
    }
    cluster.until_ready(3).await;
    let leader = cluster.leader(0).await;
    let twice = if leads { leader } else { (leader + 1) % 3 };
    let others = [(twice + 1) % 3, (twice + 2) % 3];
    let base = cluster.members[twice].peer.base().to_owned();
    let state = base.join("copied");
    let identity = serde_json::from_slice(&fs::read(base.join("identity.json")).unwrap()).unwrap();
    let address = cluster.members[others[0]].peer.swarm_address().to_owned();
    let twin = &mut cluster.grow(Mock, &[]).unwrap().peer;
    twin.set_identity(&identity).unwrap();
    twin.join(&[&address]);
    copy(&state, &twin.base().join("store"));
    twin.start().unwrap();
    let beside = 3;
    cluster
        .until("both know that they are excluded", async |number| {
            if number != twice && number != beside {
                return true;
            }
            let Ok(health) = cluster.client(number).raft_health().await else { return false };
            health.state == "failed" && health.error.contains("with the identity of this peer")
        })
        .await;
    // The peer that detected the duplicate identity also reports it, and logs an address.
    let said = cluster.health(others[0]).await.error + &cluster.health(others[1]).await.error;
    assert!(said.contains("two processes run with its identity"), "{said}");
    assert!(said.contains(cluster.members[twice].peer.id()), "{said}");
    let log = cluster.members[others[0]].peer.log_text() + &cluster.members[others[1]].peer.log_text();
    // Accept the address of either process: the peer is only sure to know the address of whichever sent the last
    // message.
    let ports = [twice, beside]
        .map(|number| cluster.members[number].peer.swarm_address().split('/').nth(4).unwrap().to_owned());
    let lines = log.lines().filter(|line| line.contains("two processes run with one identity"));
    assert!(lines.into_iter().any(|line| ports.iter().any(|port| line.contains(port))), "{ports:?}: {log}");
    for number in [twice, beside] {
        let client = cluster.client(number);
        assert_eq!(code(client.allocations("").await.map(drop)), 503);
        let refused = cluster.pin_number(number, 500).await.unwrap_err();
        assert!(refused.to_string().contains("with the identity of this peer"), "{refused}");
    }
    // The other peers keep accepting pins.
    cluster.pin_at_last(others[0], 5).await;
    cluster.pin_at_last(others[1], 6).await;
    // Stop the process that runs with the duplicated identity, and restart the original peer.
    cluster.members[beside].peer.stop().unwrap();
    cluster.members.pop();
    cluster.members[twice].peer.stop().unwrap();
    cluster.members[twice].peer.start().unwrap();
    cluster.until_ready(3).await;
    cluster.until_pins(7).await;
    cluster
        .until("no peer reports an error", async |number| cluster.health(number).await.error.is_empty())
        .await;
    let all = cluster.pinset(0).await;
    assert_eq!((cluster.pinset(1).await, cluster.pinset(2).await), (all.clone(), all));
}
