//! What the peer that plans is doing, and when it looks at which pins.

use super::{
    Balance, Misplacement, Mover, PinCopies, PlannerConfig, Progress, Situation, Source, SpreadScope,
    Spreading,
    liveness::LivenessOfPeers,
    spreading::SpreadSchedule,
    sweep::{PAUSES, Sweep},
};
use crate::{PeerId, PinKey, UnixMillis, placement::PeerSpaces};
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How long a survey is used while there is work.
pub(super) const SURVEY_LASTS: Duration = Duration::from_secs(5);

const MAX_INCOMING: usize = 200_000;

/// The copies of one pin that are in flight.
#[derive(Debug)]
pub(super) struct Move {
    pub(super) began: UnixMillis,
    pub(super) size: u64,
    pub(super) targets: Vec<PeerId>,
}

/// What only the peer that plans knows.
#[derive(Debug, Default)]
pub(super) struct Work {
    pub(super) liveness: LivenessOfPeers,
    /// The lists that have pins to look at.
    pub(super) sources: BTreeSet<Source>,
    /// For each peer, its last count of misfits, and whether some of them may be left.
    pub(super) misfits: BTreeMap<PeerId, (u64, bool)>,
    pub(super) is_rebalancing: bool,
    pub(super) spaces: PeerSpaces,
    pub(super) surveyed: Option<UnixMillis>,
    pub(super) sweep: Option<Sweep>,
    pub(super) sweep_due: UnixMillis,
    pub(super) idle_sweeps: u32,
    pub(super) misplacement: Misplacement,
    pub(super) spread_schedule: SpreadSchedule,
    pub(super) spreading: Option<Spreading>,
    pub(super) balance: Option<Balance>,
    pub(super) moves: BTreeMap<PinKey, Move>,
    /// For the sampled blocks of the pins in flight, the peers that are getting them.
    incoming: BTreeMap<u64, BTreeSet<PeerId>>,
    /// The moves that look for their content outside the cluster.
    pub(super) rescues: BTreeSet<PinKey>,
    /// How many more than the first ones may run. Each success adds one, and each failure halves it.
    pub(super) extra_rescues: u64,
    pub(super) busy_since: Option<UnixMillis>,
    pub(super) last_busy: Option<UnixMillis>,
    pub(super) progress: Progress,
}

impl Work {
    pub(super) fn observe(
        &mut self,
        now: UnixMillis,
        situation: &Situation,
        liveness: LivenessOfPeers,
        is_rebalancing: bool,
    ) {
        let mut sources = BTreeSet::new();
        let mut is_news = liveness != self.liveness;
        self.misfits.retain(|peer, _| liveness.of(peer).is_up());
        for (peer, seen) in &situation.peers {
            if seen.pins > 0 && !liveness.of(peer).keeps_pins() {
                sources.insert(Source::Allocated(*peer));
                // Its pins may have fewer copies than those that the sweep has reached.
                self.sweep.take_if(|_| self.liveness.of(peer).keeps_pins());
            }
            if seen.misfits > 0 && seen.state.is_up() {
                let (count, some_left) = self.misfits.entry(*peer).or_default();
                if std::mem::replace(count, seen.misfits) != seen.misfits {
                    *some_left = true;
                    is_news = true;
                    self.sweep.iter_mut().for_each(|sweep| sweep.add_misfits(*peer));
                }
                sources.extend(some_left.then_some(Source::Misfits(*peer)));
            }
        }
        sources.extend(self.misplacement.forbidden_holders.iter().copied().map(Source::Allocated));
        // Pins in flight are irregular too.
        sources.extend((situation.irregular > 0 && self.moves.is_empty()).then_some(Source::Irregular));
        let is_own_doing = |source: &Source| *source == Source::Irregular && self.mover().is_some();
        if is_news
            || sources
                .difference(&self.sources)
                .any(|new| !is_own_doing(new) && !matches!(new, Source::Misfits(_)))
        {
            self.sweep_due = now;
            self.idle_sweeps = 0;
        }
        if liveness != self.liveness {
            self.spreading = None;
            self.spread_schedule.retry();
        }
        if is_rebalancing != self.is_rebalancing {
            self.spreading = None;
            self.spread_schedule.is_requested = is_rebalancing;
        }
        if !is_rebalancing || liveness != self.liveness {
            self.balance = None;
        }
        if is_rebalancing && !self.is_rebalancing {
            self.surveyed = None;
        }
        if self.is_idle() {
            let stuck =
                if sources.is_empty() { Vec::new() } else { std::mem::take(&mut self.progress.stuck) };
            self.progress = Progress { stuck, ..Progress::default() };
            self.busy_since = None;
        }
        self.last_busy = self.last_busy.max((!self.moves.is_empty()).then_some(now));
        self.progress.busy_for = self.busy_since.map(|since| now.since(since)).unwrap_or_default();
        self.liveness = liveness;
        self.sources = sources;
        self.is_rebalancing = is_rebalancing;
    }

