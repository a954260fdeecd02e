//! Entry points for the fuzzer. Each reads bytes that another peer could send. A panic is a bug.

use crate::{content::frame, host, raft, rpc};
use cluster_core::ports::content::{BlockRequest, HolderWalk};
use cluster_net_common::fuzzing::{bitswap, stream};

/// A target: its name, and the function that reads the bytes.
pub type Target = (&'static str, fn(&[u8]));

/// All targets.
pub const TARGETS: [Target; 11] = [
    ("metric", rpc::fuzzing::metric),
    ("rpc_call", rpc::fuzzing::call),
    ("rpc_reply", rpc::fuzzing::reply),
    ("rpc_values", rpc::fuzzing::values),
    ("bitswap", bitswap),
    ("content", content),
    ("identify", host::fuzzing::identify),
    ("mdns", host::fuzzing::mdns),
    ("peerstore", host::fuzzing::peerstore),
    ("raft_frames", raft::fuzzing::frames),
    ("relay", host::fuzzing::relay),
];

/// Reads the bytes as a request for content, and as a reply to one.
fn content(bytes: &[u8]) {
    stream::run(async {
        let walk = HolderWalk { selectors: Vec::new(), bytes: 1 << 20 };
        let request = BlockRequest { cids: vec![Default::default(); 256], walk, ..Default::default() };
        let _ = frame::read_request(&mut { bytes }).await;
        let _ = frame::read_reply(&mut { bytes }, &request).await;
    });
}
