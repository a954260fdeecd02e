//! The state machine of the tracker. The parent module explains how it works.

use super::{
    Action, Job, JobResult, TrackerCommand, TrackerConfig, TrackerEvent,
    catching_up::CatchingUp,
    lanes::Lane,
    listing::Listing,
    releases::{self, Releases},
    retries::Retries,
    shares::Shares,
};
use crate::ports::content::SMALL_PIN;
use crate::ports::ipfs_connector::says_not_fetched;
use crate::{
    PeerId, PinKey, UnixMillis,
    pinset::{TrackedState, TrackerInput, TrackerRow, TrackerSignal, read},
    ports::{
        datastore::{Snapshot, StoreError, Tree},
        ipfs_connector::IpfsPin,
    },
    rate_limit::TokenBucket,
    tables::stored,
};
use std::{
    collections::{HashMap, HashSet},
    ops::Bound,
};

/// One in this many pins is taken from the normal queue first, so that a busy priority queue cannot starve it.
const NORMAL_SHARE: u32 = 8;

/// No new request starts while this many pins have a running job or an uncommitted result. This backpressure keeps
/// results from piling up in memory when the disk is slow.
const MAX_SETTLING: usize = 1024;

/// Reading the daemon's pin listing pauses while this many pins have a running job or an uncommitted result. Higher
/// than [`MAX_SETTLING`], because a listing yields results in bulk and the writer should be kept busy.
const MAX_LISTED: usize = 4 * MAX_SETTLING;

/// How many pins one event moves from the lanes to the queues of their owners, as after a restart.
const MOVED_AT_ONCE: usize = 1024;

#[derive(Debug, Clone, Copy)]
struct Running {
    revision: u64,
    action: Action,
    /// Whether the row's revision changed after the job started, in which case the job's result is discarded.
    outdated: bool,
    /// Whether the last attempt did not get the content. This one will then probably take its whole timeout.
    is_unpromising: bool,
}

/// Schedules requests to the IPFS daemon. A sans-I/O state machine that consumes events and returns commands.
#[derive(Debug)]
pub struct Tracker {
    config: TrackerConfig,
    running: HashMap<PinKey, Running>,
    /// Pins whose job result was sent to the writer. A pin stays here until the writer's [`TrackerSignal`] arrives.
    settling: HashSet<PinKey>,
    listing: Listing,
    priority: Lane,
    normal: Lane,
    unpins: [Lane; 2],
    shares: Shares,
    /// Whether the owners of claims get the next free request, or else the lanes.
    is_turn_of_shares: bool,
    retries: Retries,
    releases: Releases,
    catching_up: CatchingUp,
    /// Counts dequeues, so that the normal queue can be served first once in every [`NORMAL_SHARE`].
    picks: u32,
    /// Cursor of the periodic check of pinned CIDs: the last `by-status` key read, or `None` at the start of a pass.
    checks: Option<Vec<u8>>,
    /// How many checks may start now.
    check_credit: TokenBucket<UnixMillis>,
    /// How many pin requests may run beyond `concurrent_pins`. Each small pin adds one, and any other halves them.
    extra_pins: usize,
}

impl Tracker {
    /// Creates an idle tracker. Pins left queued by a previous run are picked up from the store.
    pub fn new(config: TrackerConfig) -> Self {
        Self {
            running: HashMap::new(),
            settling: HashSet::new(),
            listing: Listing::new(config.look_up_each),
            priority: Lane::new(TrackedState::PinQueuedPriority),
            normal: Lane::new(TrackedState::PinQueued),
            unpins: [Lane::new(TrackedState::UnpinQueued), Lane::new(TrackedState::RemoteUnpinQueued)],
            shares: Shares::default(),
            is_turn_of_shares: false,
            retries: Retries::new(config.backoff),
            releases: Releases::new(),
            catching_up: CatchingUp::new(),
            picks: 0,
            checks: None,
            check_credit: TokenBucket::holding(0.0),
            extra_pins: 0,
            config,
        }
    }

