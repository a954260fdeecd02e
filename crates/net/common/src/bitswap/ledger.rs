//! Tracks other peers' wants (requests for blocks). This is the server side of bitswap, as a sans-I/O state machine.
//!
//! A want is *due* until it is answered. If this peer lacks the block, the want is kept as *missing*, and becomes due
//! again when the block arrives.

use super::{
    message::{Want, WantKind},
    ordered_map::OrderedMap,
    read_ahead::ReadAhead,
};
use cid::Cid;
use cluster_core::PeerId;
use std::collections::HashMap;

/// Maximum number of unanswered wants per peer. Excess wants are dropped and counted; the peer will resend them.
pub(super) const MAX_DUE: usize = 8192;

/// Per-peer limit on remembered wants for blocks that we do not have. The oldest want is evicted first.
pub(super) const MAX_MISSING: usize = 1024;

/// Global limit on remembered wants for blocks that we do not have. At the limit, a peer's new wants evict its own
/// oldest wants.
pub(super) const MAX_MISSING_TOTAL: usize = 64 * 1024;

/// An event that changes the wants of other peers.
#[derive(Debug)]
pub(super) enum LedgerInput<'a> {
    /// A peer is connected.
    Connected(PeerId),
    /// A peer runs ipfs-cluster-rs.
    RustPeer(PeerId),
    /// A peer is disconnected: its wants are forgotten.
    Disconnected(PeerId),
    /// A peer sent a list of wants.
    Wants {
        /// The peer that sent it.
        peer: PeerId,
        /// Whether the list replaces the peer's earlier wants.
        full: bool,
        /// The wants and cancels in the list.
        wants: &'a [Want],
    },
    /// A block was added to the local store, so earlier wants for it can now be answered.
    Announced(Cid),
    /// An encoded message that announces a local block is to be sent to all ipfs-cluster-rs peers.
    Offered {
        /// The message. It replaces an earlier one that is not sent yet.
        frame: &'a [u8],
        /// The blocks that the message contains.
        contained: &'a [Cid],
    },
    /// A peer has stopped reading our responses, so its wants are discarded.
    Stuck(PeerId),
    /// The caller has looked up every want that [`Ledger::next`] returned for this peer. If too many wants remain
    /// unsatisfied, the peer's oldest are evicted.
    Answered(PeerId),
}

/// The result of [`Ledger::handle`]. The caller must wake the writer task of each `ready` peer and add `dropped` to its
/// counter.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct LedgerOutput {
    /// Peers with wants that are ready to be answered.
    pub(super) ready: Vec<PeerId>,
    /// Number of wants dropped.
    pub(super) dropped: usize,
}

/// A want that is waiting to be answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Due {
    /// `true` for WANT_BLOCK, `false` for WANT_HAVE.
    pub(super) block: bool,
    /// Whether to answer DONT_HAVE if the block is missing.
    pub(super) dont_have: bool,
}

#[derive(Debug, Default)]
struct Account {
    due: OrderedMap<Cid, Due>,
    missing: OrderedMap<Cid, Due>,
    read_ahead: Option<ReadAhead>,
    /// The encoded message of the latest [`LedgerInput::Offered`], until it is sent.
    offer: Option<Vec<u8>>,
}

/// The wants of all connected peers.
#[derive(Debug)]
pub(super) struct Ledger {
    accounts: HashMap<PeerId, Account>,
    max_due: usize,
}

impl Default for Ledger {
    fn default() -> Self {
        Self::new(MAX_DUE)
    }
}

impl Ledger {
    /// Makes a ledger that keeps at most `max_due` unanswered wants per peer.
    pub(super) fn new(max_due: usize) -> Self {
        Self { accounts: HashMap::new(), max_due }
    }

    /// Applies an event to the wants of the peers it concerns.
    pub(super) fn handle(&mut self, input: LedgerInput<'_>) -> LedgerOutput {
        let mut output = LedgerOutput::default();
        match input {
            LedgerInput::Connected(peer) => {
                self.accounts.entry(peer).or_default();
            }
            LedgerInput::RustPeer(peer) => {
                if let Some(account) = self.accounts.get_mut(&peer) {
                    account.read_ahead.get_or_insert_default();
                }
            }
            LedgerInput::Disconnected(peer) => {
                self.accounts.remove(&peer);
            }
            LedgerInput::Wants { peer, full, wants } => {
                if let Some(account) = self.accounts.get_mut(&peer) {
                    output.dropped = account.on_wants(full, wants, self.max_due);
                    if !account.due.is_empty() {
                        output.ready.push(peer);
                    }
                }
            }
            LedgerInput::Announced(cid) => {
                for (peer, account) in &mut self.accounts {
                    if let Some(due) = account.missing.remove(&cid) {
                        account.due.insert(cid, due);
                        output.ready.push(*peer);
                    }
                }
            }
            LedgerInput::Offered { frame, contained } => {
                for (peer, account) in &mut self.accounts {
                    let Some(ahead) = &mut account.read_ahead else { continue };
                    contained.iter().for_each(|cid| ahead.on_sent(*cid));
                    account.offer = Some(frame.to_vec());
                    output.ready.push(*peer);
                }
            }
            LedgerInput::Stuck(peer) => {
                if let Some(account) = self.accounts.get_mut(&peer) {
                    account.offer = None;
                    output.dropped = account.due.clear() + account.missing.clear();
                }
            }
            LedgerInput::Answered(peer) => self.on_answered(&peer),
        }
        output
    }

