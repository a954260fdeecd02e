//! Limits the connections and responses of a server for strangers, in all and for each address
//! (reference/gateway.md#limits).

use parking_lot::Mutex;
use std::{
    collections::HashMap,
    net::{IpAddr, Ipv6Addr},
    sync::{Arc, Weak},
};
use tokio::sync::Semaphore;

/// The same limit for connections and for responses, of which a connection of HTTP/2 carries several.
struct Quota {
    connections: Arc<Semaphore>,
    responses: Arc<Semaphore>,
}

impl Quota {
    fn new(limit: usize) -> Arc<Self> {
        let permits = || Arc::new(Semaphore::new(limit.clamp(1, Semaphore::MAX_PERMITS)));
        Arc::new(Self { connections: permits(), responses: permits() })
    }
}

/// An extension of each request that came to a port for strangers.
#[derive(Clone)]
pub struct Visitor {
    /// Whether the port is meant to be reached without a reverse proxy.
    pub is_direct: bool,
    /// That of its address, and that of the port.
    quotas: [Arc<Quota>; 2],
}

impl Visitor {
    /// Returns a permit to hold while a response is sent; `None` at a limit.
    pub fn admit_response(&self) -> Option<impl Send + use<>> {
        self.acquire(|quota| &quota.responses)
    }

    pub(crate) fn admit_connection(&self) -> Option<impl Send + use<>> {
        self.acquire(|quota| &quota.connections)
    }

    fn acquire(&self, permits: fn(&Quota) -> &Arc<Semaphore>) -> Option<impl Send + use<>> {
        let acquire = |quota| permits(quota).clone().try_acquire_owned().ok();
        Some((acquire(&self.quotas[0])?, acquire(&self.quotas[1])?))
    }
}

/// The visitors of one port.
pub(crate) struct Visitors {
    is_direct: bool,
    total: usize,
    per_address: Option<usize>,
    of_port: Arc<Quota>,
    by_address: Mutex<HashMap<IpAddr, Weak<Quota>>>,
}

impl Visitors {
    pub(crate) fn new(total: usize, per_address: Option<usize>, is_direct: bool) -> Self {
        Self { is_direct, total, per_address, of_port: Quota::new(total), by_address: Mutex::default() }
    }

    pub(crate) fn at(&self, remote: IpAddr) -> Visitor {
        // A private address may be that of a reverse proxy, which stands for many.
        let (address, is_private) = match remote.to_canonical() {
            IpAddr::V4(ip) => (ip.into(), ip.is_private() || ip.is_loopback()),
            IpAddr::V6(ip) if ip.is_unique_local() || ip.is_loopback() => (remote, true),
            IpAddr::V6(ip) => (Ipv6Addr::from_bits(ip.to_bits() & (u128::MAX << 72)).into(), false),
        };
        let limit = self.per_address.unwrap_or(if is_private {
            self.total - self.total.div_ceil(4)
        } else {
            self.total / 16
        });
        let mut all = self.by_address.lock();
        if all.len() / 2 > self.total {
            all.retain(|_, quota| quota.strong_count() > 0);
        }
        let own = all.get(&address).and_then(Weak::upgrade).unwrap_or_else(|| Quota::new(limit));
        all.insert(address, Arc::downgrade(&own));
        Visitor { is_direct: self.is_direct, quotas: [own, self.of_port.clone()] }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_address_takes_all() {
        let admitted = |per_address| {
            let visitors = Visitors::new(64, per_address, false);
            let mut held = Vec::new();
            ["3fff::1", "3fff:0:0:ff::2", "::ffff:192.0.2.1", "192.0.2.1", "127.0.0.1", "10.0.0.1"].map(
                |address| {
                    let visitor = visitors.at(address.parse().unwrap());
                    let permits = Vec::from_iter(std::iter::from_fn(|| visitor.admit_connection()));
                    let count = permits.len();
                    held.push((visitor, permits));
                    count
                },
            )
        };
        assert_eq!([admitted(None), admitted(Some(9))], [[4, 0, 4, 0, 48, 8], [9, 0, 9, 0, 9, 9]]);
    }
}
