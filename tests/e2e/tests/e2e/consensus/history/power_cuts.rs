//! Cuts the power of a peer while it takes the pinset as whole tables, and while it prunes. `HISTORY_CUTS` sets how often.

use cluster_client::{PruneOptions, api_types::BulkAction};
use cluster_e2e::{
    disk_replay::{Disk, Event, EventKind, NameModel, Recorder, Recording, choose_cuts},
    large_pinsets::{change, imported, until, until_same, with_mocks},
};
use cluster_testkit::{peer::Mock, programs::Programs};
use std::{fs, process::Command};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs strace"]
async fn power_cuts_during_ingestion_and_pruning_lose_nothing() {
    let peers = with_mocks();
    let program = Programs::build().unwrap().service;
    // With the index of so much metadata, even the first answer makes a large batch.
    let source = imported(&peers, "source", 2300, 45);
    source.client.prune_history(PruneOptions::default()).await.unwrap();

    // The newcomer has pins of its own, which only its disk can give back.
    let mut new = peers.make(Mock, &[]).unwrap().started().unwrap();
    change(&new.client, BulkAction::Pin, 10_000..10_020).await;
    new.peer.stop().unwrap();
    let root = new.peer.base().canonicalize().unwrap();
    let recorded = new.path("recording");
    let mut command = Command::new(&program);
    command.arg("--config").arg(&root).args(["daemon", "--bootstrap", source.peer.swarm_address()]);
    // Without an IPFS daemon, so that the recording has little else.
    command
        .envs(new.peer.variables().iter().cloned())
        .env("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", "/ip4/127.0.0.1/tcp/1");
    let running = Recorder::start(&recorded, &root, &command).unwrap();
    until_same(&[&source.client, &new.client]).await;
    change(&source.client, BulkAction::Unpin, 0..300).await;
    until_same(&[&source.client, &new.client]).await;
    until(&new, |history| history.pruning_on.is_empty()).await;
    new.client.prune_history(PruneOptions::default()).await.unwrap();
    until(&new, |history| history.tombstones == 0 && history.pruning_on.is_empty()).await;
    running.stop().unwrap();

    let recording = Recording::load(&recorded).unwrap();
    let names_batch = |event: &&Event| matches!(&event.kind, EventKind::Names(changes) if changes.iter().any(|change| change.name == "BATCH"));
    let marks = Vec::from_iter(recording.events().iter().filter(names_batch).map(|event| event.start));
    assert!(marks.len() >= 2, "no batch was written as tables");
    let within =
        recording.events().iter().map(|event| event.start).filter(|at| (marks[0]..=marks[1]).contains(at));
    let count = std::env::var("HISTORY_CUTS").map_or(3, |text| text.parse().unwrap());
    let mut completed = 0;
    let own = cluster_testkit::cids::made_up_cid(10_019).unwrap().to_string();
    // Three cuts have each kind of loss once. With this seed, the first two come while the large batch is written.
    for cut in choose_cuts(&recording, &Vec::from_iter(within), NameModel::Strict, count, 6) {
        println!("{cut}");
        fs::remove_dir_all(&root).unwrap();
        Disk::after(&recording, &cut).write(&root).unwrap();
        completed += usize::from(root.join("store/1/BATCH").exists());
        new.peer.run(&["state", "check"]).unwrap();
        assert!(new.peer.run(&["state", "export"]).unwrap().contains(&own));
        new.peer.join(&[source.peer.swarm_address()]);
        new.start_again().unwrap();
        until_same(&[&source.client, &new.client]).await;
        assert_eq!(new.client.crdt_health().await.unwrap().elements, 2020);
        new.peer.kill().unwrap();
    }
    println!("{count} cuts, {completed} of them in the middle of a large batch");
}
