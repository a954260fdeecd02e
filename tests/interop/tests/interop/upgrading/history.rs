//! A peer of 0.2.0 holds up the pruning of the history until it is upgraded.

use cluster_client::{PruneOptions, api_types::BulkAction};
use cluster_e2e::large_pinsets::{change, imported, joined, until, until_same, with_mocks};
use cluster_testkit::{cluster::pinset, peer::Program, programs::Programs, waiting::eventually};

/// `CLUSTER_BEFORE_BIN` names a folder with the `cluster-service` of a release that cannot reconcile.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs release-0.2"]
async fn a_cluster_is_upgraded_from_0_2_and_pruned_only_then() {
    let mut peers = with_mocks();
    let mut first = imported(&peers, "first", 6000, 0);
    let second = joined(&peers, "second", &first);
    until(&second, |history| history.blocks > 0 && history.block_ids == 0 && history.reconciling.is_none())
        .await;
    first.peer.stop().unwrap();
    peers.template.program = Program::Release("CLUSTER_BEFORE_BIN");
    let mut old = joined(&peers, "old", &second);
    change(&second.client, BulkAction::Pin, 6000..6100).await;
    until_same(&[&second.client, &old.client]).await;
    change(&old.client, BulkAction::Unpin, 5950..6050).await;
    until_same(&[&second.client, &old.client]).await;
    let force = PruneOptions { force: true, dry_run: false };
    until(&second, |history| history.held_up_by.iter().any(|one| one.peername == "old")).await;
    let refusal = second.client.prune_history(force).await.unwrap_err().to_string();
    assert!(refusal.contains(&format!("old ({}) needs the whole history", old.peer.id())), "{refusal}");

    // It misses a removal and the pruning, and is upgraded only then.
    old.peer.stop().unwrap();
    change(&second.client, BulkAction::Unpin, 6050..6100).await;
    until(&second, |history| history.held_up_by.iter().all(|one| !one.cause.contains("whole"))).await;
    second.client.prune_history(force).await.unwrap();
    old.start_again().unwrap();
    eventually("it is warned of", || second.peer.log_text().contains("cannot get the whole pinset")).await;
    old.peer.stop().unwrap();
    old.peer.set_program(&Programs::build().unwrap().service);
    old.start_again().unwrap();
    first.start_again().unwrap();
    until_same(&[&first.client, &second.client, &old.client]).await;
    assert_eq!(pinset(&old.client).await.unwrap().len(), 5950);
    old.peer.stop().unwrap();
    old.peer.run(&["state", "check"]).unwrap();
}
