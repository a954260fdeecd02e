//! Tenants that share a CID, in a cluster that restarts, prunes, exports and has a follower.

use cluster_e2e::operator::{PINNING, PROXY, REST, answer, script, script_of, tenant, until_charged};
use cluster_testkit::{
    kubo::{Kubo as Daemon, KuboBinary},
    peer::{
        Holder::{Kubo, Node},
        TestPeer, port_in,
    },
};

fn tenants_share_a_cid(consensus: &'static str) {
    let first = TestPeer::start_with_consensus(consensus, Node, &[]).unwrap();
    let mut second = first.add_peer(Kubo, &[]).unwrap();
    first.until("tenants can be made", || Ok(first.ctl(&["tenant", "create", "probe"]).is_ok())).unwrap();
    let ann = tenant(&first, "ann", "--replication 1");
    let bob = tenant(&first, "bob", "--replication 2");
    let add = |peer: &TestPeer, token: &str, name: &str| {
        script_of(
            peer,
            token,
            &format!("echo shared >file; ctl add -Q --name {name} --metadata of={name} file"),
        )
        .ok()
    };
    let cid = add(&first, &ann, "hers");
    second.until_status(&cid, "\"allocations\":[\"").unwrap();
    assert_eq!(add(&second, &bob, "his"), cid);
    let listed = |peer: &TestPeer, token: &str| script_of(peer, token, "ctl pin ls").ok();
    for peer in [&first, &second] {
        peer.until_pinned(&cid).unwrap();
        until_charged(peer, "bob", 1, 15);
        let hers = listed(peer, &ann);
        let his = listed(peer, &bob);
        let all = listed(peer, "");
        assert!(hers.contains("| hers |") && hers.contains("1--1"), "{hers}");
        assert!(his.contains("| his |") && his.contains("2--2"), "{his}");
        assert!(
            all.contains("|  | PIN | Repl. Factor: 2--2") && all.ends_with(r#"ann "hers", bob "his""#),
            "{all}"
        );
    }
    script(&first, &format!("ctl pin rm {cid}")).fails_with("ann, bob");
    let proxy = |call: &str| answer(&first, PROXY, "", &format!("POST /api/v0/pin/{call}&arg={cid}"));
    assert!(proxy("rm?").1.contains("not pinned or pinned indirectly"));
    for depth in ["recursive=false", "recursive=true"] {
        let calls = ["add", "ls", "rm", "ls"].map(|call| proxy(&format!("{call}?{depth}&name=own")).0);
        assert_eq!(calls, [200, 200, 200, 500], "{depth}");
    }
    first.ctl(&["pin", "restore", &cid]).unwrap();
    second.until("the operator's pin is back", || Ok(listed(&second, "").contains("| own |"))).unwrap();
    assert_eq!(proxy("rm?").0, 200);
    second
        .until("only the tenants' pins are left", || {
            Ok(listed(&second, "").contains("|  | PIN | Repl. Factor: 2--2"))
        })
        .unwrap();
    assert!(first.ctl(&["tenant", "usage", "bob", "--csv"]).unwrap().ends_with(",1,15,30"));

    script_of(&second, &bob, &format!("ctl pin rm --wait {cid}")).ok();
    first.until("the pin has her factor", || Ok(listed(&first, "").contains("1--1"))).unwrap();
    second.peer.kill().unwrap();
    second.peer.start().unwrap();
    second
        .until("it answers for tenants", || Ok(script_of(&second, &ann, "ctl pin ls").out.contains("hers")))
        .unwrap();
    assert_eq!(
        (listed(&second, &bob), script_of(&second, &ann, "ctl pin ls --removed").ok()),
        Default::default()
    );
    second
        .until("it restores", || Ok(script_of(&second, &bob, &format!("ctl pin restore {cid}")).code == 0))
        .unwrap();
    assert!(listed(&second, &bob).contains("| his |"));
    let audit = script_of(&first, &bob, "ctl audit").ok();
    assert!(audit.contains("unpin") && audit.contains("restore") && !audit.contains("ann"), "{audit}");

    until_charged(&first, "bob", 1, 15);
    first.ctl(&["pin", "rm", "--force", &cid]).unwrap();
    for token in [&ann, &bob] {
        second
            .until("the tenant is told", || {
                Ok(answer(&second, REST, token, "GET /pins")
                    .1
                    .contains("the operator of the cluster has removed"))
            })
            .unwrap();
    }
    add(&first, &ann, "again");
    first.ctl(&["tenant", "suspend", "ann"]).unwrap();
    for (api, request) in [(REST, "GET /pins"), (PINNING, "GET /pins"), (PROXY, "POST /api/v0/pin/ls")] {
        assert_eq!(answer(&second, api, &ann, request).0, 403);
    }
    script(&first, "ctl tenant rm ann").fails_with("it has 1 pin");
    first.ctl(&["tenant", "rm", "--force", "ann"]).unwrap();
    assert_eq!(answer(&second, REST, &ann, "GET /pins").0, 401);
    second.until("her pin is gone", || Ok(listed(&second, "").is_empty())).unwrap();
    second.peer.stop().unwrap();
    second.peer.run(&["state", "check"]).unwrap();
}

#[test]
fn tenants_share_a_cid_with_the_merkle_crdt() {
    tenants_share_a_cid("crdt");
}

#[test]
fn tenants_share_a_cid_with_raft() {
    tenants_share_a_cid("raft");
}

#[test]
fn a_tenant_has_its_own_tokens_events_and_expiry() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    let ann = tenant(&peer, "ann", "");
    let bob = tenant(&peer, "bob", "");
    let made = script_of(&peer, &ann, "ctl token create --scope read,pin ci").ok();
    let ci = || script_of(&peer, &ann, "ctl token ls | grep ci").ok();
    assert!(ci().contains("Last used: never"), "{}", ci());
    let cid = script_of(&peer, &made, "echo text >file; ctl add -Q --expire-in 3s file").ok();
    assert!(!ci().contains("Last used: never"), "{}", ci());
    assert!(!script_of(&peer, &bob, "ctl token ls").ok().contains("ci"));
    script_of(&peer, &bob, "ctl token revoke ci").fails_with("404");
    script_of(&peer, &ann, "ctl tenant edit --max-pins none ann").fails_with("403");

    script(&peer, &format!("ctl pin add --name own {cid}; CLUSTER_TOKEN={bob} ctl pin add --name his {cid}"))
        .ok();
    until_charged(&peer, "ann", 0, 0);
    let changes = |token| {
        let events = answer(&peer, REST, token, "GET /events?cursor=oldest&follow=false").1;
        ["\"pinned\"", "\"unpinned\""].map(|kind| events.matches(&format!("\"type\":{kind}")).count())
    };
    assert_eq!((changes(&ann), changes(&bob)), ([1, 1], [1, 0]));

    for end in ["token revoke --tenant ann watcher", "tenant suspend ann"] {
        let watch = format!(
            "token=$(ctl token create --tenant ann --scope read watcher); rm -f seen; mkfifo seen
            curl -sN -H \"Authorization: Bearer $token\" http://127.0.0.1:{}/events >seen & exec 3<seen; read -r first <&3
            CLUSTER_TOKEN={ann} ctl pin add --no-status --name \"{end}\" bafkqaaa >/dev/null; read -r second <&3; ctl {end} >/dev/null
            CLUSTER_TOKEN={bob} ctl pin add --no-status --name \"{end}\" bafkqaaa >/dev/null; timeout 60 cat <&3",
            port_in(&peer.peer, REST).unwrap()
        );
        script(&peer, &watch).ok();
    }
    script(&peer, "ctl pin rm --force --no-status bafkqaaa").ok();

    // An import tells the operator's pins from the derived ones.
    let only_his = script_of(&peer, &bob, "echo other >file; ctl add -Q file").ok();
    peer.peer.stop().unwrap();
    let file = peer.path("pins.json");
    peer.peer.run(&["state", "export", "-f", file.to_str().unwrap()]).unwrap();
    peer.peer.run(&["state", "import", "-f", file.to_str().unwrap()]).unwrap();
    peer.peer.start().unwrap();
    script_of(&peer, &bob, &format!("ctl pin rm --no-status {cid}; ctl pin rm --no-status {only_his}")).ok();
    let left = || peer.ctl(&["pin", "ls"]).unwrap();
    peer.until("only the operator's pin is left", || {
        Ok(left().lines().count() == 1 && left().contains("| own |"))
    })
    .unwrap();
}

