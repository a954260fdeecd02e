//! One tenant's token on every route of every API, against the pins of another.

use cluster_e2e::operator::{PINNING, PROXY, REST, answer, script_of, tenant, until_charged};
use cluster_testkit::peer::{Holder::Kubo, TestPeer};
use serde_json::Value;

/// It is in the victim's name, and in the names of its pins, metadata and token.
const SECRET: &str = "victim";

#[test]
fn no_route_of_any_api_reaches_the_pins_of_another_tenant() {
    let peer = TestPeer::start(Kubo, &[]).unwrap();
    let victim = tenant(&peer, SECRET, "");
    let intruder = tenant(&peer, "intruder", "");
    let add = "echo kept >kept; echo gone >gone; ctl add -Q --name victim-pin --metadata victim=victim";
    let [kept, gone] = ["kept", "gone"].map(|file| script_of(&peer, &victim, &format!("{add} {file}")).ok());
    script_of(&peer, &victim, &format!("ctl pin rm {gone}")).ok();
    let made =
        answer(&peer, PINNING, &victim, &format!(r#"POST /pins {{"cid":"{kept}","name":"victim-request"}}"#))
            .1;
    let request = serde_json::from_str::<Value>(&made).unwrap()["requestid"].as_str().unwrap().to_owned();
    let address = script_of(&peer, &victim, &format!("ctl publish {SECRET} /ipfs/{kept}")).ok();
    until_charged(&peer, SECRET, 3, 13);
    peer.until_pinned(&kept).unwrap();
    let seen_by_victim = || {
        let rest = ["GET /allocations", "GET /removed", "GET /tenants", "GET /names"]
            .map(|request| answer(&peer, REST, &victim, request));
        (rest, answer(&peer, PINNING, &victim, &format!("GET /pins/{request}")).0)
    };
    let before = seen_by_victim();
    assert!(before.0[0].1.contains("victim-request") && before.0[1].1.contains("victim-pin"), "{before:?}");

    let attempt = |api, request: &str| {
        let (status, body) = answer(&peer, api, &intruder, request);
        // An error may repeat what the request has said.
        let leaks = |text: &str| body.contains(text) && !request.contains(text);
        let names =
            ["victim-pin", "victim-request", "victim=", "\"victim\"", "victim,", &kept, &gone, &address];
        assert!(!names.into_iter().any(leaks), "{request}: {body}");
        assert_eq!(seen_by_victim(), before, "{request}");
        // So that each request meets a CID that is not the intruder's.
        for cid in [&kept, &gone].into_iter().filter(|_| !request.starts_with("GET") && status < 300) {
            answer(&peer, REST, &intruder, &format!("DELETE /pins/{cid}"));
        }
        (status, body)
    };

    let document: Value = serde_json::from_slice(&peer.rest("GET", "/openapi.json").unwrap().body).unwrap();
    // Reading comes first, because the intruder's own changes have the CIDs in its events and its audit log.
    for wanted in ["get", "delete", "patch", "post"] {
        for (path, methods) in document["paths"].as_object().unwrap() {
            assert!(
                methods
                    .as_object()
                    .unwrap()
                    .keys()
                    .all(|method| "get delete patch post".contains(method.as_str()))
            );
            let Some(operation) = methods.get(wanted) else { continue };
            let treatment = operation["x-tenants"]
                .as_str()
                .unwrap_or_else(|| panic!("{wanted} {path} does not say how it treats tenants"));
            for (cid, query) in [
                (&kept, String::new()),
                (&gone, String::new()),
                (&kept, format!("&tenant={SECRET}&force=true&cids={kept}&cid={kept}")),
            ] {
                let part = |part: &str| match part {
                    "{name}" | "{token}" => SECRET.to_owned(),
                    "{peer}" => peer.peer.id().to_owned(),
                    _ if part.starts_with('{') => cid.clone(),
                    _ => part.to_owned(),
                };
                let target = Vec::from_iter(path.split('/').map(part)).join("/");
                let body = match (wanted, path.as_str()) {
                    ("post", "/pins") => format!(r#"{{"op":"unpin","cid":"{cid}"}}"#),
                    ("patch", _) => r#"{"name":"taken"}"#.to_owned(),
                    _ => String::new(),
                };
                // A name takes too long to resolve, and the handler is that of `/pins/ipfs`.
                let target = target.replace("/ipns/", "/ipfs/");
                let start = if path == "/events" { "cursor=oldest&" } else { "" };
                let request = format!(
                    "{} {target}?follow=false&{start}scope=read{query} {body}",
                    wanted.to_uppercase()
                );
                let (status, body) = attempt(REST, &request);
                let names_victim = path.starts_with("/tenants/");
                assert!(status == 403 || (treatment != "refused" && !names_victim), "{request}: {status}");
                assert!(status >= 400 || wanted == "get" || wanted == "post", "{request}: {status}");
                assert!(
                    treatment != "own" || !body.contains("\"pinned\"") || wanted == "post",
                    "{request}: {body}"
                );
            }
        }
    }
    assert!(attempt(REST, "GET /totals").1.contains("\"pins\":0"));

    for id in [&request, &kept] {
        let replace = format!(r#"POST /pins/{id} {{"cid":"bafkqaaa"}}"#);
        for request in [format!("GET /pins/{id}"), replace, format!("DELETE /pins/{id}")] {
            assert_eq!(attempt(PINNING, &request).0, 404, "{request}");
        }
    }
    for query in [String::new(), format!("cid={kept}"), "name=victim&match=ipartial".to_owned()] {
        assert!(attempt(PINNING, &format!("GET /pins?{query}")).1.contains("\"count\":0"), "{query}");
    }

    // The calls that a tenant may make are listed in the manual. All others that Kubo has must be refused.
    let manual = include_str!("../../../../../docs/reference/tenants.md");
    let allowed = manual.lines().find(|line| line.starts_with("| IPFS proxy")).unwrap();
    let commands = peer.ipfs.kubo.as_ref().unwrap().ipfs(&["commands"]).unwrap();
    let calls = Vec::from_iter(
        commands.lines().filter_map(|line| Some(line.strip_prefix("ipfs ")?.replace(' ', "/"))),
    );
    assert!(calls.len() > 100, "{commands}");
    for call in calls {
        let (status, body) = attempt(PROXY, &format!("POST /api/v0/{call}?arg={kept}&offline=true"));
        assert_eq!(status != 403, allowed.contains(&format!("`{call}`")), "{call}: {status}: {body}");
    }
    for call in ["pin/ls".to_owned(), format!("pin/update?arg={kept}&arg={gone}")] {
        attempt(PROXY, &format!("POST /api/v0/{call}"));
    }
    assert_eq!(attempt(PROXY, &format!("POST /api/v0/pin/ls?arg={kept}")).0, 500);
    assert_eq!(peer.ipfs.kubo.as_ref().unwrap().read_offline(&kept).unwrap(), b"kept\n");
}
