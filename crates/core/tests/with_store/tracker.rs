//! Tests the tracker's state machine against the real pinset writer, without an IPFS daemon.

mod releases;

use cluster_core::{
    Backoff, Cid, PeerId, Pin, PinDepth, PinKey, ReplicationFactors, UnixMillis,
    pinset::{
        Input, NoBackend, Outcome, TrackedState, TrackerInput, TrackerOutcome, Writer, WriterConfig,
        counters::Counter, mutation::LaneRule, read,
    },
    ports::{
        consensus::{AppliedOn, Operation, OperationKind},
        datastore::Datastore,
        ipfs_connector::{IpfsPin, IpfsPinStatus},
    },
    tracker::{Action, Job, JobResult, Questions, Tracker, TrackerCommand, TrackerConfig, TrackerEvent},
};
use cluster_datastore::MemoryStore;
use std::{collections::VecDeque, sync::Arc, time::Duration};

struct World {
    local: PeerId,
    store: Arc<MemoryStore>,
    writer: Writer<NoBackend>,
    tracker: Tracker,
    now: UnixMillis,
    started: VecDeque<Job>,
    cancelled: Vec<PinKey>,
    listings: usize,
    /// Whether the writer must drop a transition of the next batch.
    expects_ignored: bool,
    asked: VecDeque<Questions>,
}

fn config() -> TrackerConfig {
    TrackerConfig {
        concurrent_pins: 3,
        concurrent_unpins: 1,
        backoff: Backoff { first: Duration::from_secs(4), max: Duration::from_secs(60) },
        ..TrackerConfig::default()
    }
}

impl World {
    fn new() -> Self {
        let store = Arc::new(MemoryStore::new());
        let local = PeerId::random();
        let writer = WriterConfig {
            local,
            replication: ReplicationFactors::EVERYWHERE,
            lanes: LaneRule { max_age: Duration::from_secs(86_400), max_retries: 5 },
            applied_on: AppliedOn::Local,
        };
        Self {
            writer: Writer::open(store.clone(), NoBackend, writer).unwrap(),
            local,
            store,
            tracker: Tracker::new(config()),
            now: UnixMillis(1_700_000_000_000),
            started: VecDeque::new(),
            cancelled: Vec::new(),
            listings: 0,
            expects_ignored: false,
            asked: VecDeque::new(),
        }
    }

    fn submit(&mut self, kinds: impl IntoIterator<Item = OperationKind>) {
        for kind in kinds {
            self.writer.stage(Input::Submit(Box::new(Operation::new(kind))), self.now);
        }
        self.commit();
    }

    fn commit(&mut self) {
        let committed = self.writer.commit(self.now).unwrap();
        for (_, outcome) in &committed.outcomes {
            assert!(!matches!(outcome, Outcome::Submit(Err(_))), "{outcome:?}");
        }
        let ignored =
            committed.outcomes.iter().any(|(_, o)| matches!(o, Outcome::Tracker(TrackerOutcome::Ignored)));
        assert_eq!(ignored, std::mem::take(&mut self.expects_ignored));
        for signal in committed.signals {
            self.handle(TrackerEvent::Signal(signal));
        }
    }

    fn handle(&mut self, event: TrackerEvent) {
        let view = self.store.snapshot().unwrap();
        let mut commands = Vec::new();
        self.tracker.handle(event, self.now, &*view, &mut commands).unwrap();
        for command in commands {
            match command {
                TrackerCommand::Start(job) => self.started.push_back(job),
                TrackerCommand::Cancel { key, .. } => self.cancelled.push(key),
                TrackerCommand::Transition(input) => {
                    self.writer.stage(Input::Tracker(input), self.now);
                }
                TrackerCommand::List => self.listings += 1,
                TrackerCommand::Ask(questions) => self.asked.push_back(questions),
            }
        }
    }

    fn finish(&mut self, job: &Job, result: JobResult) {
        self.report(job, result);
        self.commit();
    }

    /// Reports a job's result to the tracker, without committing the resulting row update.
    fn report(&mut self, job: &Job, result: JobResult) {
        let event =
            TrackerEvent::Finished { key: job.key.clone(), revision: job.revision, result, random: 250 };
        self.handle(event);
    }

    fn pass(&mut self, time: Duration) {
        self.now = self.now.plus(time);
        self.handle(TrackerEvent::Tick { pinned: 1000, waiting: self.waiting() });
    }

    fn waiting(&self) -> u64 {
        let count = |state| self.writer.counters().get(Counter::State(state));
        count(TrackedState::PinQueued) + count(TrackedState::PinQueuedPriority)
    }

