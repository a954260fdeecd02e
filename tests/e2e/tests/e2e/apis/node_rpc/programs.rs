//! The answers that programs act on mean what Kubo's mean.

use cluster_e2e::kubo_rpc::{Pair, proxy_port, send};
use cluster_testkit::{
    http::Connection,
    peer::{Holder, TestPeer},
};
use serde_json::Value;

const EMPTY: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";
const NOWHERE: &str = "QmaQaZayj5nKJK5C9tWcBCAduf4SY4R6vWmwcW8NQbLnnw";

fn call(port: u16, call: &str) -> Value {
    serde_json::from_slice(&send(&mut Connection::open(port).unwrap(), call, None).body).unwrap_or_default()
}

fn put(pair: &Pair, document: &str) -> String {
    pair.both("dag/put", Some(document.as_bytes())).unwrap()["Cid"]["/"].as_str().unwrap().to_owned()
}

#[test]
fn a_new_node_passes_the_checks_of_programs() {
    let pair = Pair::start();
    for same in [
        "diag/healthy",
        "ls?arg=CID",
        "files/cp?arg=/ipfs/CID&arg=/a",
        "pin/add?arg=CID&offline=true",
        "config?arg=Import.CidVersion",
    ] {
        assert!(pair.both(&same.replace("CID", EMPTY), None).is_some(), "{same}");
    }
    for name in ["version", "diag/sys", "commands", "id"] {
        let [kubo, node] =
            pair.ports.map(|port| Vec::from_iter(call(port, name).as_object().unwrap().keys().cloned()));
        assert!(kubo.iter().all(|field| node.contains(field)), "{name}: {kubo:?} {node:?}");
    }
    for port in pair.ports {
        let id = call(port, "id");
        assert!(id["Addresses"][0].is_string() && call(port, "diag/sys")["net"]["online"] == true);
        assert_eq!(call(port, "config/show")["Identity"], serde_json::json!({"PeerID": id["ID"]}));
    }
    assert!(
        call(pair.ports[1], "config?arg=Import.CidVersion&arg=1")["Message"]
            .as_str()
            .unwrap()
            .contains("read-only")
    );

    pair.files("mkdir?arg=/a%20%26%C3%A9");
    let root = pair.files("stat?arg=/&cid-base=base32").unwrap()["Hash"].as_str().unwrap().to_owned();
    let old = pair.files("stat?arg=/").unwrap()["Hash"].take();
    let got = pair.peer.get(&format!("/ipfs/{}/a%20&%c3%a9/", old.as_str().unwrap()), &[]).unwrap();
    assert!(
        got.headers.contains(&("ipfs-uri".to_owned(), format!("ipfs://{root}/a%20%26%C3%A9/"))),
        "{:?}",
        got.headers
    );
}

