//! The planner's state machine. Its worker goes round: [`Planner::observe`], [`Planner::on_survey`] if one is due,
//! [`Planner::on_moving`], and [`Planner::on_page`] if a page is wanted. It submits the repairs that these return.

use super::{
    Balance, Candidacy, Misplacement, Mover, Obstacle, PageRequest, PinCopies, PlannerConfig, Progress, Role,
    Situation, Source, SpreadScope, Spreading, Swap,
    liveness::FailureDetector,
    pin_copies::largest_relatives,
    step::{Context, Step},
    sweep::Sweep,
    work::{Move, SURVEY_LASTS, Work},
};
use crate::{PeerId, Pin, PinKey, UnixMillis, pinset::holder_sets::HolderSet, placement::PeerSpaces};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The most pins that are read at a time.
const PAGE: usize = 512;

/// For this long, a copy that fails counts against the budget. Its holder goes on trying afterwards.
const PATIENCE: Duration = Duration::from_mins(10);

/// How many rescues run at once until one has worked. One that fails blocks a slot of its peer's tracker for `pin_timeout`.
const FIRST_RESCUES: u64 = 4;

/// A change of a pin's allocations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Repair {
    /// Key of the pin.
    pub key: PinKey,
    /// Its new allocations.
    pub allocations: Vec<PeerId>,
}

/// Decides which copies move, and when.
#[derive(Debug)]
pub struct Planner {
    config: PlannerConfig,
    detector: FailureDetector,
    work: Work,
}

impl Planner {
    /// Makes a planner that has observed nothing.
    pub fn new(config: PlannerConfig) -> Self {
        Self { config, detector: FailureDetector::default(), work: Work::default() }
    }

    /// Changes the grace period, also for peers that are silent already.
    pub fn set_grace_period(&mut self, grace_period: std::time::Duration) {
        self.config.grace_period = grace_period;
    }

    /// Returns this peer's offer to plan, for its ping.
    pub fn candidacy(&self) -> Option<Candidacy> {
        self.detector.candidacy(&self.config)
    }

    /// Returns what is in flight and what is stuck.
    pub fn progress(&self) -> &Progress {
        &self.work.progress
    }

    /// Takes in the situation. The rest of the round is for [`Role::Plans`] only. `now` is from a steady clock.
    pub fn observe(&mut self, now: UnixMillis, situation: &Situation) -> Role {
        let (role, liveness) = self.detector.observe(now, situation, &self.config);
        let awaits_peer = self.detector.awaits_peer(now, situation, self.config.grace_period);
        if role != Role::Plans || situation.is_paused {
            self.work = Work::default();
            return if role == Role::Plans { Role::StandsBy } else { role };
        }
        self.work.observe(now, situation, liveness, situation.is_rebalancing && !awaits_peer);
        role
    }

    /// Takes in which pins are not where they belong.
    pub fn observe_placement(&mut self, now: UnixMillis, found: &Misplacement) {
        let work = &mut self.work;
        let is_poor = self.config.heals && found.poorly_spread.contains(&SpreadScope::Unrequested);
        // A pin in flight does not count, but may need a second move. It must not wait for the grace period again.
        if is_poor || work.has_rested(now) {
            work.spread_schedule.set_poor(now, is_poor);
        }
        work.spread_schedule.is_urgent = found.poorly_spread.contains(&SpreadScope::AgainstPolicy);
        if !work.misplacement.has_basis(&found.layout, &found.takers) {
            // Otherwise copies would go on moving by the tags and policies from before.
            work.surveyed = None;
            work.spreading = None;
            work.balance.take_if(|_| work.misplacement.layout != found.layout);
            work.spread_schedule.retry();
            work.sweep_soon(now);
        }
        if work.misplacement != *found {
            work.misplacement = found.clone();
        }
    }

    /// Returns whether the planner needs to know the peers' space. At rest it never does.
    pub fn wants_survey(&self, now: UnixMillis) -> bool {
        let work = &self.work;
        let is_old = work.surveyed.is_none_or(|at| now.since(at) >= SURVEY_LASTS);
        let is_busy = work.sweep.is_some() || !work.moves.is_empty();
        work.is_sweep_due(now)
            || work.spread_due(now, &self.config).is_some()
            || (is_busy && is_old)
            || (work.may_begin_balance(now) && is_old)
    }