    /// Returns whether an offer or answers to its wants are ready to be sent to the peer.
    pub(super) fn has_due(&self, peer: &PeerId) -> bool {
        self.accounts.get(peer).is_some_and(|account| !account.due.is_empty() || account.offer.is_some())
    }

    /// Returns whether any connected peer would get an offer.
    pub(super) fn has_takers(&self) -> bool {
        self.accounts.values().any(|account| account.read_ahead.is_some())
    }

    /// Pops `peer`'s oldest unanswered want. The want is marked as missing before the caller looks up the block, so
    /// that [`LedgerInput::Announced`] requeues it if the block arrives during the lookup.
    pub(super) fn next(&mut self, peer: &PeerId) -> Option<(Cid, Due)> {
        let account = self.accounts.get_mut(peer)?;
        let (cid, due) = account.due.pop_oldest()?;
        account.missing.insert(cid, Due { dont_have: false, ..due });
        Some((cid, due))
    }

    /// Takes the offer that waits to be sent to `peer`.
    pub(super) fn take_offer(&mut self, peer: &PeerId) -> Option<Vec<u8>> {
        self.accounts.get_mut(peer)?.offer.take()
    }

    /// Records that a want was answered with the block.
    pub(super) fn on_found(&mut self, peer: &PeerId, cid: &Cid) {
        if let Some(account) = self.accounts.get_mut(peer) {
            account.missing.remove(cid);
            account.due.remove(cid);
        }
    }

    /// Records that a want was answered with HAVE. A want for the block itself may have come meanwhile, and stays due:
    /// Kubo does not repeat it.
    pub(super) fn on_had(&mut self, peer: &PeerId, cid: &Cid) {
        if let Some(account) = self.accounts.get_mut(peer) {
            account.missing.remove(cid);
            if account.due.get(cid).is_some_and(|due| !due.block) {
                account.due.remove(cid);
            }
        }
    }

    /// Returns the state for pushing unrequested blocks to `peer`; `None` unless `peer` runs ipfs-cluster-rs.
    pub(super) fn read_ahead(&mut self, peer: &PeerId) -> Option<&mut ReadAhead> {
        self.accounts.get_mut(peer)?.read_ahead.as_mut()
    }

    /// Says whether the peer no longer has a want for this block.
    #[cfg(test)]
    pub(super) fn is_forgotten(&self, peer: &PeerId, cid: &Cid) -> bool {
        let knows = |account: &Account| account.due.contains(cid) || account.missing.contains(cid);
        !self.accounts.get(peer).is_some_and(knows)
    }

    fn on_answered(&mut self, peer: &PeerId) {
        let total: usize = self.accounts.values().map(|account| account.missing.len()).sum();
        let Some(account) = self.accounts.get_mut(peer) else { return };
        let excess = account.missing.len().saturating_sub(MAX_MISSING);
        let excess = excess.max(total.saturating_sub(MAX_MISSING_TOTAL)).min(account.missing.len());
        for _ in 0..excess {
            account.missing.pop_oldest();
        }
    }
}

impl Account {
    /// Queues `wants`, and returns how many were dropped because the queue was full.
    fn on_wants(&mut self, full: bool, wants: &[Want], max_due: usize) -> usize {
        if full {
            self.due.clear();
            self.missing.clear();
        }
        let mut dropped = 0;
        for want in wants {
            if want.kind == WantKind::Cancel {
                self.due.remove(&want.cid);
                self.missing.remove(&want.cid);
                continue;
            }
            let mut due = Due { block: want.kind == WantKind::Block, dont_have: want.dont_have };
            if let Some(earlier) = self.due.get(&want.cid) {
                due.block |= earlier.block;
            } else if self.due.len() >= max_due {
                dropped += 1;
                continue;
            }
            self.due.insert(want.cid, due);
        }
        dropped
    }
}

#[cfg(test)]
mod tests;
