//! NAT port mapping: asks the local router to forward incoming connections to this peer, as Go peers do.

mod mapping;
mod route;

use crate::addresses;
use cluster_core::{Multiaddr, ports::BoxFuture};
use libp2p::multiaddr::Protocol;
use mapping::{Mapping, MappingError, Port};
use route::Route;
use std::{
    net::{IpAddr, Ipv4Addr, SocketAddrV4},
    num::NonZeroU16,
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep_until, timeout},
};
use tokio_util::sync::CancellationToken;

/// Delay between an address change and mapping ports. Interface addresses are reported one by one, and a later one may
/// be public, which makes mapping unnecessary.
const SETTLE: Duration = Duration::from_secs(1);

/// How long to wait before a router that refused or did not answer is tried again.
const RETRY_AFTER: Duration = Duration::from_secs(10 * 60);

/// Shortest time between two renewals, even if the router grants a port for a shorter time.
const SHORTEST_DELAY: Duration = Duration::from_secs(1);

/// How long releasing the ports may take when the peer stops.
const RELEASE_LIMIT: Duration = Duration::from_secs(3);

/// At most this many ports are mapped.
const MAX_PORTS: usize = 8;

/// A host whose ports are mapped.
pub trait MappedHost: Send + Sync + 'static {
    /// Returns the addresses on which it listens.
    fn listening(&self) -> Vec<Multiaddr>;

    /// Tells it all addresses that the router forwards now.
    fn on_mapped(&self, outside: Vec<Multiaddr>) -> BoxFuture<'_, ()>;
}

/// Keeps the ports of `host` mapped until `stop` is cancelled, then releases them. `changes` signals new listeners.
pub async fn run<T>(host: impl MappedHost, mut changes: watch::Receiver<T>, stop: CancellationToken) {
    let mut mapper = Mapper {
        host: Box::new(host),
        requested: Vec::new(),
        mappings: Vec::new(),
        reported: Vec::new(),
        failure_logged: false,
    };
    let mut due = Instant::now() + SETTLE;
    loop {
        tokio::select! {
            () = stop.cancelled() => break,
            Ok(()) = changes.changed() => {
                if mapper.requested != mapper.wanted() {
                    due = due.min(Instant::now() + SETTLE);
                }
            }
            () = sleep_until(due) => match stop.run_until_cancelled(mapper.update()).await {
                Some(pause) => due = Instant::now() + pause,
                None => break,
            },
        }
    }
    if timeout(RELEASE_LIMIT, mapper.release_all()).await.is_err() {
        tracing::debug!(
            target: "swarm",
            "timed out asking the router to remove this peer's port mappings; they may remain until their lease, \
             if any, expires"
        );
    }
}

struct Mapper {
    host: Box<dyn MappedHost>,
    /// The listeners for which a mapping was last requested, successfully or not.
    requested: Vec<Listener>,
    mappings: Vec<(Listener, Mapping)>,
    /// The external addresses that were last reported to the swarm.
    reported: Vec<Multiaddr>,
    failure_logged: bool,
}

/// A listening port that others can reach if the router forwards it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Listener {
    address: Multiaddr,
    port: Port,
    route: Route,
}

impl Mapper {
    /// Returns the listeners that need a port mapping. Empty if there is no router or this peer is reachable without
    /// one.
    fn wanted(&self) -> Vec<Listener> {
        let listening = self.host.listening();
        if !listening.iter().any(is_behind_a_router) {
            return Vec::new();
        }
        Route::find().map_or_else(Vec::new, |route| choose(&listening, route))
    }

    /// Releases the mappings that are no longer wanted, renews the others and requests missing ones. Returns how long
    /// to wait until the next update.
    fn update(&mut self) -> BoxFuture<'_, Duration> {
        Box::pin(async move {
            let wanted = self.wanted();
            self.requested.clone_from(&wanted);
            // Shutdown may cancel this future at any `.await`, and then releases whatever is left in `self.mappings`. So
            // keep each entry in the list until its release has completed.
            while let Some(index) = self.mappings.iter().position(|(known, _)| !wanted.contains(known)) {
                self.mappings[index].1.release().await;
                self.mappings.remove(index);
            }
            let mut pause = RETRY_AFTER;
            for listener in wanted {
                let index = self.mappings.iter().position(|(known, _)| *known == listener);
                let renewed = match index {
                    Some(index) => self.mappings[index].1.renew().await.ok(),
                    None => None,
                };
                let mapped = match renewed {
                    Some(mapping) => Ok(mapping),
                    // The port was not mapped yet, or it could not be renewed, for example because the router was replaced.
                    None => Mapping::request(listener.route, listener.port).await,
                };
                if let Some(index) = index {
                    self.mappings.remove(index);
                }
                match mapped {
                    Ok(mapping) => {
                        pause = pause.min((mapping.lifetime() / 2).max(SHORTEST_DELAY));
                        self.mappings.push((listener, mapping));
                    }
                    Err(error) => self.log_failure(&listener, &error),
                }
            }
            self.report().await;
            pause
        })
    }

    /// Logs a port mapping failure. Of consecutive failures, only the first includes troubleshooting advice.
    fn log_failure(&mut self, listener: &Listener, error: &MappingError) {
        tracing::debug!(
            target: "swarm", address = %listener.address, %error,
            "cannot set up port forwarding on the router for a listen address"
        );
        if !std::mem::replace(&mut self.failure_logged, true) {
            tracing::info!(
                target: "swarm",
                "cannot set up automatic port forwarding on the router. Peers outside the local network need a \
                 relay to connect, unless you forward a port manually. To disable automatic forwarding, set \
                 cluster.enable_port_mapping = false"
            );
        }
    }

    /// Reports the external addresses to the swarm, and logs new ones.
    async fn report(&mut self) {
        let outside =
            self.mappings.iter().map(|(listener, mapping)| external_address(listener, mapping.external()));
        let outside: Vec<Multiaddr> = outside.collect();
        if outside == self.reported {
            return;
        }
        for address in outside.iter().filter(|address| !self.reported.contains(address)) {
            self.failure_logged = false;
            tracing::info!(
                target: "swarm", %address,
                "set up port forwarding on the router; this peer now has an external address"
            );
        }
        self.reported.clone_from(&outside);
        self.host.on_mapped(outside).await;
    }

    fn release_all(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            for (_, mapping) in self.mappings {
                mapping.release().await;
            }
        })
    }
}

