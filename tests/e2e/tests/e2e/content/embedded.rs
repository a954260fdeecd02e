//! Tests peers with an embedded IPFS node: alone, among each other, and beside peers with Kubo.

use cluster_testkit::{
    cids::made_up_cid,
    content::{FileBlocks, random_bytes},
    file_server::FileServer,
    http::Connection,
    kubo::{Kubo, KuboBinary},
    peer::{Holder, TestPeer, port_in},
    programs::Programs,
};
use std::{
    fs,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    process::Command,
};

/// Makes a folder with a file of many blocks, and small files.
fn content(peer: &TestPeer, seed: u64) -> PathBuf {
    let folder = peer.path(&format!("content-{seed}"));
    fs::create_dir_all(folder.join("small")).unwrap();
    fs::write(folder.join("large"), random_bytes(seed << 32, 5 << 20)).unwrap();
    for number in 0..300 {
        fs::write(folder.join(format!("small/{number}")), format!("{seed} {number}")).unwrap();
    }
    folder
}

fn assert_same_blocks(cid: &str, peers: &[&TestPeer]) {
    peers.iter().for_each(|peer| peer.until_pinned(cid).unwrap());
    let cars: Vec<_> = peers.iter().map(|peer| peer.own_blocks(cid).unwrap()).collect();
    assert!(
        cars.iter().all(|car| *car == cars[0]),
        "{cid}: {:?}",
        cars.iter().map(Vec::len).collect::<Vec<_>>()
    );
}

fn only_pack(base: &Path) -> PathBuf {
    fs::read_dir(base.join("blocks/packs")).unwrap().map(|file| file.unwrap().path()).min().unwrap()
}

