//! Kubo's calls about names and keys, on the cluster's names (reference/ipfs-proxy.md#names-and-keys).

use cluster_e2e::{
    kubo_rpc::ipfs_function,
    operator::{PROXY, answer, script, script_of, tenant},
};
use cluster_testkit::{
    kubo::KuboBinary,
    peer::{Holder::Node, TestPeer},
};
use serde_json::Value;

#[test]
fn kubos_command_line_prints_the_same() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let binary = KuboBinary::find_or_build(None).unwrap();
    let commands = include_str!("node_names.sh");
    let of_kubo = format!(
        r#"ipfs() {{ IPFS_PATH=kubo IPFS_TELEMETRY=off {:?} "$@"; }}
        ipfs init --profile=test >&2; ipfs key gen site | tee site.id; ipfs key export site
        {commands}"#,
        binary.path()
    );
    let of_node = format!("{}\nipfs key import site site.key\n{commands}", ipfs_function(&peer));
    let [of_kubo, of_node] = [of_kubo, of_node].map(|text| script(&peer, &text).ok());
    assert!(
        of_kubo == of_node && of_kubo.matches("\nstatus 1").count() == 11,
        "Kubo:\n{of_kubo}\n\nnode:\n{of_node}"
    );
}

#[test]
fn a_renamed_key_keeps_all_and_scopes_and_quotas_hold() {
    // No name server is asked: not for addresses because of this, and not for TXT records below `invalid`.
    let peer = TestPeer::start(Node, &[("RES_OPTIONS", "attempts:0")]).unwrap();
    let [admin, read, pin, site] = ["admin", "read", "pin", "publish:site"]
        .map(|scope| script(&peer, &format!("ctl token create {} --scope {scope}", &scope[..3])).ok());
    let ann = tenant(&peer, "ann", "--max-pins 2");
    let [one, two] = ["one", "two"]
        .map(|word| script(&peer, &format!("echo {word} >file; ctl add -Q --no-pin file")).ok());
    let check = |token: &str, call: &str, status: u16, part: &str| {
        let got = answer(&peer, PROXY, token, &format!("POST /api/v0/{call}"));
        assert!(got.0 == status && got.1.contains(part), "{call}: {got:?}");
    };
    let publish = |key: &str, cid: &str| format!("name/publish?key={key}&arg={cid}");
    check(&read, "key/list", 200, "[]");
    script_of(&peer, &site, &format!("{}\nipfs name publish -k site {one}", ipfs_function(&peer))).ok();
    for token in [&read, &pin, &site] {
        for call in [
            "key/gen?arg=x",
            "key/import?arg=x",
            "key/rm?arg=site",
            "key/rename?arg=site&arg=x",
            &publish("self", &one),
            &publish("site&ttl=5s", &one),
            &publish("site&sequence=99", &one),
        ] {
            check(token, call, 403, "");
        }
    }
    check(&pin, "key/list", 403, "");
    check(&admin, &publish("site", "/ipns/example.invalid"), 500, "does not support");
    check(&admin, "key/gen?arg=a%20b", 500, "invalid key name");
    check(&ann, "key/rm?arg=site", 500, "no key named site");
    check(&ann, &publish("site", &one), 500, "no key by");
    check(&ann, "key/gen?arg=site", 200, "k51");
    check(&ann, "key/list", 200, "self");
    check(&ann, "key/gen?arg=third", 403, "quota");
    check(&ann, &publish("site&lifetime=1m", &one), 500, "from 1h");

    check(&site, &publish("site", &two), 200, &two);
    assert_eq!(peer.rest("POST", "/names/site/domains/site.invalid").unwrap().status, 200);
    let kept = |label: &str| {
        let name: Value =
            serde_json::from_slice(&peer.rest("GET", &format!("/names/{label}")).unwrap().body).unwrap();
        ["/address", "/expires", "/domains/0", "/versions/0/version", "/versions/0/cid", "/versions/1/cid"]
            .map(|part| name.pointer(part).cloned())
    };
    let before = kept("site");
    assert!(before.iter().all(Option::is_some), "{before:?}");
    for (old, new) in [("site", "blog"), ("blog", "site"), ("site", "blog")] {
        check(&admin, &format!("key/rename?arg={old}&arg={new}"), 200, new);
        assert_eq!((&kept(new), &kept(old)[0]), (&before, &None));
        script(&peer, &format!("ctl pin rm {one}")).fails_with(new);
        check(&read, "cat?arg=/ipns/site.invalid", 200, "two");
    }
    // The old label brings no version back.
    std::fs::write(peer.path("key"), peer.rest("POST", "/names/blog/export").unwrap().body).unwrap();
    script(&peer, &format!("{}\nipfs key rm blog; ipfs key import site key", ipfs_function(&peer))).ok();
    assert_eq!(kept("site")[3], None);
    let is_noted = |log: String| {
        ["key gen site", "key rename site blog", "key rm blog", "key import site", "publish"]
            .iter()
            .all(|action| log.contains(action))
    };
    peer.until("all is in the audit log", || peer.ctl(&["audit"]).map(is_noted)).unwrap();
}
