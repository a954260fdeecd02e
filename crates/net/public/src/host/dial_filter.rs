//! Refuses to dial private addresses. Every dial passes here, also those of AutoNAT, relays and hole punching.

use cluster_core::Multiaddr;
use cluster_net_common::addresses::{ip, is_public_ip};
use libp2p::{
    Transport,
    core::transport::{DialOpts, ListenerId, PortUse, TransportError, TransportEvent},
    multiaddr::Protocol,
};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

/// How many addresses stay vouched for. Each is added again before it is dialled.
const MAX_VOUCHED: usize = 1024;

/// The private addresses that users have named, each with its port.
#[derive(Debug, Clone, Default)]
pub(super) struct Vouched(Arc<Mutex<VecDeque<Multiaddr>>>);

impl Vouched {
    pub(super) fn add(&self, address: &Multiaddr) {
        if !self.admits(address) {
            let mut all = self.0.lock();
            all.truncate(MAX_VOUCHED - 1);
            all.push_front(address.iter().take(2).collect());
        }
    }

    fn admits(&self, address: &Multiaddr) -> bool {
        // Transports read an address from its end, so nothing but the port may follow the IP address.
        let is_ip = |part: Protocol<'_>| matches!(part, Protocol::Ip4(_) | Protocol::Ip6(_));
        !address.iter().skip(1).any(is_ip)
            && ip(address).is_some_and(|ip| {
                is_public_ip(ip) || self.0.lock().contains(&address.iter().take(2).collect())
            })
    }
}

/// A transport that dials only addresses that are public, or vouched for.
pub(super) struct DialFilter<T> {
    inner: T,
    vouched: Vouched,
    /// Whether it has listened on a public address of IPv4, and of IPv6.
    is_public: [bool; 2],
}

impl<T> DialFilter<T> {
    pub(super) fn new(inner: T, vouched: Vouched) -> Self {
        Self { inner, vouched, is_public: [false; 2] }
    }
}

impl<T: Transport + Unpin> Transport for DialFilter<T> {
    type Output = T::Output;
    type Error = T::Error;
    type ListenerUpgrade = T::ListenerUpgrade;
    type Dial = T::Dial;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<T::Error>> {
        self.inner.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.inner.remove_listener(id)
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        mut options: DialOpts,
    ) -> Result<T::Dial, TransportError<T::Error>> {
        let Some(ip) = ip(&address).filter(|_| self.vouched.admits(&address)) else {
            return Err(TransportError::MultiaddrNotSupported(address));
        };
        // Dialling from the listening port only helps behind a NAT. Elsewhere it does harm: towards the same port on
        // another address of this machine, the socket would connect to itself.
        if self.is_public[usize::from(ip.is_ipv6())]
            && options.role.is_dialer()
            && matches!(address.iter().nth(1), Some(Protocol::Tcp(_)))
        {
            options.port_use = PortUse::New;
        }
        self.inner.dial(address, options)
    }

    fn poll(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<TransportEvent<T::ListenerUpgrade, T::Error>> {
        let event = ready!(Pin::new(&mut self.inner).poll(cx));
        if let TransportEvent::NewAddress { listen_addr, .. } = &event
            && let Some(ip) = ip(listen_addr)
        {
            self.is_public[usize::from(ip.is_ipv6())] |= is_public_ip(ip);
        }
        Poll::Ready(event)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_private_address_is_admitted_only_with_the_port_that_a_user_has_named() {
        let vouched = Vouched::default();
        vouched.add(&"/ip4/10.0.0.1/tcp/4001".parse().unwrap());
        let admits = |text: &str| vouched.admits(&text.parse().unwrap());
        assert!(admits("/ip4/10.0.0.1/tcp/4001") && admits("/ip6/3fff::1/udp/1/quic-v1"));
        for refused in [
            "/ip4/10.0.0.1/tcp/22",
            "/ip4/10.0.0.2/tcp/4001",
            "/dns/localhost/tcp/1",
            "/ip6/3fff::1/ip4/127.0.0.1/tcp/1",
            "/ip6/3fff::1/tcp/1/ip4/127.0.0.1/tcp/1",
        ] {
            assert!(!admits(refused), "{refused}");
        }
    }
}
