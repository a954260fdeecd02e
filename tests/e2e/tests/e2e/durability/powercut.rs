//! A short run of `cargo xtask powercut`. Also checks that the simulated power cuts detect the
//! deliberate bugs of a toy store.
#![cfg(target_os = "linux")]

use cluster_e2e::{
    disk_replay::{Campaign, CampaignOptions, NameModel, Summary, Workload},
    powercut::{ClusterWorkload, Engine, Fault, PeerProgram, ServiceWorkload, ToyWorkload, Variant},
};
use std::path::PathBuf;

const SEED: u64 = 20_240_613;

fn cut(workload: &dyn Workload, disks: usize, recordings: usize) -> Summary {
    let keep = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("powercut");
    let options = CampaignOptions { disks, recordings, seed: SEED, names: NameModel::Strict, keep };
    let summary = Campaign::new(workload, options).run().unwrap();
    println!("{summary}");
    summary
}

fn toy(fault: Fault, disks: usize) -> Summary {
    cut(&ToyWorkload::new(env!("CARGO_BIN_EXE_powercut").into(), fault, 60), disks, 1)
}

fn service(variant: Variant, engine: Engine) {
    let workload = ServiceWorkload::new(PeerProgram::find(variant, engine).unwrap(), 320);
    let summary = cut(&workload, 10, 2);
    assert!(summary.is_clean(), "{summary}");
    assert_eq!((summary.cuts, summary.reopened, summary.lost), (10, 10, 0));
    // Allow a few `weak` proofs: a pin that is removed in the same batch is never written, so the recording cannot show
    // that its bytes were synced.
    assert_eq!(summary.proven + summary.weak, summary.acknowledged);
    assert!(summary.weak * 50 <= summary.acknowledged, "{summary}");
}

#[test]
#[ignore = "needs strace"]
fn a_store_that_syncs_before_it_answers_loses_nothing() {
    let summary = toy(Fault::None, 60);
    assert!(summary.is_clean(), "{summary}");
    assert_eq!((summary.cuts, summary.reopened), (60, 60));
    assert_eq!((summary.acknowledged, summary.proven), (60, 60));
    assert!(summary.checked > 600, "most cuts come too early to check anything: {summary}");
}

#[test]
#[ignore = "needs strace"]
fn a_store_that_answers_before_it_syncs_is_found() {
    let summary = toy(Fault::EarlyAnswer, 60);
    assert!(summary.lost > 0, "{summary}");
    assert_eq!(summary.proven, 0, "every answer came before the sync of its bytes");
    assert!(
        summary.failures.iter().any(|failure| failure.contains("acknowledged before they were synced")),
        "{summary}"
    );
}

#[test]
#[ignore = "needs strace"]
fn a_store_that_does_not_sync_its_folder_is_found() {
    let summary = toy(Fault::NamelessLog, 20);
    assert!(summary.lost > 0, "{summary}");
    assert!(
        summary.failures.iter().any(|failure| failure.contains("ext4's order of names, the same cut passes")),
        "{summary}"
    );
}

#[test]
#[ignore = "needs strace"]
fn a_store_that_accepts_an_incomplete_record_is_found() {
    // Simulate many power cuts, because a torn record rarely looks valid.
    let summary = toy(Fault::TrustingReader, 600);
    assert!(summary.lost > 0, "{summary}");
}

#[test]
#[ignore = "needs strace"]
fn a_peer_survives_power_cuts() {
    service(Variant::Default, Engine::Fjall);
}

#[test]
#[ignore = "needs strace"]
fn a_peer_with_batching_survives_power_cuts() {
    service(Variant::Batching, Engine::Fjall);
}

#[test]
#[ignore = "needs strace"]
fn a_peer_on_sled_survives_power_cuts() {
    service(Variant::Default, Engine::Sled);
}

#[test]
#[ignore = "needs strace"]
fn three_peers_with_raft_survive_a_common_power_cut() {
    let workload = ClusterWorkload::new(200).unwrap();
    let summary = cut(&workload, 4, 2);
    assert!(summary.is_clean(), "{summary}");
    assert_eq!((summary.cuts, summary.reopened, summary.lost), (4, 4, 0));
    assert_eq!(summary.proven + summary.weak, summary.acknowledged);
}

#[test]
#[ignore = "needs strace"]
fn a_peer_with_an_embedded_node_loses_no_content() {
    let workload = ServiceWorkload::new(PeerProgram::find(Variant::Embedded, Engine::Fjall).unwrap(), 96);
    let summary = cut(&workload, 8, 1);
    assert!(summary.is_clean() && summary.checked > 0, "{summary}");
}

#[test]
#[ignore = "needs strace"]
fn a_peer_that_drains_its_disks_loses_no_content() {
    let workload = ServiceWorkload::new(PeerProgram::find(Variant::Draining, Engine::Fjall).unwrap(), 96);
    let summary = cut(&workload, 12, 1);
    assert!(summary.is_clean() && summary.checked > 0, "{summary}");
}
