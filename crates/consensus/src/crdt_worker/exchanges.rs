//! Decides when to exchange heads directly with ipfs-cluster-rs peers, and with which.
//!
//! Gossip alone is not reliable: it loses messages, and peers that forward nothing can take the place of honest ones
//! among a peer's gossip neighbours. So soon after each announcement, this peer also sends its heads directly to
//! others, which reply with theirs.

use cluster_core::PeerId;
use std::collections::{BTreeMap, btree_map::Entry};

/// Maximum number of concurrent head-exchange RPCs.
const CALLS: usize = 8;

/// Maximum number of concurrent calls to peers that are new or did not answer their last call. This keeps unresponsive
/// peers from occupying all [`CALLS`] slots.
const CALLS_TO_UNPROVEN: usize = 4;

/// Maximum number of peers to exchange heads with directly. Any other peers receive our heads by gossip only.
const MAX_PEERS: usize = 1024;

/// Maximum number of peers contacted per round of head exchanges. A round starts soon after this peer announces heads.
const PEERS_PER_ROUND: usize = 32;

/// The connected ipfs-cluster-rs peers that this peer trusts.
#[derive(Debug, Default)]
pub(super) struct Exchanges {
    peers: BTreeMap<PeerId, Partner>,
    calls: u64,
    /// Whether this peer has announced heads since the last round of exchanges.
    has_news: bool,
}

#[derive(Debug, Default)]
struct Partner {
    due: bool,
    under_way: bool,
    /// Whether the peer answered the last call.
    answers: bool,
    /// Sequence number of the last call to this peer. The peer with the lowest number was called least recently.
    called: u64,
}

impl Exchanges {
    /// Adds a newly connected peer and schedules an exchange with it.
    pub(super) fn on_connected(&mut self, peer: PeerId) {
        let full = self.peers.len() >= MAX_PEERS;
        match self.peers.entry(peer) {
            Entry::Occupied(known) => known.into_mut().due = true,
            Entry::Vacant(_) if full => {}
            Entry::Vacant(new) => {
                new.insert(Partner { due: true, ..Partner::default() });
            }
        }
    }

    pub(super) fn on_disconnected(&mut self, peer: &PeerId) {
        self.peers.remove(peer);
    }

    /// Records that this peer announced heads, so that the next [`Self::begin_round`] schedules exchanges.
    pub(super) fn announced(&mut self) {
        self.has_news = true;
    }

    /// If heads were announced since the last round, schedules exchanges with up to [`PEERS_PER_ROUND`] peers. Prefers
    /// peers that answered their last call, then the least recently called.
    pub(super) fn begin_round(&mut self) {
        if !std::mem::take(&mut self.has_news) {
            return;
        }
        let mut order: Vec<&mut Partner> = self.peers.values_mut().filter(|partner| !partner.due).collect();
        order.sort_unstable_by_key(|partner| (!partner.answers, partner.called));
        for partner in order.into_iter().take(PEERS_PER_ROUND) {
            partner.due = true;
        }
    }

    /// Returns the next peer to exchange heads with, or `None` if no exchange is due or too many are in progress.
    pub(super) fn next(&mut self) -> Option<PeerId> {
        let under_way = |partner: &&Partner| partner.under_way;
        let calls = self.peers.values().filter(under_way).count();
        let unproven = self.peers.values().filter(under_way).filter(|partner| !partner.answers).count();
        if calls >= CALLS {
            return None;
        }
        let due = self.peers.iter_mut().filter(|(_, partner)| {
            partner.due && !partner.under_way && (partner.answers || unproven < CALLS_TO_UNPROVEN)
        });
        let (peer, partner) = due.min_by_key(|(_, partner)| (!partner.answers, partner.called))?;
        self.calls += 1;
        partner.due = false;
        partner.under_way = true;
        partner.called = self.calls;
        Some(*peer)
    }

    pub(super) fn ended(&mut self, peer: &PeerId, answered: bool) {
        if let Some(partner) = self.peers.get_mut(peer) {
            partner.under_way = false;
            partner.answers = answered;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(number: u32) -> PeerId {
        let mut bytes = [0; 32];
        bytes[..4].copy_from_slice(&number.to_be_bytes());
        PeerId::from_multihash(multihash::Multihash::wrap(0x12, &bytes).unwrap()).unwrap()
    }

    fn all_next(exchanges: &mut Exchanges) -> Vec<PeerId> {
        std::iter::from_fn(|| exchanges.next()).collect()
    }

    #[test]
    fn a_peer_is_called_when_it_connects_and_after_announcements() {
        let mut exchanges = Exchanges::default();
        exchanges.on_connected(peer(1));
        assert_eq!(all_next(&mut exchanges), [peer(1)]);
        exchanges.ended(&peer(1), true);
        exchanges.begin_round();
        assert_eq!(all_next(&mut exchanges), []);
        exchanges.announced();
        exchanges.begin_round();
        assert_eq!(all_next(&mut exchanges), [peer(1)]);
        // Calls to the same peer never overlap. If heads are announced during a call, a second call follows the first.
        exchanges.announced();
        exchanges.begin_round();
        assert_eq!(all_next(&mut exchanges), []);
        exchanges.ended(&peer(1), true);
        assert_eq!(all_next(&mut exchanges), [peer(1)]);
        exchanges.on_disconnected(&peer(1));
        exchanges.ended(&peer(1), true);
        exchanges.announced();
        exchanges.begin_round();
        assert_eq!(all_next(&mut exchanges), []);
    }

    #[test]
    fn peers_that_never_answer_do_not_keep_others_from_being_called() {
        let mut exchanges = Exchanges::default();
        let honest = peer(u32::MAX);
        exchanges.on_connected(honest);
        assert_eq!(all_next(&mut exchanges), [honest]);
        exchanges.ended(&honest, true);
        for number in 0..2_000 {
            exchanges.on_connected(peer(number));
        }
        assert_eq!(all_next(&mut exchanges).len(), CALLS_TO_UNPROVEN);
        for _ in 0..10 {
            exchanges.announced();
            exchanges.begin_round();
            assert_eq!(all_next(&mut exchanges), [honest]);
            exchanges.ended(&honest, true);
        }
    }

    #[test]
    fn rounds_go_over_all_peers() {
        let mut exchanges = Exchanges::default();
        let mut reached = std::collections::BTreeSet::new();
        for number in 0..100 {
            exchanges.on_connected(peer(number));
        }
        let mut rounds = 0;
        loop {
            let called = all_next(&mut exchanges);
            assert!(called.len() <= CALLS);
            for peer in &called {
                exchanges.ended(peer, true);
            }
            if called.is_empty() {
                exchanges.announced();
                exchanges.begin_round();
                rounds += 1;
                if rounds > 4 {
                    break;
                }
                reached.clear();
            }
            reached.extend(called);
        }
        assert_eq!(reached.len(), PEERS_PER_ROUND);
    }
}
