//! Peers that catch up by state, and the pruning of the history (reference/history.md).

mod power_cuts;

use cluster_client::{
    PruneOptions,
    api_types::{BulkAction, PinOptions},
};
use cluster_e2e::large_pinsets::{change, imported, joined, until, until_same, with_mocks};
use cluster_testkit::{
    cids::{ipfs_path, made_up_cid},
    cluster::{Cluster, pinset},
    file_server::FileServer,
    follower::{Follower, NAME, published_by},
    kubo::Kubo,
    mock_kubo::{Endpoint, PinnedAs},
    peer::TestPeer,
    waiting::eventually,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_from_before_the_pruning_brings_back_nothing_and_loses_nothing() {
    let mut cluster = Cluster::with_kubos(3, &[]).await.unwrap();
    let [kept, removed, own] =
        [0, 0, 2].map(|member: usize| cluster.members[member].add_random(1 << 20).unwrap());
    for cid in [&kept, &removed] {
        cluster.pin(0, cid, &PinOptions::default()).await.unwrap();
    }
    let holds = async |cluster: &Cluster<Kubo>, cids: [_; 2]| {
        let mut wanted = cids.map(|cid: cluster_client::Cid| cid.to_string());
        wanted.sort();
        let look = async |member: &TestPeer<Kubo>| {
            let pins = Vec::from_iter(pinset(&member.client).await?.into_keys());
            let mut held = member.ipfs.pins("recursive")?;
            held.retain(|cid| [kept, removed, own].iter().any(|ours| ours.to_string() == *cid));
            held.sort();
            Ok((pins == wanted && held == wanted, format!("{pins:?}, {held:?}")))
        };
        cluster.converge("the pins are held", look).await.unwrap();
    };
    holds(&cluster, [kept, removed]).await;

    // The third peer is backed up with a pin that nobody else has heard of.
    let backup = cluster.members[0].path("backup").display().to_string();
    (0..2).for_each(|member| cluster.members[member].peer.stop().unwrap());
    cluster.pin(2, &own, &PinOptions::default()).await.unwrap();
    cluster.members[2].peer.stop().unwrap();
    cluster.members[2].peer.run(&["state", "backup", &backup]).unwrap();
    for member in &mut cluster.members[..2] {
        member.start_again().unwrap();
    }
    cluster.members[1].unpin(&removed).await.unwrap();
    until_same(&[&cluster.members[0].client, &cluster.members[1].client]).await;

    let away = cluster.members[2].peer.id().to_owned();
    let shown = cluster.members[0].ctl(&["history"]).unwrap();
    assert!(shown.contains("1 tombstone\nlast pruned: never\n") && shown.contains(&away), "{shown}");
    let refusal = cluster.members[0].ctl(&["history", "prune"]).unwrap_err().to_string();
    assert!(refusal.contains(&format!("{away} is trusted and does not answer")), "{refusal}");
    assert!(
        cluster.members[0]
            .ctl(&["history", "prune", "--force", "--dry-run"])
            .unwrap()
            .starts_with("would prune")
    );
    assert_eq!(cluster.members[0].ctl(&["history"]).unwrap(), shown);
    let pruned = cluster.members[0].ctl(&["history", "prune", "--force", "--wait"]).unwrap();
    assert!(pruned.contains("1 block (") && pruned.contains(" 0 tombstones"), "{pruned}");
    assert_eq!(cluster.members[1].client.history().await.unwrap().tombstones, 0);

    for is_restored in [false, true] {
        if is_restored {
            cluster.members[1].ctl(&["history", "prune", "--wait"]).unwrap();
            cluster.members[2].peer.stop().unwrap();
            cluster.members[2].peer.run(&["state", "restore", "--force", &backup]).unwrap();
        }
        cluster.members[2].start_again().unwrap();
        until_same(&Vec::from_iter(cluster.members.iter().map(|member| &member.client))).await;
        holds(&cluster, [kept, own]).await;
    }
    for member in &mut cluster.members {
        member.ipfs.ipfs(&["repo", "gc"]).unwrap();
        assert_eq!(member.ipfs.read_offline(&own.to_string()).unwrap().len(), 1 << 20);
        member.peer.stop().unwrap();
        member.peer.run(&["state", "check"]).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_newcomer_takes_the_state_and_later_the_blocks_until_they_are_pruned() {
    let peers = with_mocks();
    let mut first = imported(&peers, "first", 6000, 0);
    change(&first.client, BulkAction::Unpin, 0..500).await;
    let second = joined(&peers, "second", &first);
    until_same(&[&first.client, &second.client]).await;
    eventually("it has reconciled", || {
        second.peer.log_text().contains("the pinset has all that the other peer had")
    })
    .await;
    let blocks = first.client.history().await.unwrap().block_bytes;
    until(&second, |history| (history.block_bytes, history.block_ids) == (blocks, 0)).await;

    first.peer.stop().unwrap();
    first.peer.set_variable("CLUSTER_CRDT_PRUNEINTERVAL", "1s");
    first.peer.start().unwrap();
    until(&second, |history| (history.blocks, history.tombstones) == (1, 0)).await;
    let template = FileServer::start(&published_by(&first.peer).unwrap()).unwrap();
    let follower = Follower::beside_mock().await.unwrap();
    let mut running = follower.start(&[NAME, "run", "--init", &template.url("/service.toml")]).unwrap();
    follower.until_listed(&mut running, "all pins", |list| list.lines().count() == 5500).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_half_done_reconciliation_unpins_nothing() {
    let peers = with_mocks();
    let mut first = imported(&peers, "first", 0, 0);
    let removed = made_up_cid(u64::MAX).unwrap();
    let mut second = joined(&peers, "second", &first);
    first.client.pin(&ipfs_path(&removed).unwrap(), &PinOptions::default()).await.unwrap();
    eventually("it is pinned", || second.ipfs.pinned(&removed) == Some(PinnedAs::Recursive)).await;
    second.peer.stop().unwrap();
    first.client.unpin(&ipfs_path(&removed).unwrap()).await.unwrap();
    first.client.prune_history(PruneOptions { force: true, dry_run: false }).await.unwrap();
    first.peer.stop().unwrap();

    // No kill can be timed to come between the removal and the end, so its traces are made here.
    cluster_testkit::stored::leave_half_a_reconciliation(second.peer.base()).unwrap();
    second.start_again().unwrap();
    second.client.unpin(&ipfs_path(&removed).unwrap()).await.unwrap();
    let own = made_up_cid(1).unwrap();
    second.client.pin(&ipfs_path(&own).unwrap(), &PinOptions::default()).await.unwrap();
    eventually("a later pin is carried out", || second.ipfs.pinned(&own).is_some()).await;
    assert!(second.client.crdt_health().await.unwrap().dirty);
    assert_eq!(second.ipfs.calls(Endpoint::PinRm), 0);
    first.start_again().unwrap();
    until_same(&[&first.client, &second.client]).await;
    eventually("it is unpinned", || second.ipfs.pinned(&removed).is_none()).await;
}
