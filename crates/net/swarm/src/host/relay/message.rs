//! The messages of circuit relay v2: Protobuf, each after its length as a varint.

use crate::{host::routing, stream_io::read_body};
use cluster_core::{Multiaddr, PeerId};
use futures_util::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use prost::{Enumeration, Message};
use std::io;

/// Maximum size of a message, as in Go.
const MAX_MESSAGE: usize = 4096;

/// A request to a relay, or its reply.
#[derive(Message)]
pub(in crate::host) struct Hop {
    #[prost(enumeration = "HopKind", required, tag = "1")]
    pub(super) kind: i32,
    #[prost(message, optional, tag = "2")]
    pub(in crate::host) peer: Option<Peer>,
    #[prost(message, optional, tag = "3")]
    pub(in crate::host) reservation: Option<Reservation>,
    #[prost(message, optional, tag = "4")]
    pub(super) limit: Option<Limit>,
    #[prost(enumeration = "Status", optional, tag = "5")]
    pub(super) status: Option<i32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
pub(in crate::host) enum HopKind {
    Reserve = 0,
    Connect = 1,
    Status = 2,
}

/// A relay's offer of a circuit, or the destination's reply.
#[derive(Message)]
pub(in crate::host) struct Stop {
    #[prost(enumeration = "StopKind", required, tag = "1")]
    pub(super) kind: i32,
    #[prost(message, optional, tag = "2")]
    pub(in crate::host) peer: Option<Peer>,
    #[prost(message, optional, tag = "3")]
    pub(super) limit: Option<Limit>,
    #[prost(enumeration = "Status", optional, tag = "4")]
    pub(super) status: Option<i32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
pub(in crate::host) enum StopKind {
    Connect = 0,
    Status = 1,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration, thiserror::Error)]
pub(in crate::host) enum Status {
    /// The first variant also stands for a missing or unknown status.
    #[error("the relay did not understand the request")]
    Malformed = 400,
    #[error("accepted")]
    Ok = 100,
    #[error("the relay refused the reservation")]
    ReservationRefused = 200,
    #[error("the relay has too many circuits")]
    ResourceLimitExceeded = 201,
    #[error("the relay refused the request")]
    PermissionDenied = 202,
    #[error("the peer did not accept the relay's circuit")]
    ConnectionFailed = 203,
    #[error("the relay is not connected to the peer")]
    NoReservation = 204,
}

#[derive(Message)]
pub(in crate::host) struct Peer {
    #[prost(bytes = "vec", required, tag = "1")]
    id: Vec<u8>,
}

impl Peer {
    pub(super) fn new(id: PeerId) -> Self {
        Self { id: id.to_bytes() }
    }

    pub(in crate::host) fn id(&self) -> Option<PeerId> {
        PeerId::from_bytes(&self.id).ok()
    }
}

#[derive(Message)]
pub(in crate::host) struct Reservation {
    /// In seconds since 1970.
    #[prost(uint64, required, tag = "1")]
    pub(super) expires: u64,
    #[prost(bytes = "vec", repeated, tag = "2")]
    pub(super) addresses: Vec<Vec<u8>>,
}

impl Reservation {
    /// Returns the relay's public addresses, without `/p2p/`.
    pub(in crate::host) fn addresses(self) -> Vec<Multiaddr> {
        let valid = self.addresses.into_iter().filter_map(|bytes| Multiaddr::try_from(bytes).ok());
        let public = valid.filter(|address| routing::is_public(address) && routing::is_plain(address));
        public.map(|address| routing::without_peer(&address)).collect()
    }
}

/// When the relay closes a circuit.
#[derive(Clone, Copy, Message)]
pub(super) struct Limit {
    #[prost(uint32, tag = "1")]
    pub(super) seconds: u32,
    /// For each direction.
    #[prost(uint64, tag = "2")]
    pub(super) bytes: u64,
}

/// Reads a message and no byte more, because the circuit's data follows it.
pub(in crate::host) async fn read<M: Message + Default>(
    stream: &mut (impl AsyncRead + Unpin),
) -> io::Result<M> {
    let mut prefix = [0; 2];
    stream.read_exact(&mut prefix[..1]).await?;
    if prefix[0] >= 0x80 {
        stream.read_exact(&mut prefix[1..]).await?;
    }
    match prost::decode_length_delimiter(&prefix[..])? {
        length @ ..=MAX_MESSAGE => Ok(M::decode(&read_body(stream, length).await?[..])?),
        _ => Err(io::ErrorKind::InvalidData.into()),
    }
}

pub(super) async fn write(stream: &mut (impl AsyncWrite + Unpin), message: impl Message) -> io::Result<()> {
    stream.write_all(&message.encode_length_delimited_to_vec()).await?;
    stream.flush().await
}
