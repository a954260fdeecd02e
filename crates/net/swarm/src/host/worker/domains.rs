//! Resolves `/dnsaddr/` domains at startup, and periodically while any peer that they list is disconnected.

use super::{Worker, domain_queries::Answer};
use cluster_core::PeerId;
use std::time::{Duration, Instant};

/// Interval between lookups of a domain that lists a disconnected peer.
const QUERY_EVERY: Duration = Duration::from_secs(30);

/// How soon a domain is queried again after a failure. This is short because, when the machine starts, the network may
/// come up after this peer.
const RETRY_AFTER: Duration = Duration::from_secs(5);

impl Worker {
    /// Starts the `/dnsaddr/` lookups that are due. With `only_configured`, which the caller sets when there are enough
    /// connections, only domains from the configuration are resolved.
    pub(super) fn query_domains(&mut self, now: Instant, only_configured: bool) {
        if now < self.domain_queries.next {
            return;
        }
        self.domain_queries.next = now + QUERY_EVERY;
        let own = self.shared.own;
        let domains = {
            let state = self.shared.state.lock();
            let is_missing = |peer: &PeerId| {
                *peer != own && !state.book.is_connected(peer) && !state.forgotten.contains(peer)
            };
            state.domains.to_query(only_configured, is_missing)
        };
        for domain in domains {
            self.domain_queries.start(domain, true);
        }
    }

    pub(super) fn on_domain(&mut self, (domain, answer): Answer) {
        let dial_all = self.domain_queries.dial_all.remove(&domain).unwrap_or(false);
        match &answer {
            Ok(named) => {
                tracing::debug!(
                    target: "swarm",
                    %domain,
                    addresses = named.len(),
                    "resolved a domain to addresses of peers"
                );
                self.domain_queries.logged.remove(&domain);
                let mut state = self.shared.state.lock();
                state.domains.set_peers(&domain, named);
                let missing =
                    named.iter().map(|(peer, _)| *peer).filter(|peer| !state.book.is_connected(peer));
                if dial_all {
                    self.dialling.enqueue(missing);
                }
            }
            Err(error) if dial_all => {
                self.domain_queries.next = self.domain_queries.next.min(Instant::now() + RETRY_AFTER);
                if self.domain_queries.logged.insert(domain.clone()) {
                    tracing::warn!(
                        target: "swarm",
                        %domain,
                        %error,
                        "cannot look up peer addresses in DNS (/dnsaddr); trying again later"
                    );
                }
            }
            Err(error) => {
                tracing::debug!(target: "swarm", %domain, %error, "cannot look up peer addresses in DNS (/dnsaddr)")
            }
        }
        self.pass_to_attempts(&domain, &answer);
    }
}
