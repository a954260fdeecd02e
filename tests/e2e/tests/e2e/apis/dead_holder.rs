//! A peer that should hold a pin does not answer: every kind of status says so (reference/rest-api.md#statuses).

use cluster_testkit::{
    cids::identity_cid,
    http::Connection,
    peer::{Holder, TestPeer, port_in},
};
use serde_json::Value;
use std::{collections::BTreeSet, process::Command};

/// Long enough that a killed peer is still a member at the first requests, and that a busy one stays a member.
/// Without repinning, the pins stay with it after its removal.
const ENVIRONMENT: [(&str, &str); 2] =
    [("CLUSTER_MONITORPINGINTERVAL", "4s"), ("CLUSTER_DISABLEREPINNING", "true")];

type Cids = BTreeSet<String>;

/// Three peers, with pins of each kind.
struct Scene {
    asked: TestPeer,
    holder: TestPeer,
    _third: TestPeer,
    /// Pins that only `holder` has.
    only: Cids,
    /// Pins that `holder` and `asked` have.
    shared: Cids,
    everywhere: Cids,
    /// Pins that only `asked` has.
    safe: Cids,
}

impl Scene {
    fn new(consensus: &'static str) -> Self {
        let asked = TestPeer::start_with_consensus(consensus, Holder::Node, &ENVIRONMENT).unwrap();
        let [holder, third] = [(); 2].map(|()| asked.add_peer(Holder::Node, &ENVIRONMENT).unwrap());
        let has_tags = || Ok(asked.ctl(&["health", "metrics", "tag:group"])?.lines().count() == 3);
        asked.until("all can be allocated", has_tags).unwrap();
        let pin = |kind: &str, options: String| -> Cids {
            let cids: Cids =
                (0..3).map(|n| identity_cid(&format!("{n} {kind}")).unwrap().to_string()).collect();
            for cid in &cids {
                let response = asked.rest("POST", &format!("/pins/{cid}?name=a-{kind}&{options}")).unwrap();
                assert_eq!(response.status, 200, "{}", String::from_utf8_lossy(&response.body));
            }
            cids
        };
        let here = asked.peer.id();
        let there = holder.peer.id();
        let only = pin("only", format!("replication=1&user-allocations={there}"));
        let shared = pin("shared", format!("replication=2&user-allocations={there},{here}"));
        let everywhere = pin("everywhere", "replication=-1".to_owned());
        let safe = pin("safe", format!("replication=1&user-allocations={here}"));
        for (peer, kinds) in [
            (&holder, vec![&only, &shared, &everywhere]),
            (&asked, vec![&safe, &shared, &everywhere]),
            (&third, vec![&everywhere]),
        ] {
            kinds.into_iter().flatten().for_each(|cid| peer.until_pinned(cid).unwrap());
        }
        let scene = Self { asked, holder, _third: third, only, shared, everywhere, safe };
        assert_eq!(scene.list("GET", "/pins?filter=error"), Vec::<Value>::new());
        scene
    }

    /// Returns the entries of a list, of all its pages.
    fn list(&self, method: &str, path: &str) -> Vec<Value> {
        let mut entries = Vec::new();
        let mut cursor = String::new();
        loop {
            let response = self.asked.rest(method, &format!("{path}{cursor}")).unwrap();
            assert!(response.status < 300 && response.stream_error.is_none(), "{path}: {response:?}");
            entries
                .extend(serde_json::Deserializer::from_slice(&response.body).into_iter().map(Result::unwrap));
            match response.headers.iter().find(|(name, _)| name == "x-next-cursor") {
                Some((_, next)) => cursor = format!("&cursor={next}"),
                None => return entries,
            }
        }
    }

    /// Returns the listed pins that have an error on `holder`.
    fn errors(&self, method: &str, path: &str) -> Cids {
        let entries = self.list(method, path);
        let failed = entries.iter().filter(|entry| {
            let line = &entry["peer_map"][self.holder.peer.id()];
            line["status"] == "cluster_error" && line["error"].as_str().unwrap().lines().count() == 1
        });
        let cids: Vec<String> = failed.map(|entry| entry["cid"].as_str().unwrap().to_owned()).collect();
        assert_eq!(Cids::from_iter(cids.clone()).len(), cids.len(), "{path}");
        cids.into_iter().collect()
    }

