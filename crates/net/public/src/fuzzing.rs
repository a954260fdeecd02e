//! The entry point for the fuzzer. A panic is a bug.

use crate::{
    dht::message::{Incoming, Reply},
    host::http_url,
    router::take_peers,
};
use cluster_net_common::addresses::{ip, is_public_ip};

/// A target: its name, and the function that reads the bytes.
pub type Target = (&'static str, fn(&[u8]));

/// All targets.
pub const TARGETS: [Target; 1] = [("routing", routing)];

/// Reads the bytes as a request or a reply of the DHT, and as the reply of a delegated router.
fn routing(bytes: &[u8]) {
    _ = Incoming::decode(bytes);
    let reply = Reply::decode(bytes).unwrap_or_default();
    for peer in [reply.closer, reply.providers, take_peers(&mut bytes.to_vec())].concat() {
        for address in &peer.addresses {
            assert!(ip(address).is_none_or(is_public_ip), "{address}");
            _ = http_url(address);
        }
    }
}