#[test]
fn ipfs_pin_remote_serves_two_tenants_with_one_cid() {
    let peer = TestPeer::start(Kubo, &[]).unwrap();
    let person = Daemon::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    let url = format!("http://127.0.0.1:{}", port_in(&peer.peer, PINNING).unwrap());
    let cid = person.add_random(1000).unwrap();
    let remote = |name: &str, arguments: &[&str]| {
        person.ipfs(&[&["pin", "remote"], arguments, &["--service", name]].concat())
    };
    for name in ["ann", "bob"] {
        person
            .ipfs(&[
                "pin",
                "remote",
                "service",
                "add",
                name,
                &url,
                &tenant(&peer, name, "--max-bytes 1MB --max-pins 2"),
            ])
            .unwrap();
        assert!(remote(name, &["add", "--name", name, &cid]).unwrap().contains("pinned"));
    }
    remote("ann", &["add", "--name", "second", &cid]).unwrap();
    let refusal = remote("ann", &["add", "--name", "third", &cid]).unwrap_err();
    assert!(format!("{refusal:#}").contains("the limit is 2 pins"), "{refusal:#}");
    let names = |name| {
        Vec::from_iter(
            remote(name, &["ls"])
                .unwrap()
                .lines()
                .filter_map(|line| line.split_whitespace().last())
                .map(str::to_owned),
        )
    };
    assert_eq!([names("ann"), names("bob")], [vec!["second", "ann"], vec!["bob"]]);
    remote("ann", &["rm", "--name", "second"]).unwrap();
    assert_eq!(names("ann"), ["ann"]);
    remote("ann", &["rm", "--cid", &cid]).unwrap();
    assert_eq!([names("ann"), names("bob")], [vec![], vec!["bob"]]);
    let kubo = peer.ipfs.kubo.as_ref().unwrap();
    peer.ctl(&["ipfs", "gc"]).unwrap();
    assert_eq!(kubo.read_offline(&cid).unwrap().len(), 1000);
    remote("bob", &["rm", "--cid", &cid]).unwrap();
    peer.until("Kubo unpins it", || Ok(!kubo.pins("recursive")?.contains(&cid))).unwrap();
}

