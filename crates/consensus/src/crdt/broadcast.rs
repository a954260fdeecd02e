//! The gossip message in which a peer announces its heads (internals/wire-protocol.md#announced-heads).

use super::BlockId;
use prost::Message;

#[derive(Clone, PartialEq, Message)]
struct HeadMessage {
    #[prost(bytes = "vec", tag = "1")]
    cid: Vec<u8>,
    #[prost(string, tag = "2")]
    dag_name: String,
}

#[derive(Clone, PartialEq, Message)]
struct BroadcastMessage {
    #[prost(message, repeated, tag = "1")]
    heads: Vec<HeadMessage>,
}

/// The heads that a peer announces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Broadcast {
    /// The announced heads, excluding any with a non-empty `dag_name`, which belong to another pinset.
    pub heads: Vec<BlockId>,
}

/// An error from decoding a [`Broadcast`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BroadcastError {
    /// The payload is not a valid protobuf message.
    #[error("cannot decode the message as an announcement of pinset changes (CRDT heads)")]
    Protobuf(#[from] prost::DecodeError),
    /// A head is not a valid block ID. Like Go peers, this peer then rejects the whole message.
    #[error(
        "an announcement of pinset changes contains an invalid CID: expected dag-pb with a sha2-256 hash"
    )]
    Head,
}

impl Broadcast {
    /// Encodes the payload.
    pub fn encode(&self) -> Vec<u8> {
        let heads = self.heads.iter();
        let heads =
            heads.map(|h| HeadMessage { cid: h.cid_bytes().to_vec(), dag_name: String::new() }).collect();
        BroadcastMessage { heads }.encode_to_vec()
    }

    /// Decodes a gossip payload. Heads tagged with a DAG name belong to a different pinset and are ignored.
    ///
    /// # Errors
    /// When the bytes are not a list of heads or any head is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, BroadcastError> {
        let message = BroadcastMessage::decode(bytes)?;
        let heads = message.heads.iter().filter(|h| h.dag_name.is_empty());
        let heads: Result<_, _> = heads.map(|h| BlockId::from_cid_bytes(&h.cid)).collect();
        Ok(Self { heads: heads.map_err(|_| BroadcastError::Head)? })
    }
}