    /// Handles an event and appends the resulting commands to `commands`. `view` must include all committed rows,
    /// including any that the event refers to.
    ///
    /// # Errors
    /// When the store fails. The appended commands are still valid, but some rows may have been missed, so send
    /// [`TrackerEvent::Resync`] once the store is readable again.
    pub fn handle(
        &mut self,
        event: TrackerEvent,
        now: UnixMillis,
        view: &dyn Snapshot,
        commands: &mut Vec<TrackerCommand>,
    ) -> Result<(), StoreError> {
        match event {
            TrackerEvent::Signal(signal) => self.on_signal(signal, view, commands)?,
            TrackerEvent::Finished { key, revision, result, random } => {
                self.on_finished(&key, revision, result, random, now, view, commands)?;
            }
            TrackerEvent::Resync => self.on_resync(view, commands)?,
            TrackerEvent::Listed(pins) => self.on_listed(&pins, view, commands)?,
            TrackerEvent::ListingEnded { is_whole } => self.listing.on_end(is_whole, now),
            TrackerEvent::Answered(answers) => {
                for release in self.releases.on_answers(answers.as_ref()) {
                    self.settling.insert(release.key().clone());
                    commands.push(TrackerCommand::Transition(release));
                }
            }
            TrackerEvent::Tick { pinned, waiting } => {
                if self.listing.begin(waiting, pinned, now) {
                    commands.push(TrackerCommand::List);
                }
                self.on_tick(pinned, now, view, commands)?;
            }
        }
        self.fill(now, view, commands)
    }

    /// Notes whether the pinset may lack changes that other peers have acknowledged.
    pub fn set_behind(&mut self, is_behind: bool) {
        self.catching_up.is_behind = is_behind;
    }

    /// Names the members that can confirm a pin that is on every peer.
    pub fn set_members(&mut self, members: Vec<PeerId>) {
        self.releases.members = members;
    }

    /// Returns the number of running jobs.
    pub fn running(&self) -> usize {
        self.running.len()
    }

    /// Returns the number of pins with a running job or an uncommitted result.
    fn unsettled(&self) -> usize {
        self.running.len() + self.settling.len()
    }

    /// Returns whether the tracker can accept another [`TrackerEvent::Listed`]. If not, wait for the writer to catch
    /// up.
    pub fn has_room(&self) -> bool {
        self.unsettled() < MAX_LISTED
    }

    fn on_resync(
        &mut self,
        view: &dyn Snapshot,
        commands: &mut Vec<TrackerCommand>,
    ) -> Result<(), StoreError> {
        self.settling.clear();
        self.listing.on_missed_signals();
        self.releases.on_change();
        self.catching_up.on_removal();
        let [first, second] = &mut self.unpins;
        for lane in [&mut self.priority, &mut self.normal, first, second] {
            lane.restart();
        }
        for (key, running) in &mut self.running {
            let revision = read::tracker_row(view, key)?.map(|row| row.revision);
            running.compare(key, revision, commands);
        }
        Ok(())
    }

    /// Marks each queued pin that appears in the daemon's `pins` as pinned, without making a pin request.
    fn on_listed(
        &mut self,
        pins: &[IpfsPin],
        view: &dyn Snapshot,
        commands: &mut Vec<TrackerCommand>,
    ) -> Result<(), StoreError> {
        for pin in pins {
            let key = PinKey::from_cid(&pin.cid);
            if self.is_busy(&key) {
                continue;
            }
            let Some(row) = read::tracker_row(view, &key)? else { continue };
            // A daemon that has lost the blocks of a pin may still list it.
            let is_lost = row.state == TrackedState::UnexpectedlyUnpinned;
            if !row.state.wants_pin() || is_lost || !self.listing.answers(&key, row.since) {
                continue;
            }
            let request = read::untagged_pin(view, &key)?;
            if request.is_some_and(|request| pin.status.satisfies(request.depth)) {
                self.settling.insert(key.clone());
                let revision = row.revision;
                let size = 0;
                commands.push(TrackerCommand::Transition(TrackerInput::Pinned { key, revision, size }));
            }
        }
        Ok(())
    }

    /// Returns whether the pin has a running job or an uncommitted result.
    fn is_busy(&self, key: &PinKey) -> bool {
        self.running.contains_key(key) || self.settling.contains(key)
    }

