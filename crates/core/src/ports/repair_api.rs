//! API operations on the copies of content: their health, drains, and rebalancing (reference/copies.md).

use super::cluster_api::Answer;
use crate::{
    Cid, PeerId, PinKey,
    pinset::search::FoundPins,
    planner::Census,
    policy::{Selector, Tags},
};
use std::time::Duration;

/// Something that keeps pins from having their copies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// Number of pins that it concerns; 0 if it concerns the cluster.
    pub pins: u64,
    /// The cause and the remedy.
    pub cause: String,
    /// One of the pins.
    pub example: Option<Cid>,
}

impl Problem {
    /// Makes a problem that concerns no pins in particular.
    pub fn general(cause: impl Into<String>) -> Self {
        Self { pins: 0, cause: cause.into(), example: None }
    }
}

/// A peer and its content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerContent {
    /// The peer.
    pub peer: PeerId,
    /// Its display name; empty if it has not been heard.
    pub peername: String,
    /// Its tags, as last heard.
    pub tags: Tags,
    /// Whether it and its IPFS daemon answer.
    pub is_up: bool,
    /// Whether this peer can call it.
    pub reachability: crate::peer_state::Reachability,
    /// Whether it drains.
    pub is_draining: bool,
    /// Whether it is retired.
    pub is_retired: bool,
    /// Number of pins that it should hold.
    pub pins: u64,
    /// The bytes that its pins take. A block that they share counts once. For a Go peer, the size of its repository.
    pub bytes: u64,
    /// Bytes that it may store; 0 if it does not answer.
    pub capacity: u64,
    /// The size of the blocks that its node has found, and that no pin claims. Only a verdict asks for it.
    pub unclaimed_bytes: u64,
}

/// Some peers whose loss is supposed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Supposed {
    /// One peer.
    Peer(PeerId),
    /// All that have a value of a tag.
    Tagged(Selector),
}

/// What it would cost if some peers were destroyed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Loss {
    /// The peers.
    pub peers: Vec<PeerId>,
    /// The pins that would lose their last copy, without the next ones.
    pub pins: u64,
    /// Those that would too, but ask for one copy or for one site.
    pub single_site_pins: u64,
    /// About the bytes that only these peers have; `None` if that is not known.
    pub bytes: Option<u64>,
}

/// The pins that are not where they belong.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Misplaced {
    /// Those that break their policy, or could be spread better.
    pub all: u64,
    /// Those that break their policy.
    pub against_policy: u64,
    /// Those that only a rebalance moves, because a user may have chosen their holders.
    pub awaiting_rebalance: u64,
}

/// The answer to "is my content safe?".
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ContentHealth {
    /// The pins, by their living copies.
    pub census: Census,
    /// The pins that are not where they belong.
    pub misplaced: Misplaced,
    /// What the loss of each site would cost; empty unless there are several.
    pub sites: Vec<(String, Loss)>,
    /// What the loss would cost that was asked about.
    pub without: Option<Loss>,
    /// The pins that reach their minimum only with the copies of untrusted peers or followers.
    pub on_untrusted: u64,
    /// Why the census may be incomplete or out of date.
    pub doubt: Option<String>,
    /// What only a silent peer may have. The verdict is then not known, though the census is right.
    pub silent_state: Option<String>,
    /// Copies that the planner has in flight.
    pub moving_copies: u64,
    /// Their bytes.
    pub moving_bytes: u64,
    /// Pins that the planner cannot help.
    pub stuck: u64,
    /// What is wrong, and why.
    pub problems: Vec<Problem>,
    /// The peer that plans.
    pub planner: Option<PeerId>,
    /// Whether the planner is paused.
    pub is_paused: bool,
    /// Whether a rebalance is under way.
    pub is_rebalancing: bool,
    /// The peers that are heard or should hold pins.
    pub peers: Vec<PeerContent>,
}

impl ContentHealth {
    /// Returns whether any one site can be lost, apart from the pins that ask for one; `None` if that has no answer.
    pub fn survives_site_loss(&self) -> Option<bool> {
        let is_known = self.doubt.is_none() && self.silent_state.is_none() && self.census.no_copy() == 0;
        (is_known && !self.sites.is_empty()).then(|| self.sites.iter().all(|(_, loss)| loss.pins == 0))
    }
}

/// A count of [`ContentHealth`], whose pins can be listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Figure {
    /// Pins with all the living copies that they should have.
    AtFactor,
    /// All other pins.
    BelowFactor,
    /// Pins with fewer living copies than their minimum.
    BelowMinimum,
    /// Pins with exactly one living copy.
    SingleCopy,
    /// Pins without a living copy.
    NoCopy,
    /// The pins whose content the cluster has never had.
    NeverArrived,
    /// Pins that break their policy, or could be spread better.
    Misplaced,
    /// Those of them that break their policy.
    AgainstPolicy,
    /// Pins that wait for the planner. It only counts those that it cannot help, and they are among these.
    Stuck,
}

/// How far the drain of a peer is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Drain {
    /// Whether the peer drains.
    pub is_draining: bool,
    /// Pins that are still allocated to it, or still need its copy.
    pub pins_left: u64,
    /// The shards that are left of the sharded roots among them.
    pub shards_left: u64,
    /// About their bytes; `None` if the peer cannot say.
    pub bytes_left: Option<u64>,
    /// About how long they will take; `None` until a copy has moved.
    pub time_left: Option<Duration>,
    /// Whether the peer can be switched off.
    pub is_safe: bool,
    /// Why that is not known, though nothing is left to move.
    pub doubt: Option<String>,
    /// Whether the peer or its IPFS daemon does not answer.
    pub is_silent: bool,
    /// Some of the pins that only its IPFS daemon has, and that are not in the pinset.
    pub unknown_pins: Vec<Cid>,
    /// What holds the drain up. If it is safe, the blocks that no peer has.
    pub problems: Vec<Problem>,
}

/// What a rebalance would move.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RebalancePlan {
    /// Number of copies.
    pub copies: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The peers that take part, each with the bytes that it would hold afterwards.
    pub peers: Vec<(PeerContent, u64)>,
}

/// What an operator can tell the planner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Move all pins away from a peer.
    Drain(PeerId),
    /// Let a peer keep what it still has, and get new pins.
    Undrain(PeerId),
    /// Even out the fill of the peers.
    Rebalance,
    /// Begin no further move of a rebalance.
    StopRebalance,
    /// Change nothing until [`Order::Resume`].
    Pause,
    /// End a pause.
    Resume,
}

/// Reports on the copies of content, and directs the planner.
pub trait RepairApi: Send + Sync + 'static {
    /// Counts the living copies. The cost follows the peers and the incomplete copies, not the pinset. Unless `without`
    /// is empty, also says what the loss of those peers would cost.
    fn content_health(&self, without: Vec<Supposed>) -> Answer<'_, ContentHealth>;

    /// Lists up to `limit` of the pins that a figure counts, in key order. A page may be empty although another follows.
    fn counted_pins(&self, figure: Figure, after: Option<PinKey>, limit: usize) -> Answer<'_, FoundPins>;

    /// Stores an order for the whole cluster. Repeating an order changes nothing.
    ///
    /// # Errors
    /// `UnknownPeer` or `Impossible` if it cannot be carried out. Then nothing has changed.
    fn order(&self, order: Order) -> Answer<'_, ()>;

    /// Returns how far the drain of `peer` is.
    fn drain(&self, peer: PeerId) -> Answer<'_, Drain>;

    /// Works out what a rebalance would move, and moves nothing.
    fn plan_rebalance(&self) -> Answer<'_, RebalancePlan>;
}
