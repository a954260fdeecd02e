//! Sharded roots and the public network.

use cluster_e2e::{
    closed_network::{ClosedNetwork, TCP, provide, until},
    operator::{script, script_with_ipfs},
};
use cluster_testkit::content::random_bytes;
use std::fs;

#[test]
#[ignore = "needs namespaces"]
fn a_root_is_sharded_from_a_stranger_and_another_reads_it() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    let capacity = [("CLUSTER_EMBEDDED_STORAGEMAX", "1GB")];
    let first = network.peer(None, &capacity);
    let others = [(); 2].map(|()| network.peer(Some(&first), &capacity));
    let source = network.stranger();
    let content = random_bytes(1, 3 << 20);
    fs::write(first.path("film"), &content).unwrap();
    let root = source.ipfs(&["add", "-Q", first.path("film").to_str().unwrap()]).unwrap().trim().to_owned();
    provide(&source, &root);
    script(
        &first,
        &format!("ctl pin add --shard --shard-size 600KB -r 1 --wait {root}; ctl ipfs gc >/dev/null"),
    )
    .ok();
    let source_id = source.ipfs(&["id", "-f", "<id>"]).unwrap();
    drop(source);
    assert!(others.iter().chain([&first]).all(|peer| peer.own_blocks(&root).is_err()));

    let reader = network.stranger();
    let got = first.path("got");
    // Kubo repeats a search that has found nobody only after a minute.
    let blocks = script_with_ipfs(&first, &format!("ipfs refs {root}")).ok();
    for block in blocks.lines().chain([&*root]) {
        let providers = || reader.ipfs(&["routing", "findprovs", block]).unwrap_or_default();
        until("a holder has announced it", || providers().lines().any(|provider| provider != source_id));
    }
    reader.ipfs(&["get", "--timeout=50s", "-o", got.to_str().unwrap(), &root]).unwrap();
    assert!(fs::read(got).unwrap() == content);
}
