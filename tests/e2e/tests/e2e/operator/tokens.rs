//! Tokens, their scopes, and the audit log.

use cluster_e2e::operator::{PINNING, PROXY, REST, ctl, script, send};
use cluster_testkit::{
    cids::identity_cid,
    files::files_below,
    peer::{
        Holder::{Kubo, Node},
        TestPeer,
    },
};
use serde_json::Value;
use std::fs;

const SCOPES: [&str; 4] = ["read", "pin", "unpin", "admin"];

fn create(peer: &TestPeer, scopes: &str) -> String {
    peer.ctl(&["token", "create", "--scope", scopes, "--expires", "90d", &scopes.replace(',', "-")]).unwrap()
}

#[test]
fn every_route_takes_exactly_the_scopes_that_it_declares() {
    let peer = TestPeer::start(Kubo, &[]).unwrap();
    let tokens = SCOPES.map(|scope| (scope, create(&peer, scope)));
    let pairs = ["unpin", "read"].map(|other| (other, create(&peer, &format!("pin,{other}"))));
    let walk = |api, request: &str, needed: &[&str]| {
        for (scope, token) in &tokens {
            let is_allowed = *scope == "admin" || needed.contains(scope);
            assert_eq!(send(&peer, api, token, request).status == 403, !is_allowed, "{request} with {scope}");
        }
        assert_eq!(send(&peer, api, "ipfsc_unknown", request).status, 401, "{request}");
    };
    let document: Value = serde_json::from_slice(&peer.rest("GET", "/openapi.json").unwrap().body).unwrap();
    for (path, methods) in document["paths"]
        .as_object()
        .unwrap()
        .iter()
        .filter(|(path, _)| !["/health", "/health/ready"].contains(&path.as_str()))
    {
        for (method, operation) in methods.as_object().unwrap() {
            let needed = operation["x-scopes"]
                .as_array()
                .unwrap_or_else(|| panic!("{method} {path} declares no scope"));
            let needed = Vec::from_iter(needed.iter().map(|scope| scope.as_str().unwrap()));
            assert!(method == "get" || path == "/token" || !needed.contains(&"read"), "{method} {path}");
            assert!(method != "delete" || !needed.contains(&"pin"), "{method} {path}");
            let path = path.replace(['{', '}'], "");
            // The wrong `keep` ends the request after its scopes are checked, and before any lookup.
            let followed = if path == "/follows" { "&path=/ipns/site.example&keep=0" } else { "" };
            let request = format!("{} {path}?follow=false&cid=bafkqaaa{followed}", method.to_uppercase());
            walk(REST, &request, &needed);
            if let Some(together) = operation["x-scopes-together"].as_array() {
                let (_, both) = pairs.iter().find(|(other, _)| *together == ["pin", other]).unwrap();
                assert_ne!(send(&peer, REST, both, &request).status, 403, "{request}");
            }
        }
    }
    walk(REST, "GET /audit", &[]);
    for (request, scope) in [
        ("GET /pins", "read"),
        ("GET /pins/x", "read"),
        ("POST /pins", "pin"),
        ("POST /pins/x", "unpin"),
        ("DELETE /pins/x", "unpin"),
    ] {
        walk(PINNING, request, &[scope]);
    }
    for (scope, calls) in [
        ("read", "pin/ls repo/stat cat block/get id"),
        ("pin", "pin/add add block/put dag/put?pin dag/import pin/update?unpin=false"),
        ("unpin", "pin/rm pin/rm/x"),
        (
            "admin",
            "pin/update repo/gc block/rm files/rm config add?to-files=/x pin/update/x cat/../pin/rm pin%2Frm /pin/rm",
        ),
    ] {
        calls.split(' ').for_each(|call| walk(PROXY, &format!("POST /api/v0/{call}"), &[scope]));
    }
}

