//! Judges from their states which peers are lost, whether this peer is cut off, and which peer plans.

use super::PlannerConfig;
use crate::{PeerId, UnixMillis, peer_state::PeerState};
use std::{collections::BTreeMap, time::Duration};

/// A peer that has just started does not plan before this time, as it has not heard the others yet.
const LISTEN_FIRST: Duration = Duration::from_secs(2);

/// An offer counts as this much later for each running holder that its peer cannot call. A field of its own would make earlier
/// releases pick another planner.
const PARTITION_PENALTY: Duration = Duration::from_hours(100 * 365 * 24);

/// A peer's offer to plan. The least one wins, so the task stays with a peer while others come and go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Candidacy {
    /// Whether the peer leaves the pins of silent peers alone (`disable_repinning`).
    pub never_heals: bool,
    /// Since when the peer has been in touch with the cluster, by its own clock; later if it cannot call all holders.
    pub since: UnixMillis,
}

/// What is known of a peer without asking it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Seen {
    /// Whether it is alive.
    pub state: PeerState,
    /// Whether it may change the pinset.
    pub is_trusted: bool,
    /// Whether it drains or is retired.
    pub is_leaving: bool,
    /// Whether it is a Go peer, which may repin by itself.
    pub is_foreign: bool,
    /// Its offer to plan.
    pub candidacy: Option<Candidacy>,
    /// A number that changes when a pin does not fit on it; 0 if none has failed to.
    pub misfits: u64,
    /// Number of pins that are allocated to it.
    pub pins: u64,
}

/// What a peer knows of the cluster without asking anybody.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Situation {
    /// The peers that run, or to which pins are allocated. This peer is among them.
    pub peers: BTreeMap<PeerId, Seen>,
    /// Number of pins with more or fewer allocations than their factors allow.
    pub irregular: u64,
    /// Whether an operator has paused the planner.
    pub is_paused: bool,
    /// Whether an operator has asked for a rebalance.
    pub is_rebalancing: bool,
    /// The time by the wall clock.
    pub wall: UnixMillis,
}

impl Situation {
    /// Returns the peer whose offer to plan wins.
    pub fn planner(&self) -> Option<PeerId> {
        let offering = self.peers.iter().filter(|(_, seen)| seen.state.is_heard() && seen.is_trusted);
        offering.filter_map(|(peer, seen)| Some((seen.candidacy?, *peer))).min().map(|(_, peer)| peer)
    }

    /// Returns whether `peer` is known, and neither drains nor is retired.
    pub fn stays(&self, peer: &PeerId) -> bool {
        self.peers.get(peer).is_some_and(|seen| !seen.is_leaving)
    }

    /// Returns whether fewer than half of the trusted peers run. Those that an operator has given up do not count.
    pub fn is_cut_off(&self) -> bool {
        let trusted = self.peers.values().filter(|seen| seen.is_trusted);
        let (running, silent): (Vec<_>, Vec<_>) = trusted.partition(|seen| seen.state.is_running());
        running.len() < silent.iter().filter(|seen| !seen.is_leaving).count()
    }
}

/// What a peer's planner does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// It takes itself for the small side of a partition, and plans nothing.
    CutOff,
    /// Another peer plans, or nobody does for the moment.
    StandsBy,
    /// It plans.
    Plans,
}

/// What is to become of a peer's copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Liveness {
    Staying,
    /// It is silent, but expected back.
    Away,
    /// It has been silent for the grace period.
    Lost,
    /// It drains or is retired.
    Leaving {
        is_up: bool,
    },
}

impl Liveness {
    pub(super) fn is_up(self) -> bool {
        matches!(self, Self::Staying | Self::Leaving { is_up: true })
    }

    pub(super) fn keeps_pins(self) -> bool {
        matches!(self, Self::Staying | Self::Away)
    }
}

/// Which peers are up, silent or lost.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct LivenessOfPeers(pub(super) BTreeMap<PeerId, Liveness>);

impl LivenessOfPeers {
    pub(super) fn of(&self, peer: &PeerId) -> Liveness {
        self.0.get(peer).copied().unwrap_or(Liveness::Away)
    }

    pub(super) fn stays(&self, peer: &PeerId) -> bool {
        self.of(peer) == Liveness::Staying
    }

