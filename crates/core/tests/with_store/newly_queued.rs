//! Tests that a queued pin is found whether or not its row in the index `by-status` is written yet.

use cluster_core::{
    Cid, PeerId, Pin, PinKey, ReplicationFactors, UnixMillis,
    pinset::{
        Backend, Input, NoBackend, TrackedState, TrackerInput, Writer, WriterConfig, check, events,
        mutation::LaneRule,
        newly_queued,
        read::{self, TrackedCursor},
    },
    ports::{
        consensus::{AppliedOn, Operation, OperationKind},
        datastore::{Datastore, Tree},
    },
};
use cluster_datastore::MemoryStore;
use std::{collections::BTreeSet, sync::Arc, time::Duration};

struct World {
    store: Arc<MemoryStore>,
    writer: Writer<NoBackend>,
    local: PeerId,
    now: UnixMillis,
}

fn key(n: u32) -> PinKey {
    PinKey::from_cid(&Cid::new_v1(0x55, multihash::Multihash::wrap(0, &n.to_be_bytes()).unwrap()))
}

impl World {
    fn new() -> Self {
        let store = Arc::new(MemoryStore::new());
        let local = PeerId::random();
        let lanes = LaneRule { max_age: Duration::from_secs(60), max_retries: 5 };
        let replication = ReplicationFactors::EVERYWHERE;
        let config = WriterConfig { local, replication, lanes, applied_on: AppliedOn::Local };
        let writer = Writer::open(store.clone(), NoBackend, config).unwrap();
        Self { store, writer, local, now: UnixMillis(1_700_000_000_000) }
    }

    fn commit(&mut self, inputs: Vec<Input<<NoBackend as Backend>::Input>>) {
        for input in inputs {
            self.writer.stage(input, self.now);
        }
        self.writer.commit(self.now).unwrap();
    }

    fn submit(&mut self, kinds: impl Iterator<Item = OperationKind>) {
        self.commit(kinds.map(|kind| Input::Submit(Box::new(Operation::new(kind)))).collect());
    }

    fn add(&mut self, numbers: impl IntoIterator<Item = u32>) {
        self.submit(numbers.into_iter().map(|n| OperationKind::Pin(Box::new(Pin::new(key(n).cid())))));
    }

    fn pinned(&mut self, numbers: impl IntoIterator<Item = u32>) {
        let view = self.store.snapshot().unwrap();
        let result = |key| {
            let revision = read::tracker_row(&*view, &key).unwrap().unwrap().revision;
            Input::Tracker(TrackerInput::Pinned { key, revision, size: 0 })
        };
        self.commit(numbers.into_iter().map(key).map(result).collect());
    }

    /// Asserts that exactly these pins are listed as queued, and that the index has rows for so many of them.
    #[track_caller]
    fn assert_queued(&self, numbers: &[u32], indexed: usize) {
        let mut cursor = TrackedCursor::of(&[TrackedState::PinQueuedPriority], BTreeSet::new());
        let pages = std::iter::repeat_with(|| cursor.next_page(&*self.store, 2).unwrap());
        let listed = pages.take_while(|page| !page.is_empty()).flatten().map(|tracked| tracked.key);
        assert_eq!(Vec::from_iter(listed), Vec::from_iter(numbers.iter().copied().map(key)));
        let rows =
            self.store.snapshot().unwrap().prefix(Tree::ByStatus, &[newly_queued::STATE.number()], 100);
        assert_eq!(rows.unwrap().len(), indexed);
        assert_eq!(check::check(&*self.store, &self.local).unwrap().mismatches, Vec::<String>::new());
    }
}

#[test]
fn a_pin_gets_its_row_only_if_it_waits_through_many_changes() {
    let mut w = World::new();
    // With few queued pins among many, a listing uses the index.
    w.add(100..200);
    w.pinned(100..200);
    w.add(1..=4);
    w.pinned([2]);
    w.submit([OperationKind::Unpin(key(3))].into_iter());
    w.assert_queued(&[1, 4], 0);
    w.writer.reload().unwrap();
    w.add([2]);
    w.assert_queued(&[1, 2, 4], 0);

    w.add(1000..2500);
    w.pinned(1000..2500);
    w.assert_queued(&[1, 2, 4], 3);
    w.add([3]);
    w.writer.reload().unwrap();
    w.assert_queued(&[1, 2, 3, 4], 3);
    w.pinned([1, 3]);
    w.add([1]);
    w.assert_queued(&[1, 2, 4], 2);
}

#[test]
fn old_changes_stay_while_they_stand_in_for_a_row() {
    let mut w = World::new();
    w.add(100..200);
    w.pinned(100..200);
    w.add([1]);
    w.now = w.now.plus(events::MAX_AGE * 2);
    while events::trimmed(&*w.store.snapshot().unwrap()).unwrap() == 0 {
        w.add([100]);
        w.pinned([100]);
    }
    w.writer.reload().unwrap();
    w.assert_queued(&[1], 0);
}

#[test]
fn old_changes_go_as_fast_as_new_ones_come() {
    let mut w = World::new();
    for number in 0..3000 {
        w.now = w.now.plus(events::MAX_AGE / 100);
        w.add([number]);
        w.pinned([number]);
    }
    let kept = w.store.snapshot().unwrap().prefix(Tree::Events, &[], 2000).unwrap().len();
    assert!((100..1200).contains(&kept), "{kept}");
}
