//! Keeps one stranger from taking all connections or responses of a server.

use parking_lot::Mutex;
use std::{
    collections::HashMap,
    net::{IpAddr, Ipv6Addr},
    sync::{Arc, Weak},
};
use tokio::sync::Semaphore;

/// Limits for one IPv4 address or IPv6 /56.
const MAX_CONNECTIONS: usize = 64;
const MAX_RESPONSES: usize = 64;

/// An extension of each request that came to a port for strangers.
#[derive(Clone)]
pub struct Visitor {
    /// A response holds one of these.
    pub turns: Arc<Semaphore>,
}

/// Each connection holds a reference to its visitor.
#[derive(Default)]
pub(crate) struct Visitors(Mutex<HashMap<IpAddr, Weak<Visitor>>>);

impl Visitors {
    /// Returns `None` if `remote` has too many connections.
    pub(crate) fn admit(&self, remote: IpAddr) -> Option<Arc<Visitor>> {
        let new = |turns| Arc::new(Visitor { turns: Arc::new(Semaphore::new(turns)) });
        let source = match remote {
            // It may be a load balancer, which stands for many.
            IpAddr::V4(ip) if ip.is_private() || ip.is_loopback() => return Some(new(MAX_RESPONSES)),
            IpAddr::V6(ip) if ip.is_unique_local() || ip.is_loopback() => return Some(new(MAX_RESPONSES)),
            IpAddr::V4(_) => remote,
            IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() & (u128::MAX << 72)).into(),
        };
        let mut all = self.0.lock();
        all.retain(|_, visitor| visitor.strong_count() > 0);
        let visitor = all.get(&source).and_then(Weak::upgrade).unwrap_or_else(|| new(MAX_RESPONSES));
        all.insert(source, Arc::downgrade(&visitor));
        (Arc::strong_count(&visitor) <= MAX_CONNECTIONS).then_some(visitor)
    }
}
