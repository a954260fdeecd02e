//! The responses about the copies of content, which Go IPFS Cluster does not have (reference/objects.md#copies).

use crate::{CidText, PeerText};
use cluster_core::ports::repair_api as core;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The answer to "is my content safe?".
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct ContentHealth {
    /// Whether every pin is known to have its minimum of living copies, and none breaks its policy.
    pub safe: bool,
    /// Why the figures may be incomplete. If no pin is below its minimum, the verdict is then "not known".
    pub not_known: Option<String>,
    /// How many peers can be lost at once, whichever they are, so that every pin keeps a copy. `None` without pins, if a pin
    /// has no copy, or if it is not known.
    pub survives_losses: Option<u64>,
    /// Whether any one site can be lost, apart from the pins that ask for one copy or one site. `None` without several sites, if a
    /// pin has no copy, or if it is not known.
    pub survives_site_loss: Option<bool>,
    /// What the loss of each site would cost; empty unless there are several.
    pub sites: Vec<Loss>,
    /// What the loss of the peers in the parameter `without` would cost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub without: Option<Loss>,
    /// Pins that break their policy, or could be spread better.
    pub misplaced: u64,
    /// Those of them that break their policy.
    pub against_policy: u64,
    /// Those of them that only a rebalance moves, because a user may have chosen their holders.
    pub awaiting_rebalance: u64,
    /// Pins with all the living copies that they should have.
    pub at_factor: u64,
    /// All other pins.
    pub below_factor: u64,
    /// Pins with fewer living copies than their minimum.
    pub below_minimum: u64,
    /// Pins with exactly one living copy.
    pub single_copy: u64,
    /// Pins without a living copy.
    pub no_copy: u64,
    /// Tenants' pins whose content the cluster has never had. No other figure counts them.
    pub never_arrived: u64,
    /// Pins that would lack copies for their minimum without untrusted peers and followers.
    pub on_untrusted_peers: u64,
    /// Copies in flight.
    pub moving_copies: u64,
    /// Their bytes.
    pub moving_bytes: u64,
    /// Pins that the planner cannot help.
    pub stuck: u64,
    /// The size of the blocks that the nodes have found, and that no pin claims. They are kept.
    pub unclaimed_bytes: u64,
    /// What is wrong, and why.
    pub problems: Vec<Problem>,
    /// The peer that plans.
    pub planner: Option<PeerText>,
    /// Whether the planner is paused.
    pub paused: bool,
    /// Whether a rebalance is under way.
    pub rebalancing: bool,
    /// The peers that are heard or should hold pins.
    pub peers: Vec<PeerContent>,
}

/// What it would cost if some peers were destroyed.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Loss {
    /// Their site, if they are one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub site: String,
    /// The peers.
    #[schemars(with = "Vec<String>")]
    pub peers: Vec<PeerText>,
    /// The pins that would lose their last copy, without the next ones.
    pub pins: u64,
    /// Those that would too, but ask for one copy or for one site.
    pub single_site_pins: u64,
    /// About the bytes that only these peers have; `None` if that was not counted.
    pub bytes: Option<u64>,
}

impl From<core::Loss> for Loss {
    fn from(core::Loss { peers, pins, single_site_pins, bytes }: core::Loss) -> Self {
        Self {
            site: String::new(),
            peers: peers.iter().map(PeerText::from).collect(),
            pins,
            single_site_pins,
            bytes,
        }
    }
}

/// Something that keeps pins from having their copies.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Problem {
    /// Number of pins that it concerns; 0 if it concerns the cluster.
    pub pins: u64,
    /// The cause and the remedy.
    pub cause: String,
    /// One of the pins.
    pub example: Option<CidText>,
}

/// A peer and its content.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct PeerContent {
    /// The peer.
    pub peer: PeerText,
    /// Its display name; empty if it has not been heard.
    pub peername: String,
    /// Its tags, as last heard. `group` is its site.
    pub tags: BTreeMap<String, String>,
    /// Whether it and its IPFS daemon answer.
    pub up: bool,
    /// Whether it drains.
    pub draining: bool,
    /// Whether it was removed.
    pub retired: bool,
    /// Number of pins that it should hold.
    pub pins: u64,
    /// The bytes that its pins take. A block that they share counts once.
    pub bytes: u64,
    /// Bytes that it may store; 0 if it does not answer.
    pub capacity: u64,
    /// The size of its unclaimed blocks.
    pub unclaimed_bytes: u64,
    /// Only in the plan of a rebalance: the bytes that it would hold afterwards.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_after: Option<u64>,
}

