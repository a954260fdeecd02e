//! A TCP transport that dials from its listening port, falling back to an ephemeral port.

use crate::{addresses::without_peer, tuned_socket::TunedSocket};
use futures_util::{FutureExt, TryFutureExt, future::BoxFuture};
use libp2p::{
    Multiaddr, Transport,
    core::transport::{DialOpts, ListenerId, PortUse, TransportError, TransportEvent},
    multiaddr::Protocol,
    tcp,
};
use socket2::{Domain, Socket, Type};
use std::{
    io,
    net::{IpAddr, SocketAddr},
    pin::Pin,
    task::{Context, Poll, ready},
};

/// A TCP transport that retries a dial from an ephemeral port if it cannot reuse its listening port.
///
/// To reuse the port, libp2p binds it on the wildcard address. That fails if this peer listens on a single address and
/// another program uses the same port on a different address, and libp2p would then abandon the dial.
#[derive(Default)]
pub struct OwnPortTcp {
    tcp: tcp::tokio::Transport,
    listening: Vec<Multiaddr>,
}

impl Transport for OwnPortTcp {
    type Output = TunedSocket;
    type Error = io::Error;
    type ListenerUpgrade = BoxFuture<'static, io::Result<TunedSocket>>;
    type Dial = BoxFuture<'static, io::Result<TunedSocket>>;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<io::Error>> {
        self.tcp.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.tcp.remove_listener(id)
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        options: DialOpts,
    ) -> Result<Self::Dial, TransportError<io::Error>> {
        // Machines with Docker all announce 172.17.0.1. libp2p's own filter misses addresses that end in `/p2p/`.
        if self.listening.contains(&without_peer(&address)) {
            return Err(TransportError::Other(io::Error::other("this peer itself listens there")));
        }
        let own = self.tcp.dial(address.clone(), options)?;
        let dial = async move {
            match own.await {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                    let options = DialOpts { port_use: PortUse::New, ..options };
                    let any = tcp::tokio::Transport::default().dial(address, options);
                    any.map_err(|refused| match refused {
                        TransportError::Other(error) => error,
                        TransportError::MultiaddrNotSupported(_) => error,
                    })?
                    .await
                }
                done => done,
            }
        };
        Ok(dial.map_ok(TunedSocket::new).boxed())
    }

    fn poll(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        let event = ready!(Pin::new(&mut self.tcp).poll(context));
        match &event {
            TransportEvent::NewAddress { listen_addr, .. } => self.listening.push(listen_addr.clone()),
            TransportEvent::AddressExpired { listen_addr, .. } => {
                self.listening.retain(|own| own != listen_addr)
            }
            _ => {}
        }
        Poll::Ready(event.map_upgrade(|accepted| accepted.map_ok(TunedSocket::new).boxed()))
    }
}

/// Checks that the address is available by briefly binding to it.
///
/// # Errors
/// When it is not. libp2p would not notice, because it shares a TCP port with whoever else does so.
pub fn check_free(address: &Multiaddr) -> io::Result<()> {
    let mut parts = address.iter();
    let ip: IpAddr = match parts.next() {
        Some(Protocol::Ip4(ip)) => ip.into(),
        Some(Protocol::Ip6(ip)) => ip.into(),
        _ => return Ok(()),
    };
    let Some(Protocol::Tcp(port)) = parts.next() else { return Ok(()) };
    let address = SocketAddr::new(ip, port);
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    if ip.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(1)
}
