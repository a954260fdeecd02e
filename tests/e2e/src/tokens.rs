//! Creates, revokes and tries API tokens, which stand for all rows of the replicated tables.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use cluster_testkit::{
    cluster::Cluster,
    http::Connection,
    peer::{TestPeer, port_in},
};
use std::fs;

/// Tombstones are dropped after two seconds, and Raft's log is short, so that a member that was away needs a snapshot.
pub const BRISK: [(&str, &str); 4] = [
    ("CLUSTER_MONITORPINGINTERVAL", "1s"),
    ("CLUSTER_CATCHUPTIMEOUT", "2s"),
    ("CLUSTER_RAFT_SNAPSHOTTHRESHOLD", "4"),
    ("CLUSTER_RAFT_TRAILINGLOGS", "1"),
];

/// Logged when tombstones were dropped.
pub const DROPPED: &str = "dropped the tombstones";

/// Logged when Raft has sent a snapshot.
pub const SENT_SNAPSHOT: &str = "sent a snapshot";

/// Returns a new token that may read.
pub fn create(peer: &TestPeer, name: &str) -> String {
    peer.ctl(&["token", "create", "--scope", "read", name]).unwrap()
}

/// Revokes the token with this name.
pub fn revoke(peer: &TestPeer, name: &str) {
    peer.ctl(&["token", "revoke", name]).unwrap();
}

/// Returns whether `peer` accepts `token`.
pub fn works(peer: &TestPeer, token: &str) -> bool {
    let port = port_in(&peer.peer, "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS").unwrap();
    let headers = [("Authorization", format!("Bearer {token}"))];
    Connection::open(port).unwrap().request_with_headers("GET", "/version", &headers, &[]).unwrap().status
        != 401
}

/// Waits until `peer` accepts one token and refuses the other.
pub fn until_only(peer: &TestPeer, living: &str, revoked: &str) {
    peer.until("only the living token works", || Ok(works(peer, living) && !works(peer, revoked))).unwrap();
}

/// Waits until any member has logged `text`.
pub fn until_logged(fleet: &Cluster, text: &str) {
    let is_logged = || Ok(fleet.members.iter().any(|peer| peer.peer.log_text().contains(text)));
    fleet.members[0].until(text, is_logged).unwrap();
}

/// Stops the peer, and returns all that it stores in its tables.
pub fn stored(peer: &mut TestPeer) -> String {
    let file = peer.path("tables.json").display().to_string();
    peer.peer.stop().unwrap();
    peer.peer.run(&["state", "check"]).unwrap();
    peer.peer.run(&["state", "export", "--tables", &file, "--guarded"]).unwrap();
    fs::read_to_string(file).unwrap()
}
