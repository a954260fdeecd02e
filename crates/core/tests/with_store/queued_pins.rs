//! Tests that queued pins are found, also in a store of an older format whose index `by-status` lacks some of them.

use cluster_core::{
    Cid, PeerId, Pin, PinKey, ReplicationFactors, UnixMillis,
    pinset::{
        Backend, Input, NoBackend, RowWriter, TrackedState, TrackerInput, TrackerRow, Writer, WriterConfig,
        check, format,
        mutation::LaneRule,
        read::{self, TrackedCursor},
    },
    ports::{
        consensus::{AppliedOn, Operation, OperationKind},
        datastore::{Batch, Datastore, Durability, Tree},
    },
};
use cluster_datastore::{FailMode, MemoryStore};
use std::{collections::BTreeSet, path::Path, sync::Arc, time::Duration};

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
        let (store, local) = (Arc::new(MemoryStore::new()), PeerId::random());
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

    /// Asserts that exactly these pins are listed as queued, and that the store is consistent.
    #[track_caller]
    fn assert_queued(&self, numbers: &[u32]) {
        let mut cursor = TrackedCursor::of(&[TrackedState::PinQueuedPriority], BTreeSet::new());
        let pages = std::iter::repeat_with(|| cursor.next_page(&*self.store, 2).unwrap());
        let listed = pages.take_while(|page| !page.is_empty()).flatten().map(|tracked| tracked.key);
        assert_eq!(Vec::from_iter(listed), Vec::from_iter(numbers.iter().copied().map(key)));
        assert_eq!(check::check(&*self.store, &self.local).unwrap().mismatches, Vec::<String>::new());
    }

    /// Gives the store an older format, whose index is complete up to the batch `indexed` and lacks these pins.
    fn make_old(&self, format: u32, indexed: u64, lacking: impl IntoIterator<Item = u32>) {
        let mut batch = Batch::new();
        format::stamp(&mut batch, format);
        let position = self.store.snapshot().unwrap().get(Tree::Meta, b"position").unwrap().unwrap();
        batch.put(
            Tree::Meta,
            "position",
            [&position, &RowWriter::new(0).int(indexed).finish()[1..]].concat(),
        );
        for n in lacking {
            batch.delete(Tree::ByStatus, TrackerRow::status_key(TrackedState::PinQueuedPriority, &key(n)));
        }
        self.store.commit(batch, Durability::Flushed).unwrap();
        assert!(!check::check(&*self.store, &self.local).unwrap().mismatches.is_empty());
    }

    fn upgrade(&mut self, from: u32) {
        assert_eq!(format::ensure(&*self.store, Path::new("store")).unwrap(), Some(from));
        self.writer.reload().unwrap();
    }
}

#[test]
fn an_upgrade_writes_the_rows_of_the_pins_that_are_still_queued() {
    for old in [5, 6] {
        let mut w = World::new();
        // With few queued pins among many, a listing uses the index.
        w.add(100..200);
        w.pinned(101..200);
        let indexed = w.writer.batch();
        w.add(1..=5);
        w.pinned([2, 5]);
        w.submit([OperationKind::Unpin(key(3))].into_iter());
        w.add([2]);
        w.assert_queued(&[1, 2, 4, 100]);
        w.make_old(old, indexed, [1, 2, 4]);

        w.store.fail_next_commit(FailMode::Refused);
        assert!(format::ensure(&*w.store, Path::new("store")).is_err());
        w.store.recover().unwrap();
        w.upgrade(old);
        w.assert_queued(&[1, 2, 4, 100]);
        w.pinned([1, 100]);
        w.assert_queued(&[2, 4]);
    }
}

#[test]
fn an_upgrade_finds_as_many_pins_as_the_index_could_lack() {
    let mut w = World::new();
    // The longest feed: each new pin is two changes, and each has a batch of its own.
    (0..2047).for_each(|n| w.add([n]));
    w.make_old(6, 0, 0..2047);
    w.upgrade(6);
    assert_eq!(check::check(&*w.store, &w.local).unwrap().mismatches, Vec::<String>::new());
}