    fn on_signal(
        &mut self,
        signal: TrackerSignal,
        view: &dyn Snapshot,
        commands: &mut Vec<TrackerCommand>,
    ) -> Result<(), StoreError> {
        let TrackerSignal { key, row } = signal;
        self.settling.remove(&key);
        if let Some(running) = self.running.get_mut(&key) {
            running.compare(&key, row.as_ref().map(|row| row.revision), commands);
        }
        row.map_or(Ok(()), |row| self.enqueue(key, &row, view))
    }

    /// Adds a pin to the queue for its state, if that state has one.
    fn enqueue(&mut self, key: PinKey, row: &TrackerRow, view: &dyn Snapshot) -> Result<(), StoreError> {
        match row.state {
            TrackedState::PinQueuedPriority | TrackedState::PinQueued => {
                self.listing.on_queued();
                match row.state {
                    _ if self.shares.take(view, &key)? => {}
                    TrackedState::PinQueued => self.normal.push(key),
                    _ => self.priority.push(key),
                }
            }
            TrackedState::UnpinQueued => {
                self.catching_up.on_removal();
                self.unpins[0].push(key);
            }
            TrackedState::Surplus | TrackedState::Replaced => self.releases.on_change(),
            TrackedState::RemoteUnpinQueued => self.unpins[1].push(key),
            TrackedState::Pinned
            | TrackedState::PinError
            | TrackedState::UnpinError
            | TrackedState::Remote
            | TrackedState::RemoteUnpinError
            | TrackedState::Sharded
            | TrackedState::UnexpectedlyUnpinned => {}
        }
        Ok(())
    }

    #[expect(clippy::too_many_arguments, reason = "the parts of one event")]
    fn on_finished(
        &mut self,
        key: &PinKey,
        revision: u64,
        result: JobResult,
        random: u64,
        now: UnixMillis,
        view: &dyn Snapshot,
        commands: &mut Vec<TrackerCommand>,
    ) -> Result<(), StoreError> {
        let Some((key, Running { action, outdated, .. })) = self.running.remove_entry(key) else {
            return Ok(());
        };
        if action == Action::Unpin {
            // The CID may have been re-added to the pinset, even if the signal for that has not come yet. A listing in
            // progress may still report it as pinned on the daemon, so that entry must be ignored.
            self.listing.on_removed(&key);
        }
        if action == Action::Pin {
            let extra = |extra: usize, most: usize| match result {
                JobResult::Done { size: 1..=SMALL_PIN } => most.min(extra + 1),
                _ => extra / 2,
            };
            self.shares.on_finished(&key, |old| extra(old, self.config.more_small_pins_of_one_owner));
            self.extra_pins = extra(self.extra_pins, self.config.more_small_pins);
        }
        let transition = match (action, result) {
            _ if outdated => None,
            (_, JobResult::Cancelled) | (Action::Check, JobResult::Done { .. } | JobResult::Failed(_)) => {
                None
            }
            (Action::Pin, JobResult::Done { size }) => {
                Some(TrackerInput::Pinned { key: key.clone(), revision, size })
            }
            (Action::Unpin, JobResult::Done { .. }) => {
                Some(TrackerInput::Unpinned { key: key.clone(), revision })
            }
            (_, JobResult::Missing) => {
                Some(TrackerInput::Missing { key: key.clone(), revision, next_attempt: now })
            }
            (Action::Pin | Action::Unpin, JobResult::Failed(error)) => {
                let attempts = read::tracker_row(view, &key)?.map_or(0, |row| row.attempts) + 1;
                let next_attempt = self.retries.next_attempt(attempts, now, random);
                Some(TrackerInput::Failed { key: key.clone(), revision, error, next_attempt })
            }
        };
        match transition {
            Some(transition) => {
                self.settling.insert(key);
                commands.push(TrackerCommand::Transition(transition));
            }
            None => {
                // Keys are dropped from the queue if they come up while their job is running, so requeue the pin in
                // case it still needs work.
                if let Some(row) = read::tracker_row(view, &key)? {
                    self.enqueue(key, &row, view)?;
                }
            }
        }
        Ok(())
    }