#[test]
fn nodes_and_kubo_feed_each_other() {
    let node = TestPeer::start(Holder::Node, &[]).unwrap();
    let kubo = node.add_peer(Holder::Kubo, &[]).unwrap();
    let other = node.add_peer(Holder::Node, &[]).unwrap();
    let all = [&node, &kubo, &other];
    assert_same_blocks(&node.add(&content(&node, 1), &[]).unwrap(), &all);
    let folder = kubo.add(&content(&kubo, 2), &["--cid-version", "1", "--hash", "blake2b-256"]).unwrap();
    assert_same_blocks(&folder, &all);

    // Content that only Kubo has seen, in other codecs, pinned by a path through them.
    let ipfs = kubo.ipfs.kubo.as_ref().unwrap();
    let put = |codec: &str, link: &str| {
        let file = kubo.path("document");
        fs::write(&file, format!(r#"{{"list": [1, {{"/": "{link}"}}]}}"#)).unwrap();
        ipfs.ipfs(&["dag", "put", "--store-codec", codec, file.to_str().unwrap()]).unwrap()
    };
    let inner = put("dag-json", &ipfs.add_random(600_000).unwrap());
    let outer = put("dag-cbor", &inner);
    assert!(
        node.ctl(&["pin", "add", "--no-status", &format!("/ipfs/{outer}/list/1")])
            .unwrap()
            .starts_with(&inner)
    );
    assert_same_blocks(&inner, &all);

    // Kubo has the root, but what lies below it is only on a node.
    let below = node.add(&content(&node, 3), &["--no-pin"]).unwrap();
    let top = put("dag-cbor", &below);
    kubo.ctl(&["pin", "add", "--no-status", "--replication", "1", "--allocations", kubo.peer.id(), &top])
        .unwrap();
    kubo.until_pinned(&top).unwrap();
    assert!(kubo.own_blocks(&below).unwrap() == node.own_blocks(&below).unwrap());

    // The same, where Kubo gives up before it counts as stalled.
    let hasty = node.add_peer(Holder::Kubo, &[("CLUSTER_IPFSHTTP_PINTIMEOUT", "1500ms")]).unwrap();
    let below = node.add(&content(&node, 4), &["--no-pin"]).unwrap();
    fs::write(hasty.path("document"), format!(r#"{{"/": "{below}"}}"#)).unwrap();
    let top = hasty
        .ipfs
        .kubo
        .as_ref()
        .unwrap()
        .ipfs(&["dag", "put", hasty.path("document").to_str().unwrap()])
        .unwrap();
    hasty
        .ctl(&["pin", "add", "--no-status", "--replication", "1", "--allocations", hasty.peer.id(), &top])
        .unwrap();
    hasty.until_pinned(&top).unwrap();
}

#[test]
fn a_pin_is_put_together_from_several_peers_and_resumes_after_a_kill() {
    let mut first = TestPeer::start(Holder::Node, &[]).unwrap();
    let mut second = first.add_peer(Holder::Node, &[]).unwrap();
    let mut third = first.add_peer(Holder::Node, &[]).unwrap();
    let bytes = random_bytes(1, 4 << 20);
    let file = |name: &str, bytes: &[u8]| {
        fs::write(first.path(name), bytes).unwrap();
        first.path(name)
    };
    // The first peer gets the root and the first half of the chunks. The second, which is down, has the other half.
    second.add(&file("end", &bytes[2 << 20..]), &["--no-pin"]).unwrap();
    let scratch = TestPeer::start(Holder::Node, &[]).unwrap();
    let cid = scratch.add(&file("whole", &bytes), &[]).unwrap();
    let half =
        scratch.get(&format!("/ipfs/{cid}?format=car&entity-bytes=0:{}", (2 << 20) - 1), &[]).unwrap().body;
    first
        .ctl(&["add", "--local", "--no-pin", "--format", "car", file("half.car", &half).to_str().unwrap()])
        .unwrap();
    second.peer.stop().unwrap();
    first
        .ctl(&["pin", "add", "--no-status", "--replication", "1", "--allocations", third.peer.id(), &cid])
        .unwrap();
    let has_half = || {
        Ok(third
            .get(
                &format!("/ipfs/{cid}"),
                &[("Cache-Control", "only-if-cached"), ("Range", "bytes=0-2097151")],
            )
            .is_ok_and(|got| got.status == 206))
    };
    third.until("the third peer has half of the file", has_half).unwrap();
    third.until_status(&cid, "\"pinning\"").unwrap();

    third.peer.kill().unwrap();
    first.peer.kill().unwrap();
    second.peer.start().unwrap();
    third.peer.join(&[second.peer.swarm_address()]);
    third.peer.set_variable("CLUSTER_CATCHUPTIMEOUT", "0s");
    third.peer.start().unwrap();
    third.ctl(&["ipfs", "gc", "--local"]).unwrap();
    assert_same_blocks(&cid, &[&third, &scratch]);
}

#[test]
fn a_damaged_block_is_fetched_again_and_cleaning_the_state_deletes_no_content() {
    let first = TestPeer::start(Holder::Node, &[]).unwrap();
    let mut second = first.add_peer(Holder::Node, &[("CLUSTER_EMBEDDED_VERIFYINTERVAL", "1s")]).unwrap();
    let cid = first.add(&content(&first, 1), &[]).unwrap();
    assert_same_blocks(&cid, &[&first, &second]);
    // A status request checks the pin, which must not keep the peer from checking it again after the damage.
    second.until_status(&cid, "\"pinned\"").unwrap();
    let pack = fs::File::options().write(true).open(only_pack(second.peer.base())).unwrap();
    pack.write_all_at(&[0; 4096], 2 << 20).unwrap();
    second.until_logged("a pin has lost a block").unwrap();
    second.until("the block is back", || Ok(second.own_blocks(&cid).is_ok())).unwrap();
    assert_same_blocks(&cid, &[&first, &second]);

    let car = first.own_blocks(&cid).unwrap();
    drop(first);
    second.peer.stop().unwrap();
    second.peer.run(&["state", "cleanup", "--force"]).unwrap();
    second.peer.set_variable("CLUSTER_CATCHUPTIMEOUT", "0s");
    second.peer.start().unwrap();
    second.ctl(&["ipfs", "gc", "--local"]).unwrap();
    assert!(second.ctl(&["pin", "ls"]).unwrap().is_empty() && second.own_blocks(&cid).unwrap() == car);
}

#[test]
fn content_from_outside_is_verified_and_only_fetched_for_pins() {
    let mut kubo = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    kubo.ipfs(&["config", "--json", "Gateway.NoFetch", "true"]).unwrap();
    kubo.restart().unwrap();
    let liar = FileServer::start("not the block").unwrap();
    let gateways = format!("{},{}", liar.url(""), kubo.gateway().unwrap());
    let variables =
        [("CLUSTER_EMBEDDED_GATEWAYS", gateways.as_str()), ("CLUSTER_IPFSHTTP_PINTIMEOUT", "300ms")];
    let node = TestPeer::start(Holder::Node, &variables).unwrap();
    let cid = kubo.add_random(2 << 20).unwrap();
    assert_eq!((node.get(&format!("/ipfs/{cid}"), &[]).unwrap().status, liar.request_count()), (404, 0));
    node.ctl(&["pin", "add", "--no-status", &cid]).unwrap();
    node.until_pinned(&cid).unwrap();
    assert!(node.get(&format!("/ipfs/{cid}"), &[]).unwrap().body == kubo.read_offline(&cid).unwrap());
    let log = node.peer.log_with("does not match the CID");
    assert!(log.contains("does not match the CID"), "{log}");

    let nowhere = FileBlocks::of(b"nobody has this", 100).unwrap().root.to_string();
    node.ctl(&["pin", "add", "--no-status", &nowhere]).unwrap();
    node.until_status(&nowhere, "no peer of the cluster has the block").unwrap();
}

#[test]
fn a_path_into_content_of_a_node_is_pinned_through_a_peer_with_kubo() {
    let node = TestPeer::start(Holder::Node, &[]).unwrap();
    let kubo = node.add_peer(Holder::Kubo, &[]).unwrap();
    let root = node.add(&content(&node, 1), &["--no-pin"]).unwrap();
    let pin = kubo.ctl(&["pin", "add", "--no-status", &format!("/ipfs/{root}/small/7")]).unwrap();
    let cid = pin.split_whitespace().next().unwrap();
    kubo.until_pinned(cid).unwrap();
    assert_eq!(kubo.ipfs.kubo.as_ref().unwrap().read_offline(cid).unwrap(), b"1 7");
    let refused = kubo.ctl(&["pin", "add", &format!("/ipfs/{root}/absent")]).unwrap_err().to_string();
    assert!(refused.contains("no link named"), "{refused}");
}

#[test]
fn content_moves_to_the_node_and_back() {
    let mut peer = TestPeer::start(Holder::Kubo, &[]).unwrap();
    let mut kubo = peer.ipfs.kubo.take().unwrap();
    let first = peer.add(&content(&peer, 1), &[]).unwrap();
    let direct = kubo.add_random(600_000).unwrap();
    peer.ctl(&["pin", "add", "--no-status", "--mode", "direct", &direct]).unwrap();
    [&first, &direct].into_iter().for_each(|cid| peer.until_pinned(cid).unwrap());
    let refused = peer.peer.run(&["ipfs", "move", "--to", "embedded"]).unwrap_err().to_string();
    assert!(refused.contains("lock"), "{refused}");
    peer.peer.stop().unwrap();
    peer.peer.run(&["ipfs", "move", "--to", "embedded"]).unwrap();

    // The peer works without Kubo, which then loses everything.
    kubo.stop().unwrap();
    peer.peer.start().unwrap();
    let second = peer.add(&content(&peer, 2), &[]).unwrap();
    [&first, &direct, &second].into_iter().for_each(|cid| peer.until_pinned(cid).unwrap());
    peer.peer.stop().unwrap();
    let refused = peer.peer.run(&["ipfs", "move", "--to", "kubo"]).unwrap_err().to_string();
    assert!(refused.contains("cannot reach the IPFS daemon") && refused.contains("unchanged"), "{refused}");
    let empty = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    peer.peer.set_variable("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", empty.api());
    peer.peer.run(&["ipfs", "move", "--to", "kubo"]).unwrap();
    fs::remove_dir_all(peer.peer.base().join("blocks")).unwrap();
    for (cid, seed) in [(&first, 1), (&second, 2)] {
        assert!(empty.pins("recursive").unwrap().contains(cid));
        assert!(empty.read_offline(&format!("{cid}/large")).unwrap() == random_bytes(seed << 32, 5 << 20));
    }
    assert_eq!(empty.pins("direct").unwrap(), [direct]);
    peer.peer.start().unwrap();
    peer.until_pinned(&second).unwrap();
    assert!(!peer.peer.base().join("blocks").exists());
}

#[test]
fn a_full_node_refuses_content_but_acknowledges_pins() {
    let node = TestPeer::start(Holder::Node, &[("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")]).unwrap();
    cluster_testkit::kubo::write_random(&node.path("large"), 60 << 20).unwrap();
    let refused = node.add(&node.path("large"), &[]).unwrap_err().to_string();
    assert!(refused.contains("no space for more content") && refused.contains("storage_max"), "{refused}");
    assert_eq!(node.rest("POST", &format!("/pins/{}", made_up_cid(1).unwrap())).unwrap().status, 200);
}

#[test]
fn the_proxy_of_a_node_serves_kubos_command_line_and_refuses_the_rest_clearly() {
    let node = TestPeer::start(Holder::Node, &[]).unwrap();
    let port = port_in(&node.peer, "CLUSTER_IPFSPROXY_LISTENMULTIADDRESS").unwrap();
    let binary = KuboBinary::find_or_build(None).unwrap();
    let ipfs = |arguments: &[&str]| {
        let mut command = Command::new(binary.path());
        command.env("IPFS_PATH", node.path("no-repo")).arg(format!("--api=/ip4/127.0.0.1/tcp/{port}"));
        let output = command.args(arguments).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap().trim().to_owned()
    };
    fs::write(node.path("file"), "hello").unwrap();
    let hashed = ipfs(&["add", "-Q", "--only-hash", node.path("file").to_str().unwrap()]);
    assert!(node.own_blocks(&hashed).is_err() && ipfs(&["pin", "ls"]).is_empty());
    let cid = ipfs(&["add", "-Q", node.path("file").to_str().unwrap()]);
    assert_eq!(cid, hashed);
    node.until_pinned(&cid).unwrap();
    assert_eq!(ipfs(&["pin", "ls"]), format!("{cid} recursive"));
    for other in [&["block", "rm", &cid][..], &["swarm", "peers", "--streams"]] {
        assert!(ipfs(other).starts_with("Error: this peer has an embedded IPFS node"), "{}", ipfs(other));
    }
    let page = [("Origin", "https://page.example".to_owned())];
    for call in ["pin/rm", "cat", "block/put"] {
        let from_page = Connection::open(port).unwrap().request_with_headers(
            "POST",
            &format!("/api/v0/{call}?arg={cid}"),
            &page,
            &[],
        );
        assert_eq!(from_page.unwrap().status, 403);
    }
}

#[test]
fn plain_init_writes_kubo_and_names_the_flag_if_no_daemon_answers() {
    let folder = tempfile::tempdir().unwrap();
    let daemon = FileServer::start("").unwrap();
    let answering = daemon.url("").rsplit(':').next().unwrap().trim_end_matches('/').to_owned();
    for (port, is_named) in [("1", true), (answering.as_str(), false)] {
        let mut init = Command::new(Programs::build().unwrap().service);
        init.arg("--config").arg(folder.path()).args(["init", "--force"]);
        let output = init
            .env("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", format!("/ip4/127.0.0.1/tcp/{port}"))
            .output()
            .unwrap();
        assert_eq!(
            String::from_utf8_lossy(&output.stderr).contains("--ipfs embedded"),
            is_named,
            "{output:?}"
        );
        let written = fs::read_to_string(folder.path().join("service.toml")).unwrap();
        assert!(!written.contains("embedded") && !written.contains("gateway"), "{written}");
    }
}

#[test]
fn the_quickstart_works() {
    quickstart(&[]);
}

#[test]
#[ignore = "soak"]
fn the_quickstart_works_with_raft_and_with_kubo() {
    quickstart(&["--consensus", "raft"]);
    quickstart(&["--ipfs", KuboBinary::find_or_build(None).unwrap().path().to_str().unwrap()]);
}

fn quickstart(options: &[&str]) {
    let service = Programs::build().unwrap().service;
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(Programs::xtask().unwrap());
    command.args(["quickstart", "--once", "--programs"]).arg(service.parent().unwrap());
    let output = command.arg("--folder").arg(folder.path().join("peers")).args(options).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
}