    /// Takes in the peers' space, and the counts of the pinset.
    pub fn on_survey(&mut self, now: UnixMillis, mut spaces: PeerSpaces, sets: &[(HolderSet, u64)]) {
        let work = &mut self.work;
        for Move { size, targets, .. } in work.moves.values() {
            targets.iter().for_each(|target| spaces.reserve(target, *size));
        }
        work.spaces = spaces;
        work.surveyed = Some(now);
        if work.is_sweep_due(now) {
            let sweep = work.sweep.insert(Sweep::over(sets, &work.liveness, &work.spaces.layout));
            for (peer, (_, some_left)) in &mut work.misfits {
                if std::mem::take(some_left) {
                    sweep.add_misfits(*peer);
                }
            }
            work.end_sweep_if_done(now);
            work.surveyed = work.surveyed.filter(|_| work.sweep.is_some());
            return;
        }
        if let Some(scope) = work.spread_due(now, &self.config) {
            work.spreading =
                Some(Spreading::new(work.spaces.clone(), sets, scope, |peer| work.liveness.stays(peer)));
            work.end_spreading_if_done(now);
        }
        if work.may_begin_balance(now) && !work.spaces.is_measuring() {
            let stays = |peer: &PeerId| work.liveness.stays(peer);
            work.balance = Some(Balance::new(work.spaces.clone(), stays));
        }
    }

    /// Returns the peer whose pins are on the page, if that is one of a [`Mover`].
    pub fn giver(&self) -> Option<PeerId> {
        Some(self.work.mover().filter(|_| self.work.sweep.is_none())?.place()?.0)
    }

    /// Returns the peers' space, less what is in flight.
    pub fn spaces(&self) -> &PeerSpaces {
        &self.work.spaces
    }

    /// Returns whether a rebalance has ended. The worker then tells the cluster.
    pub fn is_balanced(&self) -> bool {
        self.work.moves.is_empty()
            && self.work.balance.as_ref().is_some_and(|balance| balance.place().is_none())
    }

    /// Lists the pins that are in flight.
    pub fn moving(&self) -> Vec<PinKey> {
        self.work.moves.keys().cloned().collect()
    }

    /// Takes in the copies of each pin of [`Planner::moving`] that is still in the pinset.
    pub fn on_moving(&mut self, now: UnixMillis, surveyed: &[PinCopies]) -> Vec<Repair> {
        let mut surveyed: BTreeMap<_, _> = surveyed.iter().map(|found| (found.pin.key(), found)).collect();
        let mut repairs = Vec::new();
        for key in self.moving() {
            let (step, found) = match surveyed.remove(&key) {
                Some(found) => (self.context().next_step(found), Some(found)),
                None => (Step::Rest, None),
            };
            let is_young = self.work.moves.get(&key).is_some_and(|moving| now.since(moving.began) < PATIENCE);
            if matches!(step, Step::Wait(_))
                || (matches!(step, Step::Rescue(_) | Step::Stuck(Obstacle::HolderFails)) && is_young)
            {
                continue;
            }
            if self.work.rescues.contains(&key) {
                let has_failed = matches!(step, Step::Rescue(_) | Step::Stuck(Obstacle::NoSource));
                let extra = &mut self.work.extra_rescues;
                *extra = if has_failed { *extra / 2 } else { (*extra + 1).min(self.config.max_copies / 2) };
                self.work.sweep_soon(now);
            }
            let Some(ended) = self.work.end_move(&key) else { continue };
            let done =
                ended.targets.iter().filter(|peer| found.is_some_and(|found| found.is_complete_on(peer)));
            let done = done.count() as u64;
            let progress = &mut self.work.progress;
            progress.copies_done += done;
            progress.bytes_done = progress.bytes_done.saturating_add(ended.size.saturating_mul(done));
            match step {
                Step::Narrow(allocations) => repairs.push(Repair { key, allocations }),
                Step::Rest => {}
                _ => self.work.sweep_soon(now),
            }
        }
        repairs
    }

    /// Notes that a repair was not made.
    pub fn on_refused(&mut self, now: UnixMillis, key: &PinKey) {
        self.work.end_move(key);
        self.work.sweep_soon(now);
    }

    /// Returns the pins to read next; `None` if there are none, or the budget is spent.
    pub fn next_page(&self) -> Option<PageRequest> {
        let Work { sweep, moves, progress, .. } = &self.work;
        let slots = self.config.max_copies.saturating_sub(progress.copies);
        let (source, after) = match (sweep, self.work.mover()) {
            _ if slots == 0 || progress.bytes >= self.config.max_bytes => return None,
            (Some(sweep), _) => sweep.place()?,
            // The next giver may have pins that are still in flight from the last one.
            (None, Some(mover)) => match mover.place()? {
                (_, None) if !moves.is_empty() => return None,
                (giver, after) => (Source::Allocated(giver), after),
            },
            (None, None) => return None,
        };
        Some(PageRequest { source, after, limit: usize::try_from(slots).unwrap_or(PAGE).clamp(32, PAGE) })
    }

    /// Returns whether the planner needs to know the copies of `pin`, which is on the page.
    pub fn concerns(&self, pin: &Pin) -> bool {
        let Work { sweep, moves, liveness, .. } = &self.work;
        // A sweep goes on counting a pin as stuck while it is being rescued.
        (!moves.contains_key(&pin.key()) || (sweep.is_some() && self.work.rescues.contains(&pin.key())))
            && match sweep {
                Some(sweep) => sweep.concerns(pin, liveness, &self.work.spaces.layout),
                None => self.work.mover().is_some_and(|mover| mover.concerns(pin)),
            }
    }