    /// Tells the tracker that the daemon's pin listing contains these CIDs as recursive pins.
    fn list(&mut self, numbers: impl IntoIterator<Item = u32>) {
        let pin = |n| IpfsPin { cid: cid(n), status: IpfsPinStatus::Recursive };
        self.handle(TrackerEvent::Listed(numbers.into_iter().map(pin).collect()));
        self.commit();
    }

    fn state(&self, key: &PinKey) -> Option<TrackedState> {
        read::tracker_row(&*self.store.snapshot().unwrap(), key).unwrap().map(|row| row.state)
    }
}

fn cid(n: u32) -> Cid {
    let mut digest = [0; 32];
    digest[..4].copy_from_slice(&n.to_be_bytes());
    Cid::new_v1(0x55, multihash::Multihash::wrap(0x12, &digest).unwrap())
}

fn key(n: u32) -> PinKey {
    PinKey::from_cid(&cid(n))
}

fn add(n: u32) -> OperationKind {
    OperationKind::Pin(Box::new(Pin::new(cid(n))))
}

fn done() -> JobResult {
    JobResult::Done { size: 0 }
}

#[test]
fn every_pin_gets_one_request_and_no_more_run_at_once_than_allowed() {
    let mut w = World::new();
    // Overflow the in-memory queue, so that the tracker has to find the remaining pins in the store.
    w.submit((0..4_700).map(add));
    let mut requests = std::collections::BTreeMap::new();
    while let Some(job) = w.started.pop_front() {
        assert!(w.tracker.running() <= 3);
        assert_eq!(job.action, Action::Pin);
        *requests.entry(job.key.clone()).or_insert(0) += 1;
        w.finish(&job, done());
    }
    assert_eq!(requests.len(), 4_700);
    assert!(requests.values().all(|n| *n == 1));
    assert_eq!(w.state(&key(4_699)), Some(TrackedState::Pinned));
}

#[test]
#[ignore = "slow"]
fn pins_that_overflow_during_a_sweep_are_found_before_the_index_has_them() {
    let mut w = World::new();
    w.submit((0..5_000).map(add));
    let mut pinned = 0;
    while let Some(job) = w.started.pop_front() {
        w.finish(&job, done());
        pinned += 1;
        // The sweep has begun. Fill the queue again, then add pins whose keys lie ahead of the sweep.
        if pinned == 4_200 {
            w.submit((5_000..9_100).map(add));
            w.submit((9_100..9_110).map(add));
        }
    }
    assert_eq!((pinned, w.waiting()), (9_110, 0));
}

#[test]
#[ignore = "slow"]
fn a_slow_writer_neither_blocks_the_tracker_nor_makes_it_grow() {
    let mut w = World::new();
    w.submit((0..10_000).map(add));
    let mut done_before = 0;
    for slow_at in [0, 9_600] {
        while done_before < slow_at {
            let job = w.started.pop_front().unwrap();
            w.finish(&job, done());
            done_before += 1;
        }
        // Until the writer commits, these pins are still stored as queued, so the tracker's index scan finds them
        // again.
        let mut unsettled = 0;
        while let Some(job) = w.started.pop_front() {
            w.report(&job, done());
            unsettled += 1;
        }
        assert!((256..=1024).contains(&unsettled), "{unsettled}");
        w.commit();
        done_before += unsettled;
    }
    assert_eq!(done_before, 10_000);
    assert_eq!(w.state(&key(9_999)), Some(TrackedState::Pinned));
}

#[test]
fn queued_pins_continue_after_a_restart() {
    let mut w = World::new();
    w.submit((0..5).map(add));
    w.started.clear();
    w.tracker = Tracker::new(config());
    w.pass(Duration::from_secs(1));
    assert_eq!(w.started.len(), 3);
}

