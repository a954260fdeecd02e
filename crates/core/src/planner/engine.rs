//! The planner's state machine. Its worker goes round: [`Planner::observe`], [`Planner::on_survey`] if one is due,
//! [`Planner::on_moving`], and [`Planner::on_page`] if a page is wanted. It submits the repairs that these return.

use super::{
    Balance, Candidacy, Obstacle, PageRequest, PinCopies, PlannerConfig, Progress, Role, Situation, Source,
    liveness::{FailureDetector, Liveness, LivenessOfPeers},
    step::{Rule, Step},
    sweep::Sweep,
};
use crate::{
    Backoff, PeerId, Pin, PinKey, UnixMillis, pinset::holder_sets::HolderSet, placement::PeerSpaces,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The most pins that are read at a time.
const PAGE: usize = 512;

/// The pauses between sweeps that change nothing, while pins are stuck.
const SWEEPS: Backoff = Backoff { first: Duration::from_secs(2), max: Duration::from_mins(10) };

/// How long a survey is used while there is work.
const SURVEY_LASTS: Duration = Duration::from_secs(5);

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

/// The copies of one pin that are in flight.
#[derive(Debug)]
struct Move {
    began: UnixMillis,
    size: u64,
    targets: Vec<PeerId>,
}

/// Decides which copies move, and when.
#[derive(Debug)]
pub struct Planner {
    config: PlannerConfig,
    detector: FailureDetector,
    work: Work,
}

/// What only the peer that plans knows.
#[derive(Debug, Default)]
struct Work {
    liveness: LivenessOfPeers,
    /// The lists that have pins to look at.
    sources: BTreeSet<Source>,
    /// For each peer, its last count of misfits, and whether some of them may be left.
    misfits: BTreeMap<PeerId, (u64, bool)>,
    is_rebalancing: bool,
    spaces: PeerSpaces,
    surveyed: Option<UnixMillis>,
    sweep: Option<Sweep>,
    sweep_due: UnixMillis,
    idle_sweeps: u32,
    balance: Option<Balance>,
    moves: BTreeMap<PinKey, Move>,
    /// The moves that look for their content outside the cluster.
    rescues: BTreeSet<PinKey>,
    /// How many more than [`FIRST_RESCUES`] may run. Each success adds one, and each failure halves it.
    extra_rescues: u64,
    busy_since: Option<UnixMillis>,
    last_busy: Option<UnixMillis>,
    progress: Progress,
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

    /// Returns whether the planner needs to know the peers' space. At rest it never does.
    pub fn wants_survey(&self, now: UnixMillis) -> bool {
        let work = &self.work;
        let is_old = work.surveyed.is_none_or(|at| now.since(at) >= SURVEY_LASTS);
        let is_busy = work.sweep.is_some() || !work.moves.is_empty();
        work.is_sweep_due(now) || (is_busy && is_old) || (work.may_begin_balance(now) && is_old)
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
            let sweep = work.sweep.insert(Sweep::over(sets, &work.liveness));
            for (peer, (_, some_left)) in &mut work.misfits {
                if std::mem::take(some_left) {
                    sweep.add_misfits(*peer);
                }
            }
            work.end_sweep_if_done(now);
            work.surveyed = work.surveyed.filter(|_| work.sweep.is_some());
        } else if work.may_begin_balance(now) && !work.spaces.is_measuring() {
            let stays = |peer: &PeerId| work.liveness.of(peer) == Liveness::Staying;
            work.balance = Some(Balance::new(work.spaces.clone(), stays));
        }
    }

    /// Returns the peer whose pins are on the page, if that is one of a rebalance.
    pub fn giver(&self) -> Option<PeerId> {
        Some(self.work.balance.as_ref().filter(|_| self.work.sweep.is_none())?.place()?.0)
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
                Some(found) => (self.rule().next_step(found), Some(found)),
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
        let Work { sweep, balance, moves, progress, .. } = &self.work;
        let slots = self.config.max_copies.saturating_sub(progress.copies);
        let (source, after) = match (sweep, balance) {
            _ if slots == 0 || progress.bytes >= self.config.max_bytes => return None,
            (Some(sweep), _) => sweep.place()?,
            // The next giver may have pins that are still in flight from the last one.
            (None, Some(balance)) => match balance.place()? {
                (_, None) if !moves.is_empty() => return None,
                (giver, after) => (Source::Allocated(giver), after),
            },
            (None, None) => return None,
        };
        Some(PageRequest { source, after, limit: usize::try_from(slots).unwrap_or(PAGE).clamp(32, PAGE) })
    }

    /// Returns whether the planner needs to know the copies of `pin`, which is on the page.
    pub fn concerns(&self, pin: &Pin) -> bool {
        let Work { sweep, balance, moves, liveness, .. } = &self.work;
        // A sweep goes on counting a pin as stuck while it is being rescued.
        (!moves.contains_key(&pin.key()) || (sweep.is_some() && self.work.rescues.contains(&pin.key())))
            && match (sweep, balance) {
                (Some(sweep), _) => sweep.concerns(pin, liveness),
                (None, balance) => balance.as_ref().is_some_and(|balance| balance.concerns(pin)),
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
        let handled = surveyed.iter().take_while(|found| {
            let is_handled = match self.work.sweep {
                Some(_) => self.sweep_pin(now, found, &mut repairs),
                None => self.balance_pin(now, found, &mut repairs),
            };
            reached = is_handled.then(|| found.pin.key()).or(reached.take());
            is_handled
        });
        let is_whole = handled.count() == surveyed.len();
        let work = &mut self.work;
        if is_whole || reached.is_some() {
            let key = if is_whole { last } else { reached };
            match (&mut work.sweep, &mut work.balance) {
                (Some(sweep), _) => sweep.advance(key),
                (None, balance) => balance.iter_mut().for_each(|balance| balance.advance(key.clone())),
            }
        }
        work.end_sweep_if_done(now);
        (repairs, is_whole)
    }

    fn rule(&self) -> Rule<'_> {
        Rule {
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
            self.rule().next_step(found)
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
    fn balance_pin(&mut self, now: UnixMillis, found: &PinCopies, repairs: &mut Vec<Repair>) -> bool {
        if !self.can_afford(1, found.size) {
            return false;
        }
        if let Some(balance) = &mut self.work.balance
            && let Some((giver, _)) = balance.place()
            && let Some(taker) = balance.offer(found)
        {
            // The giver comes last, so it is the one that goes.
            let others = found.pin.allocations.iter().copied().filter(|peer| *peer != giver);
            repairs
                .push(Repair { key: found.pin.key(), allocations: others.chain([taker, giver]).collect() });
            self.work.begin_move(now, found, vec![taker]);
        }
        true
    }
}

impl Work {
    fn observe(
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
        // Pins in flight are irregular too.
        sources.extend((situation.irregular > 0 && self.moves.is_empty()).then_some(Source::Irregular));
        let is_own_doing = |source: &Source| *source == Source::Irregular && self.balance.is_some();
        if is_news
            || sources
                .difference(&self.sources)
                .any(|new| !is_own_doing(new) && !matches!(new, Source::Misfits(_)))
        {
            self.sweep_due = now;
            self.idle_sweeps = 0;
        }
        if !is_rebalancing || liveness != self.liveness {
            self.balance = None;
        }
        if is_rebalancing && !self.is_rebalancing {
            self.surveyed = None;
        }
        if self.sweep.is_none() && self.moves.is_empty() && self.balance.is_none() {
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

    fn is_sweep_due(&self, now: UnixMillis) -> bool {
        self.sweep.is_none() && !self.sources.is_empty() && now >= self.sweep_due
    }

    fn may_begin_balance(&self, now: UnixMillis) -> bool {
        // The fills count a copy that is about to go, and for a moment one that has gone. But some pins stay stuck.
        let has_settled = self.last_busy.is_none_or(|at| now.since(at) >= SURVEY_LASTS)
            && (!self.sources.contains(&Source::Irregular) || self.idle_sweeps > 5);
        self.is_rebalancing
            && has_settled
            && self.balance.is_none()
            && self.sweep.is_none()
            && self.moves.is_empty()
    }

    fn sweep_soon(&mut self, now: UnixMillis) {
        self.sweep_due = self.sweep_due.min(now.plus(SWEEPS.first));
        self.idle_sweeps = 0;
    }

    fn end_sweep_if_done(&mut self, now: UnixMillis) {
        if let Some(sweep) = self.sweep.take_if(|sweep| sweep.place().is_none()) {
            self.idle_sweeps = if sweep.has_acted { 1 } else { self.idle_sweeps + 1 };
            self.sweep_due = now.plus(SWEEPS.after(self.idle_sweeps));
            self.progress.stuck = sweep.stuck;
        }
    }

    fn begin_move(&mut self, now: UnixMillis, found: &PinCopies, targets: Vec<PeerId>) {
        targets.iter().for_each(|target| self.spaces.reserve(target, found.size_on(target)));
        let size = targets.iter().map(|target| found.size_on(target)).max().unwrap_or(found.size);
        self.progress.copies += targets.len() as u64;
        self.progress.bytes = self.progress.bytes.saturating_add(size.saturating_mul(targets.len() as u64));
        self.busy_since.get_or_insert(now);
        self.moves.insert(found.pin.key(), Move { began: now, size, targets });
    }

    fn end_move(&mut self, key: &PinKey) -> Option<Move> {
        self.rescues.remove(key);
        let ended = self.moves.remove(key)?;
        self.progress.copies -= ended.targets.len() as u64;
        self.progress.bytes =
            self.progress.bytes.saturating_sub(ended.size.saturating_mul(ended.targets.len() as u64));
        Some(ended)
    }
}
