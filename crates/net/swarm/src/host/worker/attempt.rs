//! One attempt to connect to a peer.

use crate::host::{
    address_book::MAX_ADDRESSES,
    dnsaddr::{DomainError, PeerAddresses},
};
use cluster_core::{Multiaddr, PeerId, ports::swarm::ConnectError};
use libp2p::{kad::QueryId, swarm::ConnectionId};
use std::{
    collections::HashSet,
    time::{Duration, Instant},
};
use tokio::sync::oneshot;

/// Overall timeout for connecting to a peer, covering all dials and address lookups.
pub(super) const CONNECT_LIMIT: Duration = Duration::from_secs(14);

/// Identifies the LAN or the WAN DHT.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Table {
    Lan,
    Wan,
}

/// Sends the outcome to a waiting caller.
pub(super) type Reply = oneshot::Sender<Result<(), ConnectError>>;

pub(super) struct Attempt {
    pub(super) since: Instant,
    /// The callers waiting for this connection attempt. Empty for a background dial, unless a caller later asks to
    /// connect to the same peer.
    pub(super) waiters: Vec<Reply>,
    /// Addresses to try besides the known ones, in this attempt only.
    pub(super) found: Vec<Multiaddr>,
    pub(super) tried: HashSet<Multiaddr>,
    /// The `/dnsaddr/` domains whose DNS lookups this attempt is still waiting for.
    pub(super) domains: HashSet<Multiaddr>,
    pub(super) queried_domains: bool,
    /// The direct dial that is running.
    pub(super) dial: Option<ConnectionId>,
    /// The running dials through relays.
    pub(super) circuits: HashSet<ConnectionId>,
    pub(super) tried_relays: HashSet<PeerId>,
    /// Set if the peer is wanted only as a relay. Two peers that name each other as relays would else be dialled for ever.
    pub(super) is_direct_only: bool,
    /// The dials after a failed handshake. They use an ephemeral port instead of reusing the listening port.
    pub(super) redials: usize,
    /// Whether the peer is worth a lookup in the DHTs.
    pub(super) may_query_tables: bool,
    pub(super) queried_tables: bool,
    /// The running DHT lookups for the peer.
    pub(super) lookups: HashSet<(Table, QueryId)>,
    /// Why the dials and queries so far failed.
    pub(super) causes: Vec<String>,
    /// The most recent error that shows a mismatched cluster secret.
    pub(super) secret_suspicion: Option<String>,
}

impl Attempt {
    pub(super) fn new(found: Vec<Multiaddr>) -> Self {
        Self {
            since: Instant::now(),
            waiters: Vec::new(),
            found,
            tried: HashSet::new(),
            domains: HashSet::new(),
            queried_domains: false,
            dial: None,
            circuits: HashSet::new(),
            tried_relays: HashSet::new(),
            is_direct_only: false,
            redials: 0,
            may_query_tables: false,
            queried_tables: false,
            lookups: HashSet::new(),
            causes: Vec::new(),
            secret_suspicion: None,
        }
    }

    /// Consumes a failed attempt, returning its error and the reply channels of the waiting callers.
    pub(super) fn error(self, peer: PeerId) -> (ConnectError, Vec<Reply>) {
        let error = match self.secret_suspicion {
            Some(cause) => ConnectError::Secret { peer, cause },
            None if self.tried.is_empty() && self.causes.is_empty() => ConnectError::NoAddress { peer },
            None if self.causes.is_empty() => {
                ConnectError::Failed { peer, cause: format!("no answer within {}s", CONNECT_LIMIT.as_secs()) }
            }
            None => ConnectError::Failed { peer, cause: self.causes.join("; ") },
        };
        (error, self.waiters)
    }

    /// Records the result of a `/dnsaddr/` lookup. Returns whether this attempt was waiting for that lookup.
    pub(super) fn take_answer(
        &mut self,
        peer: &PeerId,
        domain: &Multiaddr,
        answer: &Result<PeerAddresses, DomainError>,
    ) -> bool {
        let is_awaited = self.domains.remove(domain);
        match answer {
            _ if !is_awaited => {}
            Ok(named) => {
                let places = named.iter().filter(|(named, _)| named == peer);
                self.found.extend(places.map(|(_, place)| place.clone()).take(MAX_ADDRESSES));
            }
            Err(error) => self.causes.push(format!("{domain}: {error}")),
        }
        is_awaited
    }
}