#[test]
fn a_failed_pin_is_retried_after_growing_pauses_and_blocks_no_other() {
    let mut w = World::new();
    w.submit([add(1)]);
    for (attempt, wait) in [(1, 4), (2, 8), (3, 16)] {
        let job = w.started.pop_front().unwrap();
        assert_eq!(job.attempts + 1, attempt);
        w.finish(&job, JobResult::Failed("unreachable".into()));
        let row = read::tracker_row(&*w.store.snapshot().unwrap(), &key(1)).unwrap().unwrap();
        assert_eq!(
            (row.state, row.attempts, row.error.as_str()),
            (TrackedState::PinError, attempt, "unreachable")
        );
        w.pass(Duration::from_secs(wait - 1));
        assert!(w.started.is_empty(), "too early");
        if attempt == 1 {
            w.submit([add(2)]);
            let other = w.started.pop_front().unwrap();
            w.finish(&other, done());
            assert_eq!(w.state(&key(2)), Some(TrackedState::Pinned));
        }
        w.pass(Duration::from_secs(1));
    }
    let job = w.started.pop_front().unwrap();
    w.finish(&job, done());
    let row = read::tracker_row(&*w.store.snapshot().unwrap(), &key(1)).unwrap().unwrap();
    assert_eq!((row.state, row.attempts, row.error.as_str()), (TrackedState::Pinned, 4, ""));
}

#[test]
fn an_unpin_cancels_the_running_pin_and_starts_only_when_that_has_ended() {
    let mut w = World::new();
    w.submit([add(1)]);
    let pin = w.started.pop_front().unwrap();
    w.submit([OperationKind::Unpin(key(1))]);
    assert_eq!(w.cancelled, [key(1)]);
    assert!(w.started.is_empty(), "the pin request is still running");
    w.finish(&pin, JobResult::Cancelled);
    let unpin = w.started.pop_front().unwrap();
    assert_eq!(unpin.action, Action::Unpin);
    w.finish(&unpin, done());
    assert_eq!(w.state(&key(1)), None);
}

#[test]
fn a_pin_requested_again_waits_until_its_unpin_has_ended() {
    let mut w = World::new();
    w.submit([add(1)]);
    let pin = w.started.pop_front().unwrap();
    w.finish(&pin, done());
    w.submit([OperationKind::Unpin(key(1))]);
    let unpin = w.started.pop_front().unwrap();
    w.submit([add(1)]);
    assert!(w.cancelled.is_empty(), "a cancelled unpin might still be carried out");
    assert!(w.started.is_empty(), "the running unpin would remove a pin made now");
    w.finish(&unpin, done());
    assert_eq!(w.started.pop_front().unwrap().action, Action::Pin);
}

#[test]
fn one_listing_settles_all_waiting_pins_that_the_daemon_has() {
    let mut w = World::new();
    w.submit((0..1000).map(add));
    w.pass(Duration::from_secs(1));
    assert_eq!(w.listings, 0, "few are looked up one by one");
    w.submit((1000..3000).map(add));
    w.pass(Duration::from_secs(1));
    assert_eq!(w.listings, 1);
    // Leave out of the listing the first three pins, whose requests are already running.
    w.list(3..2999);
    assert_eq!(w.waiting(), 4);
    assert_eq!(w.state(&key(2998)), Some(TrackedState::Pinned));
    w.handle(TrackerEvent::ListingEnded { is_whole: true });
    let mut requests = 0;
    while let Some(job) = w.started.pop_front() {
        requests += 1;
        w.finish(&job, done());
    }
    assert_eq!((requests, w.waiting()), (4, 0));
    w.pass(Duration::from_secs(1));
    assert_eq!(w.listings, 1);
}

#[test]
fn a_listing_settles_no_pins_of_another_depth_and_no_newer_ones() {
    let mut w = World::new();
    let direct = OperationKind::Pin(Box::new(Pin { depth: PinDepth::DIRECT, ..Pin::new(cid(1500)) }));
    w.submit((0..1500).map(add).chain([direct]));
    w.pass(Duration::from_secs(1));
    assert_eq!(w.listings, 1);
    w.submit([add(1501)]);
    w.list(1499..=1501);
    let still_wanted = [1499, 1500, 1501].map(|n| w.state(&key(n)).unwrap().wants_pin());
    assert_eq!(still_wanted, [false, true, true]);
}

#[test]
fn a_listing_settles_no_pin_that_was_unpinned_while_it_ran() {
    let mut w = World::new();
    w.submit([add(0)]);
    let pin = w.started.pop_front().unwrap();
    w.finish(&pin, done());
    w.submit([OperationKind::Unpin(key(0))]);
    let unpin = w.started.pop_front().unwrap();
    w.submit((1..1500).map(add));
    // The pin is added again, but the signal for that is still on its way to the tracker.
    w.writer.stage(Input::Submit(Box::new(Operation::new(add(0)))), w.now);
    let late = w.writer.commit(w.now).unwrap().signals;
    w.pass(Duration::from_secs(1));
    assert_eq!(w.listings, 1);
    w.expects_ignored = true;
    w.finish(&unpin, done());
    late.into_iter().for_each(|signal| w.handle(TrackerEvent::Signal(signal)));
    w.list([0, 1499]);
    assert_eq!([0, 1499].map(|n| w.state(&key(n)).unwrap().wants_pin()), [true, false]);
}

