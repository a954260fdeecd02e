//! Protobuf encoding of pins for storage. The bytes match internals/wire-protocol.md#pins-as-values exactly.

use super::{
    Descent, Metadata, Pin, PinDepth, PinKey, PinKind, PinOptions, ReplicationFactors, derived_mark::is_mark,
};
use crate::{metric::UnixNanos, time::UnixSeconds};
use cid::Cid;
use libp2p_identity::PeerId;
use multiaddr::Multiaddr;
use prost::Message;
use std::collections::BTreeMap;

#[derive(Clone, PartialEq, Message)]
struct PinMessage {
    #[prost(bytes = "vec", tag = "1")]
    cid: Vec<u8>,
    #[prost(int32, tag = "2")]
    kind: i32,
    #[prost(bytes = "vec", repeated, tag = "3")]
    allocations: Vec<Vec<u8>>,
    #[prost(sint32, tag = "4")]
    max_depth: i32,
    #[prost(bytes = "vec", tag = "5")]
    reference: Vec<u8>,
    #[prost(message, optional, tag = "6")]
    options: Option<OptionsMessage>,
    #[prost(uint64, tag = "7")]
    timestamp: u64,
    /// Go ignores this field.
    #[prost(bytes = "vec", repeated, tag = "101")]
    named: Vec<Vec<u8>>,
    #[prost(sfixed64, tag = "110")]
    created: i64,
    #[prost(bool, tag = "111")]
    is_claimed: bool,
    /// The shard size, if the options have the mark of a derived pin in its place.
    #[prost(uint64, tag = "114")]
    shard_size: u64,
    #[prost(message, repeated, tag = "115")]
    lineage: Vec<DescentMessage>,
    #[prost(bool, tag = "116")]
    is_named_complete: bool,
}

#[derive(Clone, PartialEq, Message)]
struct DescentMessage {
    #[prost(bytes = "vec", tag = "1")]
    first: Vec<u8>,
    #[prost(uint32, tag = "2")]
    generation: u32,
}

#[derive(Clone, PartialEq, Message)]
struct OptionsMessage {
    #[prost(sint32, tag = "1")]
    replication_min: i32,
    #[prost(sint32, tag = "2")]
    replication_max: i32,
    #[prost(string, tag = "3")]
    name: String,
    #[prost(uint64, tag = "4")]
    shard_size: u64,
    #[prost(btree_map = "string, string", tag = "6")]
    old_metadata: BTreeMap<String, String>,
    #[prost(bytes = "vec", tag = "7")]
    pin_update: Vec<u8>,
    #[prost(uint64, tag = "8")]
    expire_at: u64,
    #[prost(bytes = "vec", repeated, tag = "9")]
    origins: Vec<Vec<u8>>,
    #[prost(message, repeated, tag = "10")]
    metadata: Vec<MetadataMessage>,
}

#[derive(Clone, PartialEq, Message)]
struct MetadataMessage {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(string, tag = "2")]
    value: String,
}

