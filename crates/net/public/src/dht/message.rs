//! The messages of the DHT.

use super::COPIES;
use crate::host::of_stranger;
use cluster_core::{Multiaddr, PeerId};
use cluster_ipns::FoundPeer;
use cluster_net_common::bitswap::fields;
use prost::Message as _;

/// The most providers that are read from one reply.
const MAX_PROVIDERS: usize = 40;

/// The longest key: a multihash of 64 bytes with its prefixes.
const MAX_KEY: usize = 80;

/// A request that a server answers. Each names a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Request {
    FindNode(Vec<u8>),
    GetProviders(Vec<u8>),
    GetValue(Vec<u8>),
    PutValue(Vec<u8>, Vec<u8>),
}

/// What a server is sent.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Incoming {
    Request(Request),
    /// A multihash, and who has that block.
    AddProvider(Vec<u8>, FoundPeer),
}

/// A server's reply, with only the addresses that a stranger may name.
#[derive(Debug, Default)]
pub(crate) struct Reply {
    pub(crate) closer: Vec<FoundPeer>,
    pub(crate) providers: Vec<FoundPeer>,
    /// Not verified.
    pub(crate) value: Option<Vec<u8>>,
}

const IPNS: &[u8] = b"/ipns/";

const PUT_VALUE: i32 = 0;
const GET_VALUE: i32 = 1;
const ADD_PROVIDER: i32 = 2;
const GET_PROVIDERS: i32 = 3;
const FIND_NODE: i32 = 4;

#[derive(prost::Message)]
struct Message {
    #[prost(int32, tag = "1")]
    kind: i32,
    #[prost(bytes = "vec", tag = "2")]
    key: Vec<u8>,
    #[prost(message, optional, tag = "3")]
    record: Option<Record>,
    /// Each is an encoded [`Peer`], so that [`fields`] can split it.
    #[prost(bytes = "vec", repeated, tag = "8")]
    closer: Vec<Vec<u8>>,
    #[prost(bytes = "vec", repeated, tag = "9")]
    providers: Vec<Vec<u8>>,
}

#[derive(prost::Message)]
struct Record {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(prost::Message)]
struct Peer {
    #[prost(bytes = "vec", tag = "1")]
    id: Vec<u8>,
    #[prost(bytes = "vec", repeated, tag = "2")]
    addresses: Vec<Vec<u8>>,
}

impl Request {
    pub(crate) fn key(&self) -> &[u8] {
        let (Self::FindNode(key) | Self::GetProviders(key) | Self::GetValue(key) | Self::PutValue(key, _)) =
            self;
        key
    }

    /// Encodes the request with its length.
    pub(crate) fn encode(&self) -> Vec<u8> {
        self.message().encode_length_delimited_to_vec()
    }

    fn message(&self) -> Message {
        let (kind, record) = match self {
            Self::FindNode(_) => (FIND_NODE, None),
            Self::GetProviders(_) => (GET_PROVIDERS, None),
            Self::GetValue(_) => (GET_VALUE, None),
            Self::PutValue(key, value) => {
                (PUT_VALUE, Some(Record { key: key.clone(), value: value.clone() }))
            }
        };
        Message { kind, key: self.key().to_vec(), record, ..Message::default() }
    }
}

impl Incoming {
    /// Reads a message whose length is limited; `None` if it is malformed.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let Message { kind, key, record, providers, .. } = Message::decode(bytes).ok()?;
        Some(Self::Request(match kind {
            _ if key.is_empty() || key.len() > MAX_KEY => return None,
            FIND_NODE => Request::FindNode(key),
            GET_PROVIDERS => Request::GetProviders(key),
            GET_VALUE => Request::GetValue(key),
            PUT_VALUE => Request::PutValue(key, record?.value),
            ADD_PROVIDER => return Some(Self::AddProvider(key, read_peer(providers.first()?)?)),
            _ => return None,
        }))
    }
}

/// Returns the key under which the records of a name are kept.
pub(crate) fn ipns_key(name: PeerId) -> Vec<u8> {
    [IPNS, &name.to_bytes()].concat()
}

pub(crate) fn name_in(key: &[u8]) -> Option<PeerId> {
    PeerId::from_bytes(key.strip_prefix(IPNS)?).ok()
}

/// Encodes one message for each multihash, which says that `provider` has that block. Servers do not answer these.
pub(crate) fn add_provider(provider: &FoundPeer, multihashes: &[&[u8]]) -> Vec<u8> {
    let providers = vec![write_peer(provider)];
    let mut message = Message { kind: ADD_PROVIDER, providers, ..Message::default() };
    let mut all = Vec::new();
    for multihash in multihashes {
        message.key = multihash.to_vec();
        // A vector always has room.
        _ = message.encode_length_delimited(&mut all);
    }
    all
}

impl Reply {
    /// Encodes the reply to `request` with its length.
    pub(crate) fn encode(self, request: &Request) -> Vec<u8> {
        let mut message = request.message();
        message.record = self.value.map(|value| Record { key: message.key.clone(), value });
        message.closer = self.closer.iter().map(write_peer).collect();
        message.providers = self.providers.iter().map(write_peer).collect();
        message.encode_length_delimited_to_vec()
    }

    /// Reads a reply; `None` if it is malformed.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut reply = Self::default();
        for field in fields::<Message>(bytes) {
            let Message { record, closer, providers, .. } = field.ok()?;
            reply.value = record.map(|record| record.value).or(reply.value);
            // One more, because a server adds the peer that was asked for.
            if reply.closer.len() <= COPIES {
                reply.closer.extend(closer.iter().filter_map(|peer| read_peer(peer)));
            }
            if reply.providers.len() < MAX_PROVIDERS {
                reply.providers.extend(providers.iter().filter_map(|peer| read_peer(peer)));
            }
        }
        Some(reply)
    }
}

pub(super) fn write_peer(peer: &FoundPeer) -> Vec<u8> {
    Peer { id: peer.id.to_bytes(), addresses: peer.addresses.iter().map(Multiaddr::to_vec).collect() }
        .encode_to_vec()
}

pub(super) fn read_peer(bytes: &[u8]) -> Option<FoundPeer> {
    let parts = || fields::<Peer>(bytes).map_while(Result::ok);
    let id = parts().find_map(|part| PeerId::from_bytes(&part.id).ok())?;
    let addresses = parts().flat_map(|part| part.addresses).filter_map(|bytes| bytes.try_into().ok());
    Some(of_stranger(id, addresses))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_is_bounded_and_has_no_private_address() {
        let addresses = ["/ip4/192.168.0.1/tcp/22", "/ip6/3fff::1/tcp/1"].map(|text| text.parse().unwrap());
        let peer = FoundPeer { id: PeerId::random(), addresses: addresses.to_vec() };
        let one = Message::decode_length_delimited(&add_provider(&peer, &[b"key"])[..]).unwrap().providers;
        let many = vec![one[0].clone(); 1000];
        let bytes = Message { closer: many.clone(), providers: many, ..Message::default() }.encode_to_vec();
        let reply = Reply::decode(&bytes).unwrap();
        assert_eq!((reply.closer.len(), reply.providers.len()), (COPIES + 1, MAX_PROVIDERS));
        assert_eq!(reply.providers[0], FoundPeer { id: peer.id, addresses: addresses[1..].to_vec() });
        assert!(Reply::decode(&bytes[..bytes.len() - 1]).is_none());
    }
}