#[test]
fn a_pin_that_succeeds_while_it_is_cancelled_is_still_unpinned() {
    let mut w = World::new();
    w.submit([add(1)]);
    let pin = w.started.pop_front().unwrap();
    w.submit([OperationKind::Unpin(key(1))]);
    w.finish(&pin, done());
    let unpin = w.started.pop_front().unwrap();
    assert_eq!(unpin.action, Action::Unpin);
    assert_eq!(w.state(&key(1)), Some(TrackedState::UnpinQueued));
}

#[test]
fn a_resync_recovers_from_lost_signals() {
    let mut w = World::new();
    w.submit((0..6).map(add));
    let first: Vec<Job> = w.started.drain(..).collect();
    // Remove the pins without notifying the tracker, as if the writer's signals were lost.
    for n in 0..6 {
        w.writer.stage(Input::Submit(Box::new(Operation::new(OperationKind::Unpin(key(n))))), w.now);
    }
    w.writer.commit(w.now).unwrap();
    w.handle(TrackerEvent::Resync);
    assert_eq!(w.cancelled.len(), 3);
    for job in &first {
        w.finish(job, JobResult::Cancelled);
    }
    let mut unpins = 0;
    while let Some(job) = w.started.pop_front() {
        assert_eq!(job.action, Action::Unpin);
        unpins += 1;
        w.finish(&job, done());
    }
    assert_eq!(unpins, 6);
}

#[test]
fn pinned_rows_are_checked_within_a_pass_and_missing_ones_pinned_again() {
    let mut w = World::new();
    w.submit((0..100).map(add));
    while let Some(job) = w.started.pop_front() {
        w.finish(&job, done());
    }
    w.pass(Duration::from_secs(600));
    let mut checked = std::collections::BTreeSet::new();
    let mut repinned = false;
    for _ in 0..3000 {
        while let Some(job) = w.started.pop_front() {
            match job.action {
                Action::Check => {
                    checked.insert(job.key.clone());
                    let missing = job.key == key(42) && !repinned;
                    w.finish(&job, if missing { JobResult::Missing } else { done() });
                }
                Action::Pin => {
                    assert_eq!(job.key, key(42));
                    assert_eq!(w.state(&key(42)), Some(TrackedState::UnexpectedlyUnpinned));
                    repinned = true;
                    w.finish(&job, done());
                }
                Action::Unpin => panic!("nobody requested that"),
            }
        }
        w.pass(Duration::from_millis(250));
    }
    assert_eq!(checked.len(), 100);
    assert!(repinned);
    assert_eq!(w.state(&key(42)), Some(TrackedState::Pinned));
}

#[test]
fn a_result_for_an_untracked_pin_is_ignored() {
    let mut w = World::new();
    let stray = TrackerInput::Pinned { key: key(7), revision: 1, size: 0 };
    w.writer.stage(Input::Tracker(stray), w.now);
    let outcomes = w.writer.commit(w.now).unwrap().outcomes;
    assert!(matches!(outcomes[0].1, Outcome::Tracker(TrackerOutcome::Ignored)));
}

#[test]
fn more_pins_run_while_they_are_small() {
    let mut world = World::new();
    world.tracker = Tracker::new(TrackerConfig { more_small_pins: 2, ..config() });
    world.submit((0..20).map(add));
    let running = [1000, 1000, 1000, 1 << 30, 1 << 30, 1 << 30].map(|size| {
        let job = world.started.pop_front().unwrap();
        world.finish(&job, JobResult::Done { size });
        world.started.len()
    });
    assert_eq!(running, [4, 5, 5, 4, 3, 3]);
}

#[test]
fn retries_of_content_that_nobody_has_leave_slots_for_new_pins() {
    let mut w = World::new();
    w.submit((0..20).map(add));
    while let Some(job) = w.started.pop_front() {
        w.finish(&job, JobResult::Failed("no peer of the cluster has the block".to_owned()));
    }
    w.pass(Duration::from_secs(60));
    assert_eq!(w.started.len(), 2);
    w.submit([add(20)]);
    assert_eq!(w.started.back().unwrap().key, key(20));
    while let Some(job) = w.started.pop_front() {
        w.finish(&job, done());
    }
    assert!((0..=20).all(|n| w.state(&key(n)) == Some(TrackedState::Pinned)));
}