    /// Lists the peers that are expected back. One that has just stopped still has a valid ping, but no longer `answers`.
    pub(super) fn away(&self, answers: impl Fn(&PeerId) -> bool) -> impl Iterator<Item = &PeerId> {
        let is_away = move |(peer, liveness): &(&PeerId, &Liveness)| {
            **liveness == Liveness::Away || (**liveness == Liveness::Staying && !answers(peer))
        };
        self.0.iter().filter(is_away).map(|(peer, _)| peer)
    }
}

/// Remembers for how long peers have been silent.
#[derive(Debug, Default)]
pub(super) struct FailureDetector {
    /// Since when this peer has not been cut off, by the steady clock and by the wall clock.
    in_touch: Option<(UnixMillis, UnixMillis)>,
    partitioned_holders: u32,
    silent_since: BTreeMap<PeerId, UnixMillis>,
    /// When each peer was last up during this rebalance. The situation lacks a silent peer that has no pins yet.
    balanced_with: BTreeMap<PeerId, UnixMillis>,
}

impl FailureDetector {
    pub(super) fn candidacy(&self, config: &PlannerConfig) -> Option<Candidacy> {
        let since = self.in_touch?.1.plus(PARTITION_PENALTY * self.partitioned_holders);
        Some(Candidacy { never_heals: !config.heals, since })
    }

    /// Returns whether a rebalance has to wait for a silent peer. Without it, the fills would be evened out twice.
    pub(super) fn awaits_peer(&mut self, now: UnixMillis, situation: &Situation, grace: Duration) -> bool {
        let takes_part =
            |peer: &PeerId| situation.peers.get(peer).is_none_or(|seen| seen.is_trusted && !seen.is_leaving);
        let up = situation.peers.iter().filter(|(_, seen)| seen.state.is_up());
        self.balanced_with.extend(up.map(|(peer, _)| (*peer, now)).filter(|_| situation.is_rebalancing));
        self.balanced_with.retain(|peer, _| situation.is_rebalancing && takes_part(peer));
        let mut missed = self.balanced_with.iter().filter(|(_, at)| **at < now).chain(&self.silent_since);
        missed.any(|(peer, since)| takes_part(peer) && now.since(*since) < grace)
    }

    pub(super) fn observe(
        &mut self,
        now: UnixMillis,
        situation: &Situation,
        config: &PlannerConfig,
    ) -> (Role, LivenessOfPeers) {
        if situation.is_cut_off() {
            // When the partition ends, the others are heard one by one. The last ones must not pass for lost.
            *self = Self::default();
            return (Role::CutOff, LivenessOfPeers::default());
        }
        let in_touch_for = now.since(self.in_touch.get_or_insert((now, situation.wall)).0);
        let holders = situation.peers.values().filter(|seen| seen.pins > 0 || seen.is_trusted);
        self.partitioned_holders = holders.filter(|seen| seen.state.is_partitioned()).count() as u32;
        let silent = situation.peers.iter().filter(|(_, seen)| !seen.state.is_up()).map(|(peer, _)| *peer);
        self.silent_since =
            silent.map(|peer| (peer, *self.silent_since.get(&peer).unwrap_or(&now))).collect();

        let foreign = situation
            .peers
            .values()
            .any(|seen| seen.state.is_running() && seen.is_trusted && seen.is_foreign);
        let grace = config.grace_period.max(if foreign { config.turn_of_others } else { Duration::ZERO });
        let liveness = |peer, seen: &Seen| match self.silent_since.get(peer) {
            _ if seen.is_leaving => Liveness::Leaving { is_up: seen.state.is_up() },
            None => Liveness::Staying,
            Some(since) if config.heals && now.since(*since) >= grace => Liveness::Lost,
            Some(_) => Liveness::Away,
        };
        let liveness = situation.peers.iter().map(|(peer, seen)| (*peer, liveness(peer, seen))).collect();
        let hears_all = situation.peers.values().all(|seen| seen.state.is_running());
        let has_listened = in_touch_for >= if hears_all { LISTEN_FIRST } else { config.ping_lifetime };
        let plans = has_listened && situation.planner() == Some(config.local);
        (if plans { Role::Plans } else { Role::StandsBy }, LivenessOfPeers(liveness))
    }
}