    /// Takes in the copies of each pin of the page that [concerns](Planner::concerns) the planner. `last` is the last key of
    /// the page; `None` if the list ends with it. Also returns whether the whole page was dealt with.
    pub fn on_page(
        &mut self,
        now: UnixMillis,
        surveyed: &[PinCopies],
        last: Option<PinKey>,
    ) -> (Vec<Repair>, bool) {
        let mut repairs = Vec::new();
        let mut reached = None;
        let mut done = BTreeSet::new();
        let handled = (0..surveyed.len()).zip(largest_relatives(surveyed)).take_while(|(place, relative)| {
            // The smaller ones then follow it. Alone, two of its parts would not know of each other.
            let is_handled = [*relative, *place].into_iter().filter(|next| done.insert(*next)).all(|next| {
                let found = &*self.work.with_incoming_blocks(&surveyed[next]);
                match self.work.sweep {
                    Some(_) => self.sweep_pin(now, found, &mut repairs),
                    None => self.move_pin(now, found, &mut repairs),
                }
            });
            reached = is_handled.then(|| surveyed[*place].pin.key()).or(reached.take());
            is_handled
        });
        let is_whole = handled.count() == surveyed.len();
        let work = &mut self.work;
        if is_whole || reached.is_some() {
            let key = if is_whole { last } else { reached };
            if let Some(sweep) = &mut work.sweep {
                sweep.advance(key);
            } else if let Some(mover) = work.mover_mut() {
                mover.advance(key);
            }
        }
        work.end_sweep_if_done(now);
        work.end_spreading_if_done(now);
        (repairs, is_whole)
    }

    fn context(&self) -> Context<'_> {
        Context {
            liveness: &self.work.liveness,
            spaces: &self.work.spaces,
            heals: self.config.heals,
            is_moving: !self.work.moves.is_empty(),
        }
    }

    fn can_afford(&self, copies: usize, size: u64) -> bool {
        let progress = &self.work.progress;
        let copies = copies as u64;
        self.work.moves.is_empty()
            || (progress.copies + copies <= self.config.max_copies
                && progress.bytes.saturating_add(size.saturating_mul(copies)) <= self.config.max_bytes)
    }

    /// Returns false if the pin has to wait for the budget.
    fn sweep_pin(&mut self, now: UnixMillis, found: &PinCopies, repairs: &mut Vec<Repair>) -> bool {
        let key = found.pin.key();
        let step = if self.work.rescues.contains(&key) {
            Step::Stuck(Obstacle::NoSource)
        } else {
            self.context().next_step(found)
        };
        if matches!(&step, Step::Widen(targets) | Step::Wait(targets) if !self.can_afford(targets.len(), found.size))
        {
            return false;
        }
        // Rescues never wait for the budget, and leave some of it: pins that have a source come after them.
        let may_rescue = (self.work.rescues.len() as u64) < FIRST_RESCUES + self.work.extra_rescues
            && self.can_afford(2, found.size);
        let work = &mut self.work;
        let Some(sweep) = &mut work.sweep else { return false };
        sweep.has_acted |= matches!(step, Step::Widen(_) | Step::Narrow(_));
        if let Some((Source::Misfits(peer), _)) = sweep.place() {
            work.misfits.entry(peer).or_default().1 = true;
        }
        match step {
            Step::Rest => {}
            Step::Stuck(obstacle) => sweep.note(obstacle, &found.pin),
            Step::Narrow(allocations) => {
                work.last_busy = Some(now);
                repairs.push(Repair { key, allocations });
            }
            Step::Rescue(peer) => {
                sweep.note(Obstacle::NoSource, &found.pin);
                if may_rescue {
                    if !found.pin.allocations.contains(&peer) {
                        sweep.has_acted = true;
                        repairs.push(Repair {
                            key: key.clone(),
                            allocations: [&found.pin.allocations[..], &[peer]].concat(),
                        });
                    }
                    work.rescues.insert(key);
                    work.begin_move(now, found, vec![peer]);
                }
            }
            Step::Wait(targets) => work.begin_move(now, found, targets),
            Step::Widen(targets) => {
                repairs.push(Repair { key, allocations: [&found.pin.allocations[..], &targets].concat() });
                work.begin_move(now, found, targets);
            }
        }
        true
    }

    /// Returns false if the pin has to wait for the budget.
    fn move_pin(&mut self, now: UnixMillis, found: &PinCopies, repairs: &mut Vec<Repair>) -> bool {
        if !self.can_afford(1, found.size) {
            return false;
        }
        if let Some(Swap { giver, taker }) = self.work.mover_mut().and_then(|mover| mover.offer(found)) {
            // The giver comes last, so it is the one that goes.
            let others = found.pin.allocations.iter().copied().filter(|peer| *peer != giver);
            repairs
                .push(Repair { key: found.pin.key(), allocations: others.chain([taker, giver]).collect() });
            self.work.begin_move(now, found, vec![taker]);
        }
        true
    }
}
