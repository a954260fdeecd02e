//! Adds files to a cluster, and checks that it keeps them.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use super::Cluster;
use crate::{content::random_bytes, http::Connection, peer::TestPeer};
use cluster_client::api_types::{AddedOutput, ContentHealth, Pin};
use std::collections::{BTreeMap, BTreeSet};

/// A silent peer is noticed within seconds.
pub const WATCHFUL: [(&str, &str); 2] =
    [("CLUSTER_MONITORPINGINTERVAL", "2s"), ("CLUSTER_EMBEDDED_STORAGEMAX", "10GB")];

/// Returns what `peer` knows about the copies of all pins.
pub fn health(peer: &TestPeer) -> anyhow::Result<ContentHealth> {
    Ok(serde_json::from_slice(&peer.rest("GET", "/health/content")?.body)?)
}

/// Adds each of `contents` as a pin of its own, and returns the CIDs. `cluster-ctl add` would put them in a folder.
pub fn upload(peer: &TestPeer, contents: &[Vec<u8>], query: &str) -> Vec<String> {
    const BOUNDARY: &str = "9f86d081884c7d659a2f";
    let mut body = Vec::new();
    for (number, content) in contents.iter().enumerate() {
        let head = format!(
            "--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"{number:06}\"\r\n\r\n"
        );
        body.extend([head.as_bytes(), content, b"\r\n"].concat());
    }
    body.extend(format!("--{BOUNDARY}--\r\n").bytes());
    let mut connection = Connection::open_to(peer.peer.socket().unwrap()).unwrap();
    let headers = [("Content-Type", format!("multipart/form-data; boundary={BOUNDARY}"))];
    let answer = connection
        .request_with_headers("POST", &format!("/add?stream-channels=false&{query}"), &headers, &body)
        .unwrap();
    let mut added: Vec<AddedOutput> = serde_json::from_slice(&answer.body)
        .unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&answer.body)));
    added.sort_by(|a, b| a.name.cmp(&b.name));
    assert_eq!(added.len(), contents.len());
    added.iter().map(|added| added.cid.to_string()).collect()
}

impl Cluster {
    /// Runs `cluster-ctl` against the first member.
    pub fn ctl(&self, arguments: &[&str]) -> String {
        self.members[0].ctl(arguments).unwrap()
    }

    /// Adds so many files of some kilobytes with one request, each as a pin of its own. Returns their CIDs.
    pub fn add(&mut self, count: usize, factor: i32, named: &[usize]) -> Vec<String> {
        let contents = (self.files.len()..)
            .take(count)
            .map(|number| random_bytes((number as u64) << 32, 2000 + number * 997 % 4000));
        let contents = Vec::from_iter(contents);
        let named = Vec::from_iter(named.iter().map(|peer| self.id(*peer))).join(",");
        let cids =
            upload(&self.members[0], &contents, &format!("replication={factor}&user-allocations={named}"));
        self.files.extend(cids.iter().cloned().zip(contents));
        cids
    }

    /// Returns the allocations of each pin, by the first peer.
    pub fn allocations(&self) -> BTreeMap<String, BTreeSet<String>> {
        let body = self.members[0].rest("GET", "/allocations").unwrap().body;
        let pins = serde_json::Deserializer::from_slice(&body).into_iter::<Pin>().map(Result::unwrap);
        pins.map(|pin| {
            (pin.cid.to_string(), pin.allocations.iter().flatten().map(ToString::to_string).collect())
        })
        .collect()
    }

    /// Waits until every pin has a living copy for each allocation, and none of these is that of `gone`.
    pub fn until_whole(&self, gone: &str) {
        let is_whole = || {
            let health = health(&self.members[0])?;
            let is_empty = health.peers.iter().all(|peer| peer.peer.as_str() != gone || peer.pins == 0);
            Ok(health.at_factor == self.files.len() as u64 && health.moving_copies == 0 && is_empty)
        };
        self.members[0]
            .until("all pins are whole", is_whole)
            .unwrap_or_else(|error| panic!("{:#?}\n{error}", health(&self.members[0])));
    }

    /// Collects garbage, and reads each file back from each of its holders, which must be `factor` running peers.
    pub fn assert_readable(&self, factor: usize) {
        for peer in self.running() {
            peer.until("no copy is surplus", || Ok(!peer.ctl(&["status", "--local"])?.contains("Surplus")))
                .unwrap();
            peer.ctl(&["ipfs", "gc", "--local"]).unwrap();
        }
        let allocations = self.allocations();
        for (cid, content) in &self.files {
            let holders =
                Vec::from_iter(self.running().filter(|peer| allocations[cid].contains(peer.peer.id())));
            assert_eq!((holders.len(), allocations[cid].len()), (factor, factor), "{cid}");
            for holder in holders {
                let read =
                    holder.get(&format!("/ipfs/{cid}"), &[("Cache-Control", "only-if-cached")]).unwrap();
                assert!(read.body == *content, "{cid} on {}", holder.peer.id());
            }
        }
    }
}
