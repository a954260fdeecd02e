//! A peer that was built for aarch64 runs under `qemu-user`, beside one for this machine.

use cluster_testkit::{
    cluster::{Cluster, WATCHFUL},
    peer::{Holder::Node, Program},
    programs::Programs,
};
use std::{env, fs, os::unix::fs::PermissionsExt, path::Path};

fn share_content_and_then_swap_stores(consensus: &'static str) {
    let folder = tempfile::tempdir().unwrap();
    let programs = env::var("CLUSTER_AARCH64_BIN").unwrap();
    let [service, ctl] = ["cluster-service", "cluster-ctl"].map(|name| -> &'static Path {
        let wrapper = folder.path().join(name);
        fs::write(
            &wrapper,
            format!("#!/bin/sh\nexec qemu-aarch64 -L /usr/aarch64-linux-gnu '{programs}/{name}' \"$@\"\n"),
        )
        .unwrap();
        fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755)).unwrap();
        Box::leak(wrapper.into())
    });
    let emulated = Cluster::new(&WATCHFUL).unwrap().consensus(consensus).program(Program::At(service));
    let mut cluster = emulated.with_peers(&[Node], &[]).unwrap().program(Program::Ours);
    // The second peer fetches these, and gets the later ones as an upload.
    cluster.add(20, -1, &[]);
    cluster.add_peer(Node, &[]).unwrap();
    cluster.members[0].until_offers(2).unwrap();
    cluster.add(20, 2, &[]);
    let large = cluster.members[1].path("large");
    let content = cluster_testkit::content::random_bytes(7, 5 << 20);
    fs::write(&large, &content).unwrap();
    let cid = cluster.members[1].ctl_with(ctl, &["add", "-Q", "--wait", large.to_str().unwrap()]).unwrap();
    cluster.files.insert(cid.trim().to_owned(), content);
    cluster.until_whole("");

    cluster.members.iter_mut().for_each(|member| member.peer.stop().unwrap());
    for (member, program) in cluster.members.iter_mut().zip([&*Programs::build().unwrap().service, service]) {
        member.peer.set_program(program);
        member.peer.run(&["state", "check"]).unwrap();
        member.peer.launch().unwrap();
    }
    for member in &mut cluster.members {
        member.peer.until_it_answers().unwrap();
        for (cid, content) in &cluster.files {
            let read = member.get(&format!("/ipfs/{cid}"), &[("Cache-Control", "only-if-cached")]).unwrap();
            assert!(read.body == *content, "{cid} on {}", member.name());
        }
    }
    cluster.members[0].until_offers(2).unwrap();
    cluster.add(5, 2, &[]);
    cluster.until_whole("");
}

#[test]
#[ignore = "needs aarch64"]
fn with_the_merkle_crdt() {
    share_content_and_then_swap_stores("crdt");
}

#[test]
#[ignore = "needs aarch64"]
fn with_raft() {
    share_content_and_then_swap_stores("raft");
}