    fn on_tick(
        &mut self,
        pinned: u64,
        now: UnixMillis,
        view: &dyn Snapshot,
        commands: &mut Vec<TrackerCommand>,
    ) -> Result<(), StoreError> {
        self.retries.look(now, view)?;
        self.catching_up.on_tick(now, view)?;
        // Spread the checks evenly over the pass.
        let pass = self.config.check_pass.as_secs_f64().max(1.0);
        let most = f64::from(self.config.checks_per_second);
        self.check_credit.refill(now, (pinned as f64 / pass).min(most), most);
        while self.count(Action::Check) < self.config.concurrent_checks && self.check_credit.take() {
            if !self.check_next(now, view, commands)? {
                break;
            }
        }
        Ok(())
    }

    /// Starts a job to verify that the daemon still has the next pinned CID, unless the CID was pinned within the last
    /// `check_pass`. Returns `false` once every pinned CID has been visited.
    fn check_next(
        &mut self,
        now: UnixMillis,
        view: &dyn Snapshot,
        commands: &mut Vec<TrackerCommand>,
    ) -> Result<bool, StoreError> {
        let start = [TrackedState::Pinned.number()];
        let from = self.checks.take().unwrap_or_else(|| start.to_vec());
        let end = [TrackedState::Pinned.number() + 1];
        let rows = view.page(Tree::ByStatus, Bound::Excluded(&from), Bound::Excluded(&end), 1)?;
        let Some((index, _)) = rows.into_iter().next() else { return Ok(false) };
        let key = index.get(1..).and_then(|key| PinKey::from_bytes(key).ok());
        self.checks = Some(index);
        if let Some(key) = key
            && let Some(row) = read::tracker_row(view, &key)?
            && now.since(row.since) >= self.config.check_pass
            && !self.is_busy(&key)
        {
            self.start(key, &row, Action::Check, commands);
        }
        Ok(true)
    }

    fn count(&self, action: Action) -> usize {
        self.running.values().filter(|r| r.action == action).count()
    }

    /// Returns whether one more job of this kind may start.
    fn may_start(&self, action: Action, limit: usize) -> bool {
        self.unsettled() < MAX_SETTLING && self.count(action) < limit
    }

    /// Starts jobs until the concurrency limits are reached or the queues are empty.
    fn fill(
        &mut self,
        now: UnixMillis,
        view: &dyn Snapshot,
        commands: &mut Vec<TrackerCommand>,
    ) -> Result<(), StoreError> {
        while self.may_start(Action::Unpin, self.config.concurrent_unpins) {
            let [removed, released] = &mut self.unpins;
            let mut next = released.pop(view)?;
            if next.is_none() && !removed.is_empty() && self.catching_up.allows_unpins(now, view)? {
                next = removed.pop(view)?;
            }
            let Some(key) = next else { break };
            self.consider(key, Action::Unpin, now, view, commands)?;
        }
        let mut moved = 0;
        while self.may_start(Action::Pin, self.config.concurrent_pins.saturating_add(self.extra_pins)) {
            let is_turn_of_shares = std::mem::replace(&mut self.is_turn_of_shares, true);
            if is_turn_of_shares && self.consider_share(now, view, commands)? {
                self.is_turn_of_shares = false;
                continue;
            }
            match if moved < MOVED_AT_ONCE { self.next_pin(now, view)? } else { None } {
                Some(key) if self.has_claims(view)? && self.shares.take(view, &key)? => moved += 1,
                Some(key) => self.consider(key, Action::Pin, now, view, commands)?,
                None if is_turn_of_shares => break,
                None => {}
            }
        }
        if self.settling.len() + releases::PAGE <= MAX_SETTLING && !self.catching_up.is_behind {
            commands.extend(self.releases.ask(now, view)?.map(TrackerCommand::Ask));
        }
        Ok(())
    }

    /// Looks before each pin of a lane starts, so that not even the first claims can take all requests.
    fn has_claims(&mut self, view: &dyn Snapshot) -> Result<bool, StoreError> {
        self.shares.is_on = self.shares.is_on || stored::has_had_claims(view)?;
        self.retries.goes_round = self.shares.is_on;
        Ok(self.shares.is_on)
    }