#[test]
fn a_nameless_request_does_not_hide_the_name_of_an_upload() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let token = tenant(&peer, "team", "");
    let cid = script_of(&peer, &token, "echo text | ctl add -Q --name report -").ok();
    let (status, request) = answer(&peer, PINNING, &token, &format!(r#"POST /pins {{"cid":"{cid}"}}"#));
    assert!(status / 100 == 2 && !request.contains("report"), "{request}");
    for command in
        ["pin ls", "pin ls --name report", "status", &format!("pin ls {cid}"), &format!("status {cid}")]
    {
        let shown = script_of(&peer, &token, &format!("ctl {command}")).ok();
        assert_eq!(shown.matches(&format!("{cid} | report")).count(), 1, "{command}: {shown}");
    }
    let sorted = answer(&peer, REST, &token, "GET /allocations?order=name").1;
    assert_eq!(sorted.matches(r#""name":"report""#).count(), 1, "{sorted}");
    let edited =
        script_of(&peer, &token, &format!("ctl pin edit --name other {cid} >/dev/null; ctl pin ls")).ok();
    assert!(edited.contains("| other |"), "{edited}");
}

#[test]
fn a_claim_in_the_same_batch_does_not_undo_the_operators_unpin() {
    let batching =
        [("CLUSTER_CRDT_BATCHING_MAXBATCHSIZE", "500"), ("CLUSTER_CRDT_BATCHING_MAXBATCHAGE", "1h")];
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    let ann = tenant(&peer, "ann", "");
    let cid = script(&peer, "echo shared >file; ctl add -Q --wait file").ok();
    peer.peer.stop().unwrap();
    batching.iter().for_each(|(name, value)| peer.peer.set_variable(name, value));
    peer.peer.start().unwrap();

    script(&peer, &format!("ctl pin rm --no-status {cid}")).ok();
    script_of(&peer, &ann, &format!("ctl pin add --no-status {cid}; ctl pin rm --no-status {cid}")).ok();
    peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
    peer.until("the pin is gone", || Ok(script(&peer, "ctl pin ls").ok().is_empty())).unwrap();
}