/// The error returned when stored bytes cannot be decoded as a pin.
#[derive(Debug, Clone, thiserror::Error)]
#[error("cannot decode a stored pin: invalid protobuf data")]
pub struct PinDecodeError(#[source] prost::DecodeError);

impl Pin {
    /// Encodes the pin as protobuf. The encoding is deterministic: fields are in tag order, metadata is sorted by key,
    /// options are always present, and `user_allocations` is omitted.
    pub fn encode(&self) -> Vec<u8> {
        self.to_message().encode_to_vec()
    }

    /// Encodes the pin for the Merkle-CRDT, where Go peers read it too. A derived pin gets a mark that survives their repairs.
    pub fn encode_marked(&self) -> Vec<u8> {
        let mut message = self.to_message();
        if let Some(options) = message.options.as_mut().filter(|_| self.needs_derived_mark()) {
            message.shard_size = std::mem::replace(&mut options.shard_size, self.derived_mark());
            // Go repairs an updated pin by copying the earlier one again, with that one's mark. It ignores a CID that is
            // followed by another byte, and our releases ignore the byte.
            if !options.pin_update.is_empty() {
                options.pin_update.push(0);
            }
        }
        message.encode_to_vec()
    }

    fn to_message(&self) -> PinMessage {
        let options = &self.options;
        PinMessage {
            cid: self.cid.to_bytes(),
            kind: i32::from(self.kind.stored()),
            allocations: self.allocations.iter().map(|p| p.to_bytes()).collect(),
            max_depth: self.depth.0,
            reference: self.reference.map(|c| c.to_bytes()).unwrap_or_default(),
            options: Some(OptionsMessage {
                replication_min: options.replication.min,
                replication_max: options.replication.max,
                name: options.name.clone(),
                // A line of a Go peer's export can have a mark.
                shard_size: if is_mark(options.shard_size) { 0 } else { options.shard_size },
                old_metadata: BTreeMap::new(),
                pin_update: options.pin_update.map(|c| c.to_bytes()).unwrap_or_default(),
                expire_at: options.expire_at.map_or(0, |t| t.0),
                origins: options.origins.iter().map(|a| a.to_vec()).collect(),
                metadata: options
                    .metadata
                    .iter()
                    .map(|(key, value)| MetadataMessage { key: key.clone(), value: value.clone() })
                    .collect(),
            }),
            timestamp: self.timestamp.map_or(0, |t| t.0),
            named: self.named.iter().map(|p| p.to_bytes()).collect(),
            created: self.created.map_or(0, |t| t.0),
            is_named_complete: self.is_named_complete,
            is_claimed: self.is_claimed,
            lineage: self.lineage.descents().iter().map(write_descent).collect(),
            shard_size: 0,
        }
    }

    /// Decodes a stored pin, taking the CID from `key` rather than `value`. Like Go IPFS Cluster, this drops malformed
    /// reference CIDs, peer IDs and addresses (internals/wire-protocol.md#pins-as-values).
    ///
    /// # Errors
    /// When `value` is not a protobuf-encoded pin.
    pub fn decode(key: &PinKey, value: &[u8]) -> Result<Self, PinDecodeError> {
        // The first field is normally the CID, which prost would copy twice.
        let rest = match value {
            [0x0a, length @ ..0x80, rest @ ..] => rest.get(usize::from(*length)..),
            _ => None,
        };
        let message = PinMessage::decode(rest.unwrap_or(value)).map_err(PinDecodeError)?;
        let options = message.options.unwrap_or_default();
        let mut metadata: Metadata = options.old_metadata;
        metadata.extend(options.metadata.into_iter().map(|m| (m.key, m.value)));
        let shard_size = [options.shard_size, message.shard_size].into_iter().find(|size| !is_mark(*size));
        let mut pin = Self {
            cid: key.cid(),
            kind: PinKind::from_stored(message.kind),
            allocations: message.allocations.iter().filter_map(|b| PeerId::from_bytes(b).ok()).collect(),
            named: message.named.iter().filter_map(|b| PeerId::from_bytes(b).ok()).collect(),
            is_named_complete: message.is_named_complete,
            depth: PinDepth(message.max_depth),
            reference: read_cid(&message.reference),
            options: PinOptions {
                replication: ReplicationFactors {
                    min: options.replication_min,
                    max: options.replication_max,
                },
                name: options.name,
                shard_size: shard_size.unwrap_or(0),
                user_allocations: Vec::new(),
                expire_at: (options.expire_at != 0).then_some(UnixSeconds(options.expire_at)),
                metadata,
                pin_update: read_cid(&options.pin_update),
                origins: options.origins.into_iter().filter_map(|b| Multiaddr::try_from(b).ok()).collect(),
            },
            timestamp: (message.timestamp != 0).then_some(UnixSeconds(message.timestamp)),
            created: (message.created > 0).then_some(UnixNanos(message.created)),
            is_claimed: message.is_claimed,
            lineage: message.lineage.iter().filter_map(read_descent).collect(),
        };
        if !pin.is_claimed && is_mark(options.shard_size) {
            pin.is_claimed = options.shard_size == pin.derived_mark();
        }
        Ok(pin)
    }

    /// Decodes a stored pin, falling back to a [`PinKind::Bad`] placeholder without allocations. This way, one
    /// malformed pin from another peer does not prevent listing the pinset.
    pub fn decode_lossy(key: &PinKey, value: &[u8]) -> Self {
        Self::decode(key, value).unwrap_or_else(|_| Self { kind: PinKind::Bad, ..Self::new(key.cid()) })
    }
}

fn write_descent(descent: &Descent) -> DescentMessage {
    DescentMessage { first: descent.first.as_bytes().to_vec(), generation: descent.generation }
}

fn read_descent(message: &DescentMessage) -> Option<Descent> {
    Some(Descent { first: PinKey::from_bytes(&message.first).ok()?, generation: message.generation })
}

fn read_cid(bytes: &[u8]) -> Option<Cid> {
    if bytes.is_empty() { None } else { Cid::try_from(bytes).ok() }
}

#[cfg(test)]
mod tests;
