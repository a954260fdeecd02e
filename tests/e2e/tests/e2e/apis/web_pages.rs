//! Requests of web pages to the three APIs of a real peer, whose proxy takes its list of origins from a real Kubo.

use cluster_testkit::{
    cids::made_up_cid,
    http::Connection,
    peer::{Holder, TestPeer, port_in},
};

const APP: &str = "https://app.example";
const BLOG: &str = "https://blog.example";

#[test]
fn only_a_listed_origin_changes_the_pinset() {
    let origins = format!("*,{APP}");
    let variables = [
        ("CLUSTER_RESTAPI_CORSALLOWEDORIGINS", origins.as_str()),
        ("CLUSTER_PINSVCAPI_CORSALLOWEDORIGINS", origins.as_str()),
    ];
    let mut peer = TestPeer::start(Holder::Kubo, &variables).unwrap();
    let mut kubo = peer.ipfs.kubo.take().unwrap();
    let mut number = 0;
    // Returns whether a page of `origin` can pin through the API whose address is in `variable`.
    let mut pins = |variable: &str, path: &str, origin: &str| {
        number += 1;
        let cid = made_up_cid(number).unwrap().to_string();
        let headers = [("Origin", origin.to_owned()), ("Sec-Fetch-Site", "cross-site".to_owned())];
        let body = if path == "/pins" { format!(r#"{{"cid":"{cid}"}}"#) } else { String::new() };
        let mut connection = Connection::open(port_in(&peer.peer, variable).unwrap()).unwrap();
        let response = connection
            .request_with_headers("POST", &path.replace("CID", &cid), &headers, body.as_bytes())
            .unwrap();
        let is_pinned = peer.ctl(&["pin", "ls"]).unwrap().contains(&cid);
        assert_eq!(response.status == 403, !is_pinned, "{variable} {origin}: {response:?}");
        is_pinned
    };
    for (variable, path) in [
        ("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", "/pins/CID"),
        ("CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS", "/pins"),
    ] {
        assert_eq!([APP, BLOG].map(|origin| pins(variable, path, origin)), [true, false], "{variable}");
    }
    for (listed, expected) in [("*", [false, false]), (APP, [true, false])] {
        let list = format!(r#"["{listed}"]"#);
        kubo.ipfs(&["config", "--json", "API.HTTPHeaders.Access-Control-Allow-Origin", &list]).unwrap();
        kubo.restart().unwrap();
        let through_proxy =
            |origin| pins("CLUSTER_IPFSPROXY_LISTENMULTIADDRESS", "/api/v0/pin/add?arg=CID", origin);
        assert_eq!([APP, BLOG].map(through_proxy), expected, "{listed}");
    }
}