    pub(super) fn is_sweep_due(&self, now: UnixMillis) -> bool {
        self.sweep.is_none() && !self.sources.is_empty() && now >= self.sweep_due
    }

    /// Returns whether no pins are being read or moved.
    pub(super) fn is_idle(&self) -> bool {
        self.sweep.is_none() && self.moves.is_empty() && self.mover().is_none()
    }

    pub(super) fn has_rested(&self, now: UnixMillis) -> bool {
        self.last_busy.is_none_or(|at| now.since(at) >= SURVEY_LASTS)
    }

    /// Returns what moves copies when the sweep leaves it time.
    pub(super) fn mover(&self) -> Option<&dyn Mover> {
        match &self.spreading {
            Some(spreading) => Some(spreading),
            None => Some(self.balance.as_ref()?),
        }
    }

    pub(super) fn mover_mut(&mut self) -> Option<&mut dyn Mover> {
        match &mut self.spreading {
            Some(spreading) => Some(spreading),
            None => Some(self.balance.as_mut()?),
        }
    }

    pub(super) fn spread_due(&self, now: UnixMillis, config: &PlannerConfig) -> Option<SpreadScope> {
        self.spread_schedule.due(now, config.grace_period).filter(|_| self.is_idle())
    }

    pub(super) fn end_spreading_if_done(&mut self, now: UnixMillis) {
        if let Some(pass) = self.spreading.take_if(|pass| pass.place().is_none()) {
            self.spread_schedule.on_pass_ended(now, &pass);
        }
    }

    pub(super) fn may_begin_balance(&self, now: UnixMillis) -> bool {
        // The fills count a copy that is about to go, and for a moment one that has gone. But some pins stay stuck.
        let has_settled =
            self.has_rested(now) && (!self.sources.contains(&Source::Irregular) || self.idle_sweeps > 5);
        self.is_rebalancing && !self.spread_schedule.is_requested && has_settled && self.is_idle()
    }

    pub(super) fn sweep_soon(&mut self, now: UnixMillis) {
        self.sweep_due = self.sweep_due.min(now.plus(PAUSES.first));
        self.idle_sweeps = 0;
    }

    pub(super) fn end_sweep_if_done(&mut self, now: UnixMillis) {
        if let Some(sweep) = self.sweep.take_if(|sweep| sweep.place().is_none()) {
            self.idle_sweeps = if sweep.has_acted { 1 } else { self.idle_sweeps + 1 };
            self.sweep_due = now.plus(PAUSES.after(self.idle_sweeps));
            self.progress.stuck = sweep.stuck;
        }
    }

    /// Adds what the moves in flight bring of the blocks of `found`, so that versions which share them move together.
    pub(super) fn with_incoming_blocks<'a>(&self, found: &'a PinCopies) -> Cow<'a, PinCopies> {
        let mut blocks_by_peer = BTreeMap::<PeerId, usize>::new();
        for peer in found.sample.iter().filter_map(|block| self.incoming.get(block)).flatten() {
            *blocks_by_peer.entry(*peer).or_default() += 1;
        }
        let sampled = found.sample.len();
        let mut found = Cow::Borrowed(found);
        blocks_by_peer
            .into_iter()
            .for_each(|(peer, blocks)| found.to_mut().note_shared(peer, blocks, sampled));
        found
    }

    pub(super) fn begin_move(&mut self, now: UnixMillis, found: &PinCopies, targets: Vec<PeerId>) {
        // The peers themselves report the blocks of earlier moves.
        if self.moves.is_empty() || self.incoming.len() > MAX_INCOMING {
            self.incoming.clear();
        }
        found.sample.iter().for_each(|block| self.incoming.entry(*block).or_default().extend(&targets));
        targets.iter().for_each(|target| self.spaces.reserve(target, found.size_on(target)));
        let size = targets.iter().map(|target| found.size_on(target)).max().unwrap_or(found.size);
        self.progress.copies += targets.len() as u64;
        self.progress.bytes = self.progress.bytes.saturating_add(size.saturating_mul(targets.len() as u64));
        self.busy_since.get_or_insert(now);
        self.moves.insert(found.pin.key(), Move { began: now, size, targets });
    }

    pub(super) fn end_move(&mut self, key: &PinKey) -> Option<Move> {
        self.rescues.remove(key);
        let ended = self.moves.remove(key)?;
        self.progress.copies -= ended.targets.len() as u64;
        self.progress.bytes =
            self.progress.bytes.saturating_sub(ended.size.saturating_mul(ended.targets.len() as u64));
        Some(ended)
    }
}
