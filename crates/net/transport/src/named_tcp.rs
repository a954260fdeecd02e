//! TCP that resolves host names anew at each dial.

use cluster_net_common::{addresses::is_dns, names, own_port::OwnPortTcp};
use libp2p::{
    Multiaddr, Transport,
    core::transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    dns,
};
use parking_lot::Mutex;
use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

/// A TCP transport that creates a new DNS resolver for each dial to a host name, to pick up changes in the system's DNS
/// configuration.
pub(crate) struct NamedTcp {
    tcp: SharedTcp,
    /// The transport used for listening, and for dialling addresses that need no DNS lookup.
    plain: Resolving,
}

type Resolving = dns::tokio::Transport<SharedTcp>;

impl Default for NamedTcp {
    fn default() -> Self {
        let tcp = SharedTcp::default();
        let config = dns::ResolverConfig::default();
        let options = dns::ResolverOpts::default();
        Self { plain: Resolving::custom(tcp.clone(), config, options), tcp }
    }
}

impl Transport for NamedTcp {
    type Output = <Resolving as Transport>::Output;
    type Error = <Resolving as Transport>::Error;
    type ListenerUpgrade = <Resolving as Transport>::ListenerUpgrade;
    type Dial = <Resolving as Transport>::Dial;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<Self::Error>> {
        self.plain.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.plain.remove_listener(id)
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        options: DialOpts,
    ) -> Result<Self::Dial, TransportError<Self::Error>> {
        if !is_dns(&address) {
            return self.plain.dial(address, options);
        }
        let (config, settings) = names::settings();
        Resolving::custom(self.tcp.clone(), config, settings).dial(address, options)
    }

    fn poll(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, Self::Error>> {
        Pin::new(&mut self.plain).poll(context)
    }
}

/// The TCP transport underneath all the per-dial DNS transports. It is shared so that every dial can reuse its
/// listening port.
#[derive(Clone, Default)]
pub(crate) struct SharedTcp(Arc<Mutex<OwnPortTcp>>);

impl Transport for SharedTcp {
    type Output = <OwnPortTcp as Transport>::Output;
    type Error = <OwnPortTcp as Transport>::Error;
    type ListenerUpgrade = <OwnPortTcp as Transport>::ListenerUpgrade;
    type Dial = <OwnPortTcp as Transport>::Dial;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<Self::Error>> {
        self.0.lock().listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.0.lock().remove_listener(id)
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        options: DialOpts,
    ) -> Result<Self::Dial, TransportError<Self::Error>> {
        self.0.lock().dial(address, options)
    }

    fn poll(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, Self::Error>> {
        Pin::new(&mut *self.0.lock()).poll(context)
    }
}