    /// Dequeues a pin that has claims, and starts its job if it needs one. Returns `false` if no owner may start one.
    fn consider_share(
        &mut self,
        now: UnixMillis,
        view: &dyn Snapshot,
        commands: &mut Vec<TrackerCommand>,
    ) -> Result<bool, StoreError> {
        let Some((owner, key)) = self.shares.pop(view, self.config.pins_of_one_owner)? else {
            return Ok(false);
        };
        let before = self.count(Action::Pin);
        self.consider(key.clone(), Action::Pin, now, view, commands)?;
        self.shares.on_popped(owner, (self.count(Action::Pin) > before).then_some(key));
        Ok(true)
    }

    /// Dequeues the next pin: due retries first, then the priority queue, then the normal queue. To avoid starvation,
    /// one call in every [`NORMAL_SHARE`] tries the normal queue before the priority queue.
    fn next_pin(&mut self, now: UnixMillis, view: &dyn Snapshot) -> Result<Option<PinKey>, StoreError> {
        self.picks = self.picks.wrapping_add(1);
        // Otherwise the pins of content that nobody has would take all slots.
        let unpromising = self.running.values().filter(|job| job.is_unpromising).count();
        let may_retry = unpromising < self.config.concurrent_pins.saturating_add(self.extra_pins).div_ceil(2);
        let retry = if may_retry { self.retries.pop() } else { None };
        if retry.is_some() {
            return Ok(retry);
        }
        let (first, second) = if self.picks.is_multiple_of(NORMAL_SHARE) {
            (&mut self.normal, &mut self.priority)
        } else {
            (&mut self.priority, &mut self.normal)
        };
        for lane in [first, second] {
            if let Some(key) = lane.pop(view)? {
                return Ok(Some(key));
            }
        }
        if may_retry { self.retries.pop_more(now, view) } else { Ok(None) }
    }

    /// Starts the job that a dequeued pin needs, if any. Rereads the pin's row, which may have changed since it was
    /// queued.
    fn consider(
        &mut self,
        key: PinKey,
        wanted: Action,
        now: UnixMillis,
        view: &dyn Snapshot,
        commands: &mut Vec<TrackerCommand>,
    ) -> Result<(), StoreError> {
        if self.is_busy(&key) {
            return Ok(());
        }
        let Some(row) = read::tracker_row(view, &key)? else { return Ok(()) };
        let is_due = row.state.is_queued() || row.next_attempt.is_some_and(|at| at <= now);
        let action = match (row.state.wants_pin(), row.state.wants_unpin()) {
            (true, _) => Action::Pin,
            (_, true) => Action::Unpin,
            _ => return Ok(()),
        };
        // Retries are dequeued when a pin slot is free, but a retry may turn out to be an unpin, which needs an unpin
        // slot. If none is free, skip the retry: it stays due and is picked up again later.
        if is_due && (action == wanted || self.count(action) < self.config.concurrent_unpins) {
            self.start(key, &row, action, commands);
        }
        Ok(())
    }

    fn start(&mut self, key: PinKey, row: &TrackerRow, action: Action, commands: &mut Vec<TrackerCommand>) {
        if row.state.is_waiting() {
            self.retries.on_started();
        }
        let is_unpromising = row.state == TrackedState::PinError && says_not_fetched(&row.error);
        self.running
            .insert(key.clone(), Running { revision: row.revision, action, outdated: false, is_unpromising });
        commands.push(TrackerCommand::Start(Job {
            key,
            revision: row.revision,
            action,
            attempts: row.attempts,
            priority: row.state == TrackedState::PinQueuedPriority,
        }));
    }
}

impl Running {
    /// Marks the job as outdated and cancels it if the row's revision has changed. Unpins are left to finish: the
    /// daemon might execute a cancelled unpin late, after the CID has been pinned again.
    fn compare(&mut self, key: &PinKey, revision: Option<u64>, commands: &mut Vec<TrackerCommand>) {
        if self.outdated || revision == Some(self.revision) {
            return;
        }
        self.outdated = true;
        if self.action != Action::Unpin {
            commands.push(TrackerCommand::Cancel { key: key.clone(), revision: self.revision });
        }
    }
}
