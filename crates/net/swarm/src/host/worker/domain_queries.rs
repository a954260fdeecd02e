//! Tracks running and scheduled `/dnsaddr/` lookups.

use crate::host::dnsaddr::{self, DomainError, PeerAddresses};
use cluster_core::Multiaddr;
use futures_util::{future::BoxFuture, stream::FuturesUnordered};
use std::{
    collections::{HashMap, HashSet},
    time::Instant,
};

/// A `/dnsaddr/` address and the result of resolving it.
pub(super) type Answer = (Multiaddr, Result<PeerAddresses, DomainError>);

/// The state of the DNS lookups for `/dnsaddr/` domains.
pub(super) struct DomainQueries {
    pub(super) running: FuturesUnordered<BoxFuture<'static, Answer>>,
    /// For each domain being resolved, whether to dial all the peers in the result.
    pub(super) dial_all: HashMap<Multiaddr, bool>,
    pub(super) next: Instant,
    /// Domains whose DNS lookup failure has been logged. Further failures are not logged until a lookup succeeds.
    pub(super) logged: HashSet<Multiaddr>,
}

impl DomainQueries {
    pub(super) fn new(now: Instant) -> Self {
        Self { running: FuturesUnordered::new(), dial_all: HashMap::new(), next: now, logged: HashSet::new() }
    }

    /// Queries a domain unless a query for it is running.
    pub(super) fn start(&mut self, domain: Multiaddr, dial_all: bool) {
        if let Some(known) = self.dial_all.get_mut(&domain) {
            *known |= dial_all;
            return;
        }
        self.dial_all.insert(domain.clone(), dial_all);
        self.running.push(Box::pin(async move {
            let answer = dnsaddr::look_up(&domain).await;
            (domain, answer)
        }));
    }
}