fn ip4(address: &Multiaddr) -> Option<Ipv4Addr> {
    match addresses::ip(address) {
        Some(IpAddr::V4(ip)) if !addresses::is_relayed(address) => Some(ip),
        _ => None,
    }
}

fn is_behind_a_router(address: &Multiaddr) -> bool {
    ip4(address).is_some_and(|ip| !ip.is_loopback() && !ip.is_unspecified()) && !addresses::is_public(address)
}

/// Selects the listeners that need a port mapping: those reachable on the interface of the default route. Returns none
/// if this peer has a public IPv4 address. IPv6 listeners are ignored, since IPv6 does not use NAT.
fn choose(listening: &[Multiaddr], route: Route) -> Vec<Listener> {
    if listening.iter().any(|address| ip4(address).is_some() && addresses::is_public(address)) {
        return Vec::new();
    }
    let mut chosen: Vec<Listener> = Vec::new();
    for address in listening.iter().filter(|address| ip4(address) == Some(route.local)) {
        let port = address.iter().find_map(|part| match part {
            Protocol::Tcp(port) => NonZeroU16::new(port).map(|number| Port { number, is_udp: false }),
            Protocol::Udp(port) => NonZeroU16::new(port).map(|number| Port { number, is_udp: true }),
            _ => None,
        });
        if let Some(port) = port
            && chosen.len() < MAX_PORTS
            && chosen.iter().all(|known| known.port != port)
        {
            chosen.push(Listener { address: address.clone(), port, route });
        }
    }
    chosen
}

/// Returns a listener's address with the external IP address and port of its mapping.
fn external_address(listener: &Listener, external: SocketAddrV4) -> Multiaddr {
    let parts = listener.address.iter().map(|part| match part {
        Protocol::Ip4(_) => Protocol::Ip4(*external.ip()),
        Protocol::Tcp(_) => Protocol::Tcp(external.port()),
        Protocol::Udp(_) => Protocol::Udp(external.port()),
        other => other,
    });
    parts.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(listening: &[&str]) -> Vec<String> {
        let listening: Vec<Multiaddr> = listening.iter().map(|text| text.parse().unwrap()).collect();
        let route = Route { router: [192, 168, 1, 1].into(), local: [192, 168, 1, 7].into() };
        choose(&listening, route).iter().map(|listener| listener.address.to_string()).collect()
    }

    #[test]
    fn only_ports_behind_the_router_are_mapped() {
        let home = "/ip4/192.168.1.7/tcp/9096";
        let sockets = "/ip4/192.168.1.7/tcp/9098/ws";
        assert_eq!(
            chosen(&["/ip4/127.0.0.1/tcp/9096", home, "/ip4/172.17.0.1/tcp/9096", sockets]),
            [home, sockets]
        );
        assert_eq!(chosen(&[home, "/ip6/2001:db8::1/tcp/9096", "/ip6/2a00::1/tcp/9096"]), [home]);
        let quic = "/ip4/192.168.1.7/udp/9096/quic-v1";
        assert_eq!(chosen(&[home, quic]), [home, quic]);
        assert!(chosen(&["/ip4/127.0.0.1/tcp/9096"]).is_empty());
        assert!(chosen(&["/ip4/172.17.0.1/tcp/9096"]).is_empty(), "the router does not know that network");
        assert!(chosen(&[home, "/ip4/8.8.4.4/tcp/9096"]).is_empty(), "others reach the public address");
    }

    #[test]
    fn the_external_address_keeps_the_form_of_the_listener() {
        let route = Route { router: [192, 168, 1, 1].into(), local: [192, 168, 1, 7].into() };
        let listening = ["/ip4/192.168.1.7/tcp/9098/ws".parse().unwrap()];
        let outside = external_address(&choose(&listening, route)[0], "203.0.113.5:1234".parse().unwrap());
        assert_eq!(outside.to_string(), "/ip4/203.0.113.5/tcp/1234/ws");
    }
}
