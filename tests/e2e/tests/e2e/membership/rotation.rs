//! `secret rotate` and `secret retire` (reference/trust.md#rotating-the-secret).

use cluster_e2e::{
    hostile::RawPeer,
    operator::{script, until_ok},
};
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL},
    files::files_below,
    peer::{Holder::Node, TestPeer},
};
use std::{
    fs,
    sync::atomic::{AtomicBool, Ordering::SeqCst},
    thread,
    time::Duration,
};
use tokio::time::timeout;

/// Adds a file through `from`, and waits until `to` has its pin.
pub(super) fn add_reaches(from: &TestPeer, to: &TestPeer) -> String {
    let cid = script(from, "head -c 99 /dev/urandom >file; ctl add -Q --local file").ok();
    to.until("the pin has arrived", || Ok(to.ctl(&["pin", "ls", &cid]).is_ok())).unwrap();
    cid
}

async fn assert_admits(peer: &TestPeer, secret: &str) {
    RawPeer::meet(secret, peer.peer.swarm_address()).await.unwrap();
}

/// A stranger that is not admitted never hears of the peer's topics.
async fn refuses(peer: &TestPeer, secret: &str) -> bool {
    !matches!(
        timeout(Duration::from_secs(2), RawPeer::meet(secret, peer.peer.swarm_address())).await,
        Ok(Ok(_))
    )
}

async fn peers_rotate_while_clients_work(consensus: &'static str) {
    let variables = [WATCHFUL[0], WATCHFUL[1], ("CLUSTER_DISK_METRICTTL", "10s")];
    let mut cluster = Cluster::start(consensus, &[Node; 3], &variables).unwrap();
    let old = cluster.secret().to_owned();
    cluster.members[2].peer.stop().unwrap();
    let first = &cluster.members[0];
    let second = &cluster.members[1];
    let is_done = AtomicBool::new(false);
    first.until_offers(2).and_then(|()| second.until_offers(2)).unwrap();
    let rotated = thread::scope(|threads| {
        threads.spawn(|| {
            while !is_done.load(SeqCst) {
                script(second, "head -c 99 /dev/urandom >work; ctl add --replication 2 work").ok();
            }
        });
        let rotated = script(first, "ctl secret rotate");
        is_done.store(true, SeqCst);
        rotated
    });
    assert!(rotated.ok().contains("SILENT") && refuses(first, &old).await);
    script(second, "ctl secret retire").fails_with(cluster.id(2));
    let advice = script(&cluster.members[2], "service doctor || true").ok();
    assert!(
        advice.contains("fetches the new one when it starts") && !advice.contains("(unreachable)"),
        "{advice}"
    );

    cluster.members[2].peer.start().unwrap();
    until_ok(&cluster.members[1], "ctl secret retire");
    let new = script(&cluster.members[2], "ctl secret export new; cat new").ok();
    cluster.members.iter_mut().for_each(|member| member.peer.kill().unwrap());
    cluster.members.iter_mut().for_each(|member| member.peer.launch().unwrap());
    cluster.members.iter_mut().for_each(|member| member.peer.until_it_answers().unwrap());
    until_ok(&cluster.members[2], "ctl pin add --no-status bafkqaaa");
    add_reaches(&cluster.members[2], &cluster.members[0]);
    for member in &cluster.members {
        assert!(refuses(member, &old).await);
        assert_admits(member, &new).await;
        let has_secret =
            |file: &_| fs::read(file).is_ok_and(|bytes| bytes.windows(64).any(|it| it == new.as_bytes()));
        let files = Vec::from_iter(files_below(member.peer.base()).unwrap().into_iter().filter(has_secret));
        assert_eq!(files, [member.peer.base().join("keyring.json")]);
        assert!(!member.peer.log_text().contains(&new));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_secret_rotates_with_the_merkle_crdt() {
    peers_rotate_while_clients_work("crdt").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_secret_rotates_with_raft() {
    peers_rotate_while_clients_work("raft").await;
}

#[test]
fn a_removed_peer_gets_no_new_secret_and_old_backups_still_open() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let [host, removed] = &mut cluster.members[..] else { unreachable!() };
    let cid = add_reaches(host, removed);
    let remove = format!("ctl peers rm --forget --force {}", removed.peer.id());
    let said =
        script(host, &format!("ctl backup old.age; {remove}; ctl secret rotate 2>&1; ctl secret retire"))
            .ok();
    assert!(said.contains("still knows the keys") && said.contains("is retired"), "{said}");
    assert!(!removed.peer.base().join("keyring.json").exists());

    host.peer.stop().unwrap();
    // Without its identity, only the keyring has a key of the file.
    script(host, "mkdir new; cp peer/keyring.json new").ok();
    let restore = "$SERVICE -c new init --ipfs embedded; $SERVICE -c new state restore --force old.age; $SERVICE -c new state export";
    assert!(script(host, restore).ok().contains(&cid));
}
