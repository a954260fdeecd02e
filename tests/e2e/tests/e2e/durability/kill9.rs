//! `kill -9` under load: a short run of `cargo xtask powercut`.
#![cfg(target_os = "linux")]

use cluster_e2e::powercut::{Engine, KillOptions, PeerProgram, Variant, kill_often};

fn kill(variant: Variant) {
    let program = PeerProgram::find(variant, Engine::Fjall).unwrap();
    let summary = kill_often(&program, &KillOptions { kills: 5, seed: 20_240_613 }).unwrap();
    println!("{summary}");
    assert!(summary.failures.is_empty(), "{summary}");
    assert_eq!((summary.kills, summary.reopened, summary.lost), (5, 5, 0));
    assert!(summary.acknowledged >= 5);
}

#[test]
fn a_peer_survives_kills() {
    kill(Variant::Default);
}

#[test]
fn a_peer_with_an_embedded_node_survives_kills() {
    kill(Variant::Embedded);
}