#[test]
fn pins_and_the_name_of_the_node_are_what_they_are_in_kubo() {
    let pair = Pair::start();
    let link = |to: &str| put(&pair, &format!(r#"{{"a":{{"/":"{to}"}}}}"#));
    let leaf = put(&pair, "1");
    let site = put(&pair, "2");
    let whole = link(&leaf);
    let partial = link(NOWHERE);
    pair.both(&format!("pin/add?arg={EMPTY}"), None)
        .and_then(|_| pair.both(&format!("pin/rm?arg={EMPTY}"), None))
        .unwrap();
    pair.both(&format!("pin/add?arg={whole}&timeout=1m"), None).unwrap();
    assert!(
        call(pair.ports[1], &format!("pin/add?arg={partial}&offline=true"))["Message"]
            .as_str()
            .unwrap()
            .contains(NOWHERE)
    );
    // Below the root, Kubo searches despite `offline`.
    for limit in ["timeout=500ms", "offline=true&timeout=2s"] {
        for call in
            [format!("add?arg={NOWHERE}"), format!("add?arg={partial}"), format!("rm?arg={NOWHERE}/a")]
        {
            assert_eq!(pair.both(&format!("pin/{call}&{limit}"), None), None);
        }
    }
    pair.files("mkdir?arg=/claimed");
    for port in pair.ports {
        let id = call(port, "id")["ID"].as_str().unwrap().to_owned();
        for cid in [&whole, &site] {
            let name =
                call(port, &format!("name/publish?arg={cid}&allow-offline=true&offline=true"))["Name"].take();
            for address in [&id, name.as_str().unwrap()] {
                assert_eq!(
                    call(port, &format!("name/resolve?arg={address}&offline=true"))["Path"],
                    format!("/ipfs/{cid}")
                );
            }
        }
    }
    for query in [
        "type=recursive".to_owned(),
        "type=indirect".to_owned(),
        format!("arg={leaf}"),
        format!("arg={whole}/a"),
    ] {
        assert!(pair.both(&format!("pin/ls?stream=true&{query}"), None).unwrap().is_object());
    }
    for cid in [&site, &partial] {
        assert_eq!(pair.both(&format!("pin/ls?arg={cid}"), None), None);
    }
    // Without a limit, the pin is a request to the cluster.
    assert_eq!(call(pair.ports[1], &format!("pin/add?arg={NOWHERE}"))["Pins"][0], NOWHERE);
}

#[test]
fn a_call_that_would_wait_in_vain_fails() {
    let peer = TestPeer::start(Holder::Node, &[("CLUSTER_IPFSPROXY_WAITFORPINS", "true")]).unwrap();
    for name in ["pin/add?arg=CID", "pin/ls?arg=CID/a", "name/publish?arg=CID&resolve=false"] {
        let answer = call(proxy_port(&peer), &name.replace("CID", NOWHERE));
        assert!(answer["Message"].as_str().unwrap().contains("could not find"), "{answer}");
    }
}

#[test]
fn the_own_origin_and_the_listed_ones_may_call_and_no_others() {
    for holder in [Holder::Node, Holder::Kubo] {
        let peer =
            TestPeer::start(holder, &[("CLUSTER_IPFSPROXY_CORSALLOWEDORIGINS", "*,http://localhost:3000")])
                .unwrap();
        let port = proxy_port(&peer);
        for (origin, status) in [
            (&*format!("http://localhost:{port}"), 200),
            ("http://localhost:3000", 200),
            ("http://localhost:4000", 403),
            ("null", 403),
        ] {
            for path in ["/api/v0/id", "/api/v0/pin/ls"] {
                let headers =
                    [("Origin", origin), ("User-Agent", "Mozilla/5.0"), ("Sec-Fetch-Site", "cross-site")]
                        .map(|(name, value)| (name, value.to_owned()));
                let got = Connection::open(port)
                    .unwrap()
                    .request_with_headers("POST", path, &headers, &[])
                    .unwrap();
                let may_read =
                    got.headers.contains(&("access-control-allow-origin".to_owned(), origin.to_owned()));
                assert_eq!((got.status, may_read), (status, status == 200), "{holder:?} {origin} {path}");
            }
        }
    }
}

#[test]
fn a_gap_in_large_content_fails_a_call_and_a_denied_file_does_not() {
    let peer = TestPeer::start(Holder::Node, &[("CLUSTER_IPFSPROXY_WAITFORPINS", "true")]).unwrap();
    let port = proxy_port(&peer);
    std::fs::write(peer.path("large"), cluster_testkit::content::random_bytes(1, 34 << 20)).unwrap();
    let large = peer.add(&peer.path("large"), &[]).unwrap();
    let list = |last: &str| {
        let document = serde_json::json!([{"/": large}, {"/": last}]).to_string();
        let answer = send(&mut Connection::open(port).unwrap(), "dag/put", Some(document.as_bytes()));
        serde_json::from_slice::<Value>(&answer.body).unwrap()["Cid"]["/"].as_str().unwrap().to_owned()
    };
    let whole = list(EMPTY);
    let partial = list(NOWHERE);
    // The status of a direct pin says nothing of the blocks below it.
    let direct = list(&partial);
    assert_eq!(call(port, &format!("pin/add?arg={direct}&recursive=false"))["Pins"][0], *direct);
    assert!(call(port, &format!("pin/add?arg={direct}"))["Message"].as_str().unwrap().contains(NOWHERE));
    assert_eq!(call(port, &format!("pin/ls?arg={direct}"))["Keys"][&direct]["Type"], "direct");
    peer.ctl(&["deny", "add", "--reason", "notice", &large]).unwrap();
    for name in ["pin/add", "name/publish"] {
        let [whole, partial] = [&whole, &partial].map(|cid| call(port, &format!("{name}?arg={cid}")));
        assert!(whole.is_object() && whole["Message"].is_null(), "{whole}");
        assert!(partial["Message"].as_str().unwrap().contains(NOWHERE), "{partial}");
    }
}
