//! Decides which connections to close.

use cluster_core::{Multiaddr, PeerId};
use cluster_net_common::inbound_gate::source;
use libp2p::swarm::ConnectionId;
use std::{collections::HashMap, time::Duration};
use tokio::time::Instant;

/// Limit on the incoming connections from one IPv4 address or IPv6 /56.
const MAX_PER_SOURCE: usize = 32;

/// A connection that was of no use for this long is closed.
const IDLE_LIMIT: Duration = Duration::from_secs(300);

/// A connection that was used within this time is closed only after all others.
const RECENT: Duration = Duration::from_secs(60);

/// A request protects its connection only briefly: announcing visits thousands of servers, and must not displace readers.
const REQUEST_TIME: Duration = Duration::from_secs(3);

/// One open connection.
#[derive(Debug)]
pub(super) struct Connection {
    pub(super) peer: PeerId,
    pub(super) remote: Multiaddr,
    pub(super) is_incoming: bool,
    pub(super) is_relayed: bool,
    pub(super) since: Instant,
    /// When this host last opened a stream to the peer for a purpose of its own.
    pub(super) used: Option<Instant>,
}

/// The connections that are open, and not being closed.
#[derive(Debug, Default)]
pub(super) struct Connections(pub(super) HashMap<ConnectionId, Connection>);

impl Connections {
    pub(super) fn of(&self, peer: PeerId) -> impl Iterator<Item = (ConnectionId, &Connection)> {
        self.0.iter().filter(move |(_, one)| one.peer == peer).map(|(id, one)| (*id, one))
    }

    /// Returns whether too many connections have come from the same machine as `remote`.
    pub(super) fn is_crowded(&self, remote: &Multiaddr) -> bool {
        let from = source(remote);
        self.0.values().filter(|one| one.is_incoming && source(&one.remote) == from).count() >= MAX_PER_SOURCE
    }

    /// Forgets and returns the idle connections, and the least useful ones if there are more than `max`. `of_use` says
    /// when a peer last was of use for other reasons than [`Connection::used`].
    pub(super) fn trim(
        &mut self,
        max: usize,
        of_use: impl Fn(&PeerId) -> Option<Instant>,
    ) -> Vec<ConnectionId> {
        let rank = |(id, one): (&ConnectionId, &Connection)| {
            let useful = of_use(&one.peer);
            let is_in_use = useful.is_some_and(|at| at.elapsed() < RECENT)
                || one.used.is_some_and(|at| at.elapsed() < REQUEST_TIME);
            (is_in_use, one.used.max(useful).unwrap_or(one.since).max(one.since), *id)
        };
        let mut ranked: Vec<_> = self.0.iter().map(rank).collect();
        ranked.sort_unstable();
        let idle = ranked.iter().take_while(|(_, last, _)| last.elapsed() >= IDLE_LIMIT).count();
        // Closing several at once spares a ranking for each newcomer.
        let excess = if ranked.len() > max { ranked.len() - max + max / 8 } else { 0 };
        let closed: Vec<_> = ranked.iter().take(idle.max(excess)).map(|(.., id)| *id).collect();
        closed.iter().for_each(|id| _ = self.0.remove(id));
        closed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_crowd_displaces_itself_and_not_a_peer_that_gets_blocks() {
        let mut all = Connections::default();
        let reader = PeerId::random();
        let remote: Multiaddr = "/ip6/3fff::1/tcp/1".parse().unwrap();
        let began = Instant::now();
        for number in 0..100 {
            let peer = if number == 0 { reader } else { PeerId::random() };
            let remote = remote.clone();
            let since = Instant::now();
            let one = Connection { peer, remote, is_incoming: true, is_relayed: false, since, used: None };
            all.0.insert(ConnectionId::new_unchecked(number), one);
            all.trim(40, |peer| (*peer == reader).then_some(began));
            assert!(all.0.len() <= 40 && all.of(peer).count() == 1 && all.of(reader).count() == 1);
            tokio::time::advance(Duration::from_millis(10)).await;
        }
        assert!(all.is_crowded(&remote) && !all.is_crowded(&"/ip6/3fff:1::1/tcp/1".parse().unwrap()));
        tokio::time::advance(IDLE_LIMIT).await;
        all.trim(40, |peer| (*peer == reader).then(Instant::now));
        assert_eq!(all.0.len(), 1);
    }
}