/// How far the drain of a peer is.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Drain {
    /// Whether the peer drains.
    pub draining: bool,
    /// Pins that are still allocated to it, or still need its copy.
    pub pins_left: u64,
    /// The shards that are left of the sharded roots among them.
    #[serde(skip_serializing_if = "crate::left_out::is_zero")]
    pub shards_left: u64,
    /// About their bytes; `None` if the peer cannot say.
    pub bytes_left: Option<u64>,
    /// About how long they will take; `None` until a copy has moved.
    pub seconds_left: Option<u64>,
    /// Whether the peer can be switched off.
    pub safe_to_switch_off: bool,
    /// Why that is not known, though nothing is left to move.
    pub not_known: Option<String>,
    /// Whether the peer or its IPFS daemon does not answer.
    pub silent: bool,
    /// Up to 1000 pins that only its IPFS daemon has, and that are not in the pinset.
    #[schemars(with = "Vec<String>")]
    pub unknown_pins: Vec<CidText>,
    /// What holds the drain up. If the peer can be switched off, the blocks that no peer has.
    pub problems: Vec<Problem>,
}

/// What a rebalance would move.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct RebalancePlan {
    /// Number of copies.
    pub copies: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The peers that take part.
    pub peers: Vec<PeerContent>,
}

impl From<core::ContentHealth> for ContentHealth {
    fn from(health: core::ContentHealth) -> Self {
        let survives_site_loss = health.survives_site_loss();
        let census = health.census;
        let doubt = health.doubt.or(health.silent_state);
        Self {
            survives_site_loss,
            sites: health.sites.into_iter().map(|(site, loss)| Loss { site, ..loss.into() }).collect(),
            without: health.without.map(Loss::from),
            misplaced: health.misplaced.all,
            against_policy: health.misplaced.against_policy,
            awaiting_rebalance: health.misplaced.awaiting_rebalance,
            safe: census.below_minimum == 0 && health.misplaced.against_policy == 0 && doubt.is_none(),
            survives_losses: census.survives_losses().filter(|_| doubt.is_none()).map(|losses| losses as u64),
            not_known: doubt,
            on_untrusted_peers: health.on_untrusted,
            at_factor: census.at_factor,
            below_factor: census.below_factor,
            below_minimum: census.below_minimum,
            single_copy: census.single_copy(),
            no_copy: census.no_copy(),
            never_arrived: census.never_arrived,
            moving_copies: health.moving_copies,
            moving_bytes: health.moving_bytes,
            stuck: health.stuck,
            unclaimed_bytes: health.peers.iter().map(|peer| peer.unclaimed_bytes).sum(),
            problems: health.problems.into_iter().map(Problem::from).collect(),
            planner: health.planner.as_ref().map(PeerText::from),
            paused: health.is_paused,
            rebalancing: health.is_rebalancing,
            peers: health.peers.into_iter().map(PeerContent::from).collect(),
        }
    }
}

impl From<core::Problem> for Problem {
    fn from(core::Problem { pins, cause, example }: core::Problem) -> Self {
        Self { pins, cause, example: example.as_ref().map(CidText::from) }
    }
}

impl From<core::PeerContent> for PeerContent {
    fn from(content: core::PeerContent) -> Self {
        let core::PeerContent {
            peer,
            peername,
            tags,
            is_up: up,
            reachability: _,
            is_draining: draining,
            is_retired: retired,
            pins,
            bytes,
            capacity,
            unclaimed_bytes,
        } = content;
        Self {
            peer: PeerText::from(&peer),
            peername,
            tags,
            up,
            draining,
            retired,
            pins,
            bytes,
            capacity,
            unclaimed_bytes,
            bytes_after: None,
        }
    }
}

impl From<core::Drain> for Drain {
    fn from(drain: core::Drain) -> Self {
        Self {
            draining: drain.is_draining,
            pins_left: drain.pins_left,
            shards_left: drain.shards_left,
            bytes_left: drain.bytes_left,
            seconds_left: drain.time_left.map(|time| time.as_secs().saturating_add(1)),
            safe_to_switch_off: drain.is_safe,
            not_known: drain.doubt,
            silent: drain.is_silent,
            unknown_pins: drain.unknown_pins.iter().map(CidText::from).collect(),
            problems: drain.problems.into_iter().map(Problem::from).collect(),
        }
    }
}

impl From<core::RebalancePlan> for RebalancePlan {
    fn from(core::RebalancePlan { copies, bytes, peers }: core::RebalancePlan) -> Self {
        let peers =
            peers.into_iter().map(|(peer, after)| PeerContent { bytes_after: Some(after), ..peer.into() });
        Self { copies, bytes, peers: peers.collect() }
    }
}
