//! Fuzz targets for the decoders of data from other peers. Any panic is a bug.

use crate::{
    crdt::{Block, BlockId, Broadcast, Delta, reconcile::fuzzing::reconcile},
    raft,
};
use cluster_core::{Pin, PinKey};
use prost::Message;

/// A fuzz target: its name and the function that receives the fuzzer's input.
pub type Target = (&'static str, fn(&[u8]));

/// All fuzz targets of this crate.
pub const TARGETS: [Target; 9] = [
    ("broadcast", broadcast),
    ("block", block),
    ("delta", delta),
    ("reconcile", reconcile),
    ("raft_request", raft::fuzzing::request),
    ("raft_answer", raft::fuzzing::answer),
    ("raft_proposal", raft::fuzzing::proposal),
    ("raft_chunk", raft::fuzzing::chunk),
    ("raft_rows", raft::fuzzing::rows),
];

/// Fuzzes the decoder for head announcements and head-exchange replies (internals/wire-protocol.md#announced-heads).
pub fn broadcast(bytes: &[u8]) {
    if let Ok(heads) = Broadcast::decode(bytes) {
        assert_eq!(Broadcast::decode(&heads.encode()).as_ref(), Ok(&heads));
    }
}

/// Fuzzes the decoder for DAG blocks (internals/wire-protocol.md#blocks).
pub fn block(bytes: &[u8]) {
    if let Ok(mut block) = Block::decode(bytes) {
        look_at(&block.delta);
        block.links.sort_unstable();
        assert_eq!(Block::decode(&block.encode()).as_ref(), Ok(&block));
    }
}

/// Fuzzes the decoder for deltas, the payload of DAG blocks (internals/wire-protocol.md#deltas).
pub fn delta(bytes: &[u8]) {
    if let Ok(delta) = Delta::decode(bytes) {
        look_at(&delta);
        assert_eq!(Delta::decode(delta.encode_to_vec().as_slice()).as_ref(), Ok(&delta));
    }
}

/// Decodes a delta's keys, values and block IDs as a merge would, and checks that the keys and IDs round-trip.
fn look_at(delta: &Delta) {
    for element in &delta.elements {
        if let Ok(key) = PinKey::from_datastore_key(&element.key) {
            assert_eq!(key.to_datastore_key(), element.key);
            let _ = Pin::decode_lossy(&key, &element.value);
        }
    }
    for tombstone in &delta.tombstones {
        let _ = PinKey::from_datastore_key(&tombstone.key);
        if let Ok(id) = BlockId::from_datastore_key(&tombstone.id) {
            assert_eq!(id.to_datastore_key(), tombstone.id);
        }
    }
}