#[test]
fn a_token_that_may_not_unpin_finds_no_other_road() {
    let peer = TestPeer::start(Kubo, &[]).unwrap();
    let token = create(&peer, "read,pin");
    let file = peer.path("file");
    fs::write(&file, "kept").unwrap();
    let cid = peer.add(&file, &[]).unwrap();
    let other = identity_cid("other").unwrap();
    let before = peer.ctl(&["pin", "ls", &cid]).unwrap();
    let short = "replication=1&expire-in=1h";
    assert_eq!(send(&peer, REST, &token, &format!("POST /pins/{other}?{short}")).status, 200);
    for (api, request) in [
        (REST, format!("DELETE /pins/{cid}")),
        (REST, format!("DELETE /pins/ipfs/{cid}")),
        (REST, format!("POST /pins/{cid}?expire-in=2s")),
        (REST, format!("POST /pins/ipfs/{cid}?expire-at=2100-01-01T00:00:00Z")),
        (REST, format!("POST /pins/{cid}?replication=1")),
        (REST, format!("POST /pins/{cid}?mode=direct")),
        (REST, format!("POST /pins/{cid}?pin-update={other}")),
        (REST, format!(r#"POST /pins {{"op":"unpin","cid":"{cid}"}}"#)),
        (REST, format!(r#"POST /pins {{"op":"pin","cid":"{cid}","expire_in":"2s"}}"#)),
        (PINNING, format!(r#"POST /pins/{cid} {{"cid":"{other}"}}"#)),
        (PROXY, format!("POST /api/v0/pin/update?arg={cid}&arg={other}")),
        (PROXY, format!("POST /api/v0/pin/add?arg={cid}&{short}")),
        (PROXY, format!("POST /api/v0/block/rm?arg={cid}")),
    ] {
        assert_eq!(send(&peer, api, &token, &request).status, 403, "{request}");
    }
    let with_token = |arguments: &[&str]| ctl(&peer.peer, &[&["--token", &token], arguments].concat());
    with_token(&["add", "--expire-in", "2s", file.to_str().unwrap()]).ok();
    let mixed = format!(
        "POST /pins {{\"op\":\"pin\",\"cid\":\"bafkqaaa\"}}\n{{\"op\":\"unpin\",\"cid\":\"{cid}\"}}\n"
    );
    assert!(String::from_utf8_lossy(&send(&peer, REST, &token, &mixed).body).contains("\"code\":403"));
    assert_eq!(peer.ctl(&["pin", "ls", &cid]).unwrap(), before);
    with_token(&["pin", "add", "--name", "renamed", &cid]).ok();
    with_token(&["pin", "add", &other.to_string()]).ok();
}

#[test]
fn every_command_works_with_the_least_scope_that_the_manual_gives() {
    let peer = TestPeer::start(Node, &[("CLUSTER_PEERNAME", "first")]).unwrap();
    let _second = peer.add_peer(Node, &[("CLUSTER_PEERNAME", "second")]).unwrap();
    let cid = script(&peer, "echo text >file; ctl add -Q --no-pin file").ok();
    let manual =
        include_str!("../../../../../docs/reference/cluster-ctl.md").split_once("\n## Scopes\n").unwrap().1;
    let rows = manual
        .split("\n## ")
        .next()
        .unwrap()
        .lines()
        .filter_map(|line| line.strip_prefix("| `")?.split_once("` | "));
    let scopes = Vec::from_iter(rows.map(|(scopes, commands)| (create(&peer, scopes), commands)));
    let commands = "add | --wait file; pin add | --wait CID; pin add | --from <(echo CID); pin edit | --wait --name a CID
        pin update | --wait CID bafkqaaa; recover |; recover | CID; id |; version |; peers ls | --all; pin ls |; status | CID
        get | CID; watch | --no-follow; totals |; audit |; history |; health | content; health | graph; health | metrics
        health | alerts; health | crdt; health | network; health | bandwidth; rebalance --dry-run |; pin rm | --wait CID; pin ls | --removed
        pin restore | CID; pin rm | bafkqaaa; pin restore --since | 1h; token | create --scope read new; token | ls
        token | revoke new; tenant | create acme; tenant | edit --max-pins 1 acme; tenant | suspend acme; tenant | resume acme
        publish | blog file; name edit | --keep 2 blog; name rollback | blog 1; name ls |; name history | blog; files ls |
        name export | -o key blog; name rm | --force blog; name import | blog key
        tenant ls |; tenant usage |; tenant | rm acme; peers invite |; followers ls |; followers open |; peers drain | --wait second; peers undrain | second; peers add | second
        repair | pause; repair | resume; rebalance | --wait; history prune | --dry-run; ipfs gc |; backup | cluster.age
        peers rm | --forget second";
    for (command, arguments) in commands.split([';', '\n']).map(|line| line.split_once('|').unwrap()) {
        let (token, _) = scopes
            .iter()
            .find(|(_, listed)| listed.contains(&format!("`{}`", command.trim())))
            .expect(command);
        let ran =
            script(&peer, &format!("CLUSTER_TOKEN={token} ctl {command} {}", arguments.replace("CID", &cid)));
        assert_eq!(ran.code, 0, "{command}{arguments}: {ran:?}");
    }
}

fn tokens_and_audit_span_the_cluster(consensus: &'static str) {
    let first = TestPeer::start_with_consensus(consensus, Node, &[("CLUSTER_PEERNAME", "first")]).unwrap();
    let mut second = first.add_peer(Node, &[("CLUSTER_PEERNAME", "second")]).unwrap();
    first
        .until("tokens can be made", || {
            Ok(first.ctl(&["token", "create", "--scope", "read", "probe"]).is_ok())
        })
        .unwrap();
    let token = create(&first, "pin,unpin");
    let brief = first.ctl(&["token", "create", "--scope", "read", "--expires", "1ms", "brief"]).unwrap();
    assert_eq!(send(&second, REST, &token, "POST /pins/bafkqaaa?name=report").status, 200);
    ctl(&first.peer, &["token", "create", "--scope", "admin", "brief"]).fails_with("there is one named");
    assert_eq!(send(&second, REST, &brief, "GET /id").status, 401);

    second.peer.kill().unwrap();
    second.peer.set_variable("CLUSTER_RESTAPI_BASICAUTHCREDENTIALS", "ann:word");
    second.peer.start().unwrap();
    second
        .until("it unpins", || Ok(ctl(&second.peer, &["--token", &token, "pin", "rm", "bafkqaaa"]).code == 0))
        .unwrap();
    ctl(&second.peer, &["pin", "ls"]).fails_with("401");
    ctl(&second.peer, &["-f", "--basic-auth", "ann:word", "token", "revoke", "pin-unpin"]).ok();
    assert_eq!(send(&first, PINNING, &token, "POST /pins").status, 401);
    let listed = first.ctl(&["token", "ls"]).unwrap();
    assert!(
        listed.contains("brief | read |") && listed.contains("EXPIRED") && !listed.contains("pin-unpin"),
        "{listed}"
    );

    let audit = |filter: &[&str]| {
        let out = first.ctl(&[&["audit"], filter].concat()).unwrap();
        Vec::from_iter(
            out.lines().map(|line| line.split_once(" | ").unwrap().1.rsplit_once(" (").unwrap().0.to_owned()),
        )
    };
    let of_pin = ["pin", "unpin"]
        .map(|action| format!("token pin-unpin | {action} bafkqaaa | report | on every peer | via second"));
    for filter in [["--cid", "bafkqaaa"], ["--name", "report"], ["--name", "pin-unpin"]] {
        assert_eq!(audit(&filter), of_pin);
    }
    assert_eq!(
        audit(&["--since", "1h", "--limit", "1"]),
        ["user ann | DELETE /tokens/pin-unpin | via second"]
    );
    assert_eq!((audit(&[]).len(), audit(&["--until", "1h"]).len()), (6, 0));
    for peer in [&first, &second] {
        let has_token = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).contains(&token);
        let files = files_below(peer.peer.base()).unwrap();
        assert!(
            !files.iter().any(|file| fs::read(file).is_ok_and(has_token))
                && !peer.peer.log_text().contains(&token)
        );
    }
}

#[test]
fn tokens_and_audit_span_a_cluster_with_the_merkle_crdt() {
    tokens_and_audit_span_the_cluster("crdt");
}

#[test]
fn tokens_and_audit_span_a_cluster_with_raft() {
    tokens_and_audit_span_the_cluster("raft");
}
