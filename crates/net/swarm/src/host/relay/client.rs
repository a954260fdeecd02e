//! Requests to a relay.

use super::{
    REQUEST_TIMEOUT, circuit_address,
    message::{Hop, HopKind, Peer, Reservation, Status, read, write},
};
use crate::{
    BoxedStream,
    host::{Host, protocols::HOP_PROTOCOL},
    stream_io::within,
};
use cluster_core::{Multiaddr, PeerId};
use libp2p::StreamProtocol;
use std::io;

/// How many of a relay's addresses are advertised.
const MAX_ADDRESSES: usize = 2;

const HOP: &[StreamProtocol] = &[HOP_PROTOCOL];

/// Opens a circuit to `peer`, through a relay that is connected.
pub(super) async fn connect(host: &Host, relay: PeerId, peer: PeerId) -> io::Result<BoxedStream> {
    let connect = Hop { kind: HopKind::Connect.into(), peer: Some(Peer::new(peer)), ..Hop::default() };
    let (reply, stream) = request(host, relay, connect).await?;
    host.shared.state.lock().links.on_circuit(peer, relay, reply.limit.is_some());
    Ok(stream)
}

/// Makes or renews a reservation, and returns the addresses at which others can reach this peer through `relay`.
pub(in crate::host) async fn reserve(host: &Host, relay: PeerId) -> io::Result<Vec<Multiaddr>> {
    let (reply, _) = request(host, relay, Hop { kind: HopKind::Reserve.into(), ..Hop::default() }).await?;
    let addresses = reply.reservation.into_iter().flat_map(Reservation::addresses);
    Ok(addresses.take(MAX_ADDRESSES).map(|address| circuit_address(relay, address)).collect())
}

async fn request(host: &Host, relay: PeerId, request: Hop) -> io::Result<(Hop, BoxedStream)> {
    let connection = host.shared.state.lock().links.working_direct(&relay).first().copied();
    let (_, mut stream) = host.open_on(relay, connection, HOP).await.map_err(io::Error::other)?;
    within(REQUEST_TIMEOUT, write(&mut stream, request)).await?;
    let reply: Hop = within(REQUEST_TIMEOUT, read(&mut stream)).await?;
    match reply.status() {
        Status::Ok => Ok((reply, stream)),
        refusal => Err(io::Error::other(refusal)),
    }
}
