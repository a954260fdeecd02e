//! What a cluster adds to Kubo's calls: other peers' blocks, scopes, quotas, denylists, the audit log, and limits.

use cluster_e2e::{
    kubo_rpc::ipfs_function,
    operator::{PROXY, Ran, answer, script, script_of, tenant, until_charged},
};
use cluster_testkit::peer::{Holder::Node, TestPeer};

const LOST: &str = "bafkreigaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

/// The raw block `hello\n`.
const HELLO: &str = "bafkreicysg23kiwv34eg2d7qweipxwosdo2py4ldv42nbauguluen5v6am";

/// Runs a script in which `ipfs` talks to the proxy. Without a token, it is the operator's.
fn run(peer: &TestPeer, token: &str, text: &str) -> Ran {
    script_of(peer, token, &format!("{}\n{text}", ipfs_function(peer)))
}

#[test]
#[ignore = "needs curl"]
fn the_rules_of_the_cluster_hold_for_the_calls_of_a_node() {
    let links = format!("near.example:/ipfs/{HELLO},far.example:/ipns/near.example");
    let mut peer = TestPeer::start(Node, &[("IPFS_NS_MAP", &links)]).unwrap();
    let admin = script(&peer, "ctl token create root --scope admin").ok();
    let parent =
        run(&peer, "", r#"echo '{"a":{"/":"'$(echo hello | ipfs block put)'"},"b":1}' | ipfs dag put"#).ok();
    let call = |call: &str| answer(&peer, PROXY, &admin, &format!("POST /api/v0/{call}")).1;
    // What has no pin yet survives a collection.
    call("repo/gc");
    assert_eq!(call("cat?arg=/ipns/far.example"), "hello\n");
    assert!(call("resolve?arg=/ipns/far.example/x&r=false").contains("\"/ipns/near.example/x\""));
    scopes_and_quotas_hold(&peer);
    incomplete_dags_are_named(&peer);
    endless_dags_end(&peer);

    let other = peer.add_peer(Node, &[]).unwrap();
    other
        .until("it reads the block", || Ok(run(&other, "", &format!("ipfs cat {parent}/a")).out == "hello"))
        .unwrap();
    assert!(other.own_blocks(HELLO).is_err());
    drop(other);

    run(&peer, "", &format!("ipfs dag export {HELLO} >hello.car")).ok();
    let rules = format!(r"/ipfs/{HELLO}\n/ipfs/{parent}/b\n/ipns/far.example\n/ipfs/f015500026869\n");
    script(&peer, &format!("mkdir -p peer/denylists; printf '{rules}' >peer/denylists/own.deny")).ok();
    peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
    for call in
        "cat get ls refs resolve block/get block/stat dag/get dag/stat dag/resolve dag/export".split(' ')
    {
        for path in [HELLO, &format!("{parent}/a"), &format!("{parent}/./b"), "/ipns/far.example&r=false"] {
            let (status, text) = answer(&peer, PROXY, &admin, &format!("POST /api/v0/{call}?arg={path}"));
            assert!(status == 500 && text.contains("denylist"), "{call} {path}: {text}");
        }
    }
    let export = run(&peer, "", &format!("ipfs dag export {parent}"));
    assert!(export.code != 0 && !export.out.contains("hello"), "{export:?}");
    run(&peer, "", "echo hello | ipfs block put").fails_with("denylist");
    denied_content_gets_no_path_or_name(&peer);
}

fn denied_content_gets_no_path_or_name(peer: &TestPeer) {
    script(peer, "mkdir in; echo hello >in/a; printf 'hello\\nmore' >part; printf hi >inlined").ok();
    for command in [
        "add --raw-leaves --to-files /a in/a",
        "add --raw-leaves --to-files / -r in",
        "add --raw-leaves --to-files / -s size-6 part",
        "add --raw-leaves --to-files / --inline inlined",
        "dag put --input-codec=raw --store-codec=raw in/a",
        "dag import hello.car",
        "files write -e --cid-version=1 /a in/a",
        &format!("files cp /ipfs/{HELLO} /a"),
        &format!("files stat /ipfs/{HELLO}"),
        "files stat --with-local /ipfs/$(ipfs add -rQ --raw-leaves in)",
        &format!("name publish --resolve=false {HELLO}"),
        "name resolve far.example",
    ] {
        println!("{command}");
        run(peer, "", &format!("ipfs {command}")).fails_with("denylist");
    }
    assert_eq!(run(peer, "", "ipfs files ls").ok(), "");
}

fn scopes_and_quotas_hold(peer: &TestPeer) {
    let [reader, writer] =
        ["read", "pin"].map(|scope| script(peer, &format!("ctl token create {scope} --scope {scope}")).ok());
    let ann = tenant(peer, "ann", "--max-bytes 1000 --max-pins 1");
    for (calls, allowed) in [
        (
            "cat cat/x get ls refs resolve block/get block/stat dag/get dag/stat dag/resolve dag/export id",
            [true, false, true],
        ),
        ("block/put dag/put dag/put/x dag/import add?mode=1", [false, true, true]),
        (
            "refs/local pin/verify stats/bw stats/repo swarm/peers swarm/connect routing/findprovs routing/provide",
            [false; 3],
        ),
    ] {
        for call in calls.split(' ') {
            let passes =
                |token: &String| answer(peer, PROXY, token, &format!("POST /api/v0/{call}")).0 != 403;
            assert_eq!([&reader, &writer, &ann].map(passes), allowed, "{call}");
        }
    }
    run(peer, "", "seq 1000 >large; ipfs dag export $(ipfs block put large) >large.car").ok();
    for command in
        ["block put large", "dag put --input-codec=raw large", "dag import --pin-roots=false large.car"]
    {
        run(peer, &ann, &format!("ipfs {command}")).fails_with("quota");
    }
    let own = run(peer, &ann, "echo '[1]' | ipfs dag put --pin").ok();
    until_charged(peer, "ann", 1, 2);
    run(peer, &ann, "echo 2 | ipfs block put --pin").fails_with("quota");
    run(peer, &ann, &format!("ipfs dag export {HELLO} | ipfs dag import")).fails_with("quota");
    run(peer, "", &format!("ipfs routing provide {own}")).fails_with("not on the public network");
    let is_noted = |log: String| log.contains(&own) && log.contains("routing/provide");
    peer.until("both are in the audit log", || peer.ctl(&["audit"]).map(is_noted)).unwrap();
    let log = peer.peer.log_with("api-auth=");
    assert!(log.contains("api-auth=hidden") && !log.contains(&ann), "{log}");
}

fn incomplete_dags_are_named(peer: &TestPeer) {
    let root = run(peer, "", &format!(r#"echo '[{{"/":"{LOST}"}}]' | ipfs dag put"#)).ok();
    run(peer, "", &format!("ipfs dag export --local-only {root} | ipfs dag import")).fails_with(LOST);
    assert_eq!(peer.rest("GET", &format!("/allocations/{root}")).unwrap().status, 404);
    peer.rest("POST", &format!("/pins/{root}")).unwrap();
    let report = run(peer, "", "ipfs pin verify").ok();
    assert!(report.starts_with(&format!("{root} broken\n  {LOST}: ")), "{report}");
    peer.rest("DELETE", &format!("/pins/{root}")).unwrap();
}

fn endless_dags_end(peer: &TestPeer) {
    // Six folders, each with the one before under 100 names.
    let folders = r#"cid=bafkqaaa; for _ in {1..6}; do
        links=$(printf ',{"Hash":{"/":"'$cid'"},"Name":"%s"}' {1..100})
        cid=$(echo '{"Data":{"/":{"bytes":"CAE"}},"Links":['${links:1}']}' | ipfs dag put --store-codec=dag-pb)
    done; echo $cid"#;
    let root = run(peer, "", folders).ok();
    assert!(run(peer, "", &format!("ipfs dag stat {root}")).ok().contains("Unique Blocks: 7\n"));
    assert_eq!(run(peer, "", &format!("ipfs refs -ru {root}")).ok().lines().count(), 6);
    let port = cluster_testkit::peer::port_in(&peer.peer, PROXY).unwrap();
    let curl = |call, rest| {
        script(
            peer,
            &format!(
                "curl --noproxy '*' -sX POST 'http://127.0.0.1:{port}/api/v0/{call}&arg={root}' | {rest}"
            ),
        )
        .ok()
    };
    assert_eq!(curl("get?", "head -c 200000 | wc -c"), "200000");
    assert!(curl("refs?r&timeout=50ms", "tail -1").contains("context deadline exceeded"));
}
