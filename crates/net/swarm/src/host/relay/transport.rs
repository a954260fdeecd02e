//! The libp2p transport for circuits. They pass the same handshake as TCP connections, so a relay can neither read nor
//! forge them.

use super::{
    REQUEST_TIMEOUT, circuit_address, client,
    message::{Status, Stop, StopKind, read, write},
    relay_of,
};
use crate::{BoxedStream, host::Host, stream_io::within};
use cluster_core::{Multiaddr, PeerId, ports::BoxFuture};
use cluster_net_common::addresses::split;
use libp2p::{
    Transport,
    core::transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    multiaddr::Protocol,
};
use std::{
    future::{Ready, ready},
    io,
    pin::Pin,
    task::{Context, Poll},
};
use tokio::sync::mpsc;

/// Capacity of the queue of incoming circuits. While it is full, further ones wait.
const BACKLOG: usize = 16;

type Incoming = TransportEvent<Ready<io::Result<BoxedStream>>, io::Error>;

pub(in crate::host) struct CircuitTransport {
    host: Host,
    incoming: mpsc::Receiver<Incoming>,
}

/// Passes the circuits that relays offer to a [`CircuitTransport`].
pub(in crate::host) struct CircuitListener {
    id: ListenerId,
    host: Host,
    incoming: mpsc::Sender<Incoming>,
}

impl CircuitTransport {
    pub(in crate::host) fn new(host: Host) -> (Self, CircuitListener) {
        let (sender, incoming) = mpsc::channel(BACKLOG);
        (
            Self { host: host.clone(), incoming },
            CircuitListener { id: ListenerId::next(), host, incoming: sender },
        )
    }
}

impl CircuitListener {
    pub(in crate::host) async fn accept(&self, relay: PeerId, mut stream: BoxedStream) -> io::Result<()> {
        let offer: Stop = within(REQUEST_TIMEOUT, read(&mut stream)).await?;
        let (StopKind::Connect, Some(peer)) = (offer.kind(), offer.peer.and_then(|peer| peer.id())) else {
            return Err(io::ErrorKind::InvalidData.into());
        };
        let reply =
            Stop { kind: StopKind::Status.into(), status: Some(Status::Ok.into()), ..Stop::default() };
        within(REQUEST_TIMEOUT, write(&mut stream, reply)).await?;
        self.host.shared.state.lock().links.on_circuit(peer, relay, offer.limit.is_some());
        let incoming = TransportEvent::Incoming {
            listener_id: self.id,
            upgrade: ready(Ok(stream)),
            local_addr: circuit_address(relay, Multiaddr::empty()),
            send_back_addr: Protocol::P2p(peer).into(),
        };
        self.incoming.send(incoming).await.map_err(|_| io::ErrorKind::NotConnected.into())
    }
}

impl Transport for CircuitTransport {
    type Output = BoxedStream;
    type Error = io::Error;
    type ListenerUpgrade = Ready<io::Result<BoxedStream>>;
    type Dial = BoxFuture<'static, io::Result<BoxedStream>>;

    fn listen_on(&mut self, _: ListenerId, address: Multiaddr) -> Result<(), TransportError<io::Error>> {
        Err(TransportError::MultiaddrNotSupported(address))
    }

    fn remove_listener(&mut self, _: ListenerId) -> bool {
        false
    }

    fn dial(&mut self, address: Multiaddr, _: DialOpts) -> Result<Self::Dial, TransportError<io::Error>> {
        let Some(((relay, relay_address), (peer, _))) = relay_of(&address).zip(split(&address)) else {
            return Err(TransportError::MultiaddrNotSupported(address));
        };
        let host = self.host.clone();
        Ok(Box::pin(async move {
            if !relay_address.is_empty() {
                host.connect_relay(relay, relay_address).await.map_err(io::Error::other)?;
            }
            client::connect(&host, relay, peer).await
        }))
    }

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Incoming> {
        std::task::ready!(self.incoming.poll_recv(context)).map_or(Poll::Pending, Poll::Ready)
    }
}