    /// Returns the pins that the Pinning Service API lists with `status`.
    fn pinning_service(&self, status: &str) -> Cids {
        let port = port_in(&self.asked.peer, "CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS").unwrap();
        let response =
            Connection::open(port).unwrap().request("GET", &format!("/pins?limit=99&status={status}"));
        let page: Value = serde_json::from_slice(&response.unwrap().body).unwrap();
        let results = page["results"].as_array().unwrap();
        assert_eq!(page["count"], results.len(), "{page}");
        results.iter().map(|pin| pin["requestid"].as_str().unwrap().to_owned()).collect()
    }

    fn allocated(&self) -> Cids {
        &self.only | &self.shared
    }

    /// Checks that every list shows exactly the pins `expected` as failed on `holder`.
    fn assert_errors(&self, expected: &Cids) {
        let all = Vec::from_iter(&(&self.allocated() | &self.everywhere) | &self.safe).join(",");
        for (method, path) in [
            ("GET", "/pins?filter=error"),
            ("GET", "/pins?filter=cluster_error&limit=2"),
            ("GET", "/pins?filter=error&name-prefix=a-"),
            ("GET", "/pins?order=newest&limit=5"),
            ("GET", &format!("/pins?cids={all}")),
            ("POST", "/pins/recover"),
        ] {
            assert_eq!(self.errors(method, path), *expected, "{path}");
        }
        // These lists show a failed member on every pin.
        for path in ["/pins", "/pins?limit=5"] {
            assert!(self.errors("GET", path).is_superset(expected), "{path}");
        }
        assert!(self.errors("GET", "/pins?filter=pinned").is_superset(&self.shared));
        assert_eq!(self.list("GET", "/pins?filter=pin_error"), Vec::<Value>::new());
        let cid = self.only.first().unwrap();
        assert_eq!(self.errors("POST", &format!("/pins/{cid}/recover")).len(), 1);
        assert!(self.asked.ctl(&["status", "--filter", "error"]).unwrap().contains(cid));
        assert_eq!(self.pinning_service("failed"), self.only);
        assert_eq!(self.pinning_service("pinned"), &(&self.shared | &self.everywhere) | &self.safe);
    }

    fn until_holder_is_no_member(&self) {
        let is_gone = || {
            let id: Value = serde_json::from_slice(&self.asked.rest("GET", "/id")?.body)?;
            Ok(!id["cluster_peers"].to_string().contains(self.holder.peer.id()))
        };
        self.asked.until("the holder is no member", is_gone).unwrap();
    }
}

#[test]
fn with_the_crdt_a_dead_holder_shows_before_and_after_its_ping_expires() {
    let mut scene = Scene::new("crdt");
    scene.holder.peer.kill().unwrap();
    assert!(scene.errors("GET", "/pins?filter=error").is_superset(&scene.allocated()));
    scene.until_holder_is_no_member();
    scene.assert_errors(&scene.allocated());
    assert_eq!(scene.errors("GET", "/pins"), scene.allocated());
}

#[test]
fn with_raft_a_dead_holder_shows_as_a_member_and_after_its_removal() {
    let mut scene = Scene::new("raft");
    scene.holder.peer.kill().unwrap();
    scene.assert_errors(&(&scene.allocated() | &scene.everywhere));
    let remove = || Ok(scene.asked.ctl(&["peers", "rm", scene.holder.peer.id()]).is_ok());
    scene.asked.until("the holder is removed", remove).unwrap();
    scene.until_holder_is_no_member();
    scene.assert_errors(&scene.allocated());
}

#[test]
fn a_hanging_holder_shows_until_it_answers_again() {
    let scene = Scene::new("crdt");
    let pid = scene.holder.peer.pid().unwrap().to_string();
    let signal = |name| assert!(Command::new("kill").args([name, pid.as_str()]).status().unwrap().success());
    signal("-STOP");
    scene.until_holder_is_no_member();
    assert_eq!(scene.errors("GET", "/pins?filter=error"), scene.allocated());
    signal("-CONT");
    scene.asked.until("the errors end", || Ok(scene.list("GET", "/pins?filter=error").is_empty())).unwrap();
}
