//! Finds peers on the local network by mDNS, and lets them find this one
//! (internals/wire-protocol.md#rest-over-libp2p-and-mdns).

pub(super) mod message;

use super::{handle::Command, routing, shared::Shared};
use cluster_core::Multiaddr;
use libp2p::multiaddr::Protocol;
use rand::{RngExt, distr::Alphanumeric};
use socket2::{Domain, SockRef, Socket, Type};
use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, Ipv4Addr, SocketAddrV4},
    sync::Arc,
    time::Duration,
};
use tokio::{
    net::UdpSocket,
    sync::mpsc,
    time::{Instant, sleep_until},
};
use tokio_util::sync::CancellationToken;

const GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 251);
const PORT: u16 = 5353;

/// Largest packet in bytes. A larger one is cut off, cannot be parsed and is ignored.
const MAX_PACKET: usize = 9000;

/// Initial interval between mDNS queries. It quadruples after each query, up to [`LONGEST_DELAY`].
const FIRST_DELAY: Duration = Duration::from_secs(1);
const LONGEST_DELAY: Duration = Duration::from_secs(60);

/// Shortest time between two answers, however many queries come.
const ANSWER_PAUSE: Duration = Duration::from_secs(1);

/// Sends queries and answers until `stop` is cancelled. If the mDNS port cannot be opened, the peer runs without
/// discovery.
pub(super) async fn run(shared: Arc<Shared>, commands: mpsc::Sender<Command>, stop: CancellationToken) {
    let socket = match bind() {
        Ok(socket) => socket,
        Err(error) => {
            tracing::warn!(
                target: "swarm",
                %error,
                "cannot listen for mDNS, so peers on the local network will not be discovered. If you do not need \
                 discovery, set cluster.mdns_interval = \"0s\" to silence this warning"
            );
            return;
        }
    };
    let name: String = rand::rng().sample_iter(Alphanumeric).take(32).map(char::from).collect();
    let mut changes = shared.addresses_changed.subscribe();
    // The initial addresses were set before we subscribed, so force a first change notification.
    changes.mark_changed();
    let mut discovery =
        Discovery { shared, socket, commands, name, interfaces: BTreeSet::new(), answered: None };
    let mut packet = vec![0; MAX_PACKET];
    let mut pause = FIRST_DELAY;
    let mut next_query = Instant::now();
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            Ok(()) = changes.changed() => {
                discovery.join();
                discovery.answer();
                // There may be new interfaces to query, so reset the back-off.
                pause = FIRST_DELAY;
                next_query = Instant::now();
            }
            () = sleep_until(next_query) => {
                discovery.send(message::query());
                next_query = Instant::now() + pause;
                pause = (pause * 4).min(LONGEST_DELAY);
            }
            received = discovery.socket.recv_from(&mut packet) => match received {
                Ok((length, _)) => discovery.on_packet(&packet[..length]),
                Err(error) => {
                    tracing::warn!(
                        target: "swarm",
                        %error,
                        "the mDNS socket failed: peers on the local network are not discovered until \
                         this peer restarts"
                    );
                    return;
                }
            },
        }
    }
}

struct Discovery {
    shared: Arc<Shared>,
    socket: UdpSocket,
    commands: mpsc::Sender<Command>,
    name: String,
    interfaces: BTreeSet<Ipv4Addr>,
    answered: Option<Instant>,
}

impl Discovery {
    /// Joins the mDNS multicast group on every non-loopback IPv4 interface that the host listens on.
    fn join(&mut self) {
        let listening = self.shared.state.lock().listening.clone();
        self.interfaces = listening
            .iter()
            .filter_map(|address| match routing::ip(address) {
                Some(IpAddr::V4(ip)) if !ip.is_loopback() && !ip.is_unspecified() => Some(ip),
                _ => None,
            })
            .collect();
        for interface in &self.interfaces {
            // Most errors mean that the socket has joined already.
            if let Err(error) = self.socket.join_multicast_v4(GROUP, *interface) {
                tracing::trace!(target: "swarm", %interface, %error, "cannot join the mDNS group on an interface; most likely this peer has joined it already");
            }
        }
    }

    fn on_packet(&mut self, packet: &[u8]) {
        let content = message::read(packet);
        if content.is_query && self.answered.is_none_or(|answered| answered.elapsed() >= ANSWER_PAUSE) {
            self.answer();
        }
        for (peer, addresses) in content.peers {
            let known = peer == self.shared.own || self.shared.state.lock().book.is_connected(&peer);
            if !known && self.commands.try_send(Command::Discovered { peer, addresses }).is_err() {
                self.shared.counters.dropped_discoveries.increase();
            }
        }
    }

    fn answer(&mut self) {
        self.answered = Some(Instant::now());
        let advertised = self.shared.state.lock().advertised.clone();
        let addresses: Vec<Multiaddr> = advertised
            .into_iter()
            .filter(|address| !routing::is_loopback(address))
            .map(|address| address.with(Protocol::P2p(self.shared.own)))
            .collect();
        let Some(host) = self.interfaces.first() else { return };
        self.send(message::answer(&self.name, *host, &addresses));
    }

    /// Sends a packet on every interface. Failures are ignored, because queries and answers are repeated anyway.
    fn send(&self, packet: Option<Vec<u8>>) {
        let Some(packet) = packet else { return };
        for interface in &self.interfaces {
            let sent = SockRef::from(&self.socket)
                .set_multicast_if_v4(interface)
                .and_then(|()| self.socket.try_send_to(&packet, SocketAddrV4::new(GROUP, PORT).into()));
            if let Err(error) = sent {
                tracing::trace!(target: "swarm", %interface, %error, "cannot send an mDNS packet");
            }
        }
    }
}

fn bind() -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
    socket.set_reuse_address(true)?;
    #[cfg(unix)]
    socket.set_reuse_port(true)?;
    socket.set_nonblocking(true)?;
    socket.set_multicast_ttl_v4(255)?;
    socket.bind(&SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, PORT).into())?;
    UdpSocket::from_std(socket.into())
}
