//! Tests that what is kept for a while is kept that long, and does not pile up.

use crate::pinset::open;
use cluster_core::{
    Cid, PeerId, Pin, PinKey, UnixMillis,
    pinset::{Input, NoBackend, Staged, Writer, removed},
    ports::{
        consensus::{Operation, OperationKind, RequestId},
        datastore::Tree,
    },
};
use std::{ops::Range, sync::Arc, time::Duration};

const DAY: Duration = Duration::from_hours(24);

struct World {
    writer: Writer<NoBackend>,
    now: UnixMillis,
}

fn key(n: u32) -> PinKey {
    PinKey::from_cid(&Cid::new_v1(0x55, multihash::Multihash::wrap(0, &n.to_le_bytes()).unwrap()))
}

impl World {
    fn new() -> Self {
        let store = Arc::new(cluster_datastore::MemoryStore::new());
        Self { writer: open(store, PeerId::random()), now: UnixMillis(1_700_000_000_000) }
    }

    fn commit(&mut self, operations: impl Iterator<Item = Operation>) {
        for operation in operations {
            self.writer.stage(Input::Submit(Box::new(operation)), self.now);
        }
        self.writer.commit(self.now).unwrap();
    }

    /// Each request has an idempotency key.
    fn pin(&mut self, numbers: Range<u32>) {
        self.commit(numbers.map(|n| Operation {
            request_id: RequestId::new(&n.to_string()),
            ..Operation::new(OperationKind::Pin(Box::new(Pin::new(key(n).cid()))))
        }));
    }

    fn pin_and_unpin(&mut self, numbers: Range<u32>) {
        self.pin(numbers.clone());
        self.commit(numbers.map(|n| Operation::new(OperationKind::Unpin(key(n)))));
    }

    fn rows(&self, tree: Tree, prefix: &[u8]) -> usize {
        Staged::new(self.writer.store().snapshot().unwrap()).prefix(tree, prefix).unwrap().len()
    }

    fn can_restore(&self, mut numbers: Range<u32>) -> bool {
        let view = self.writer.store().snapshot().unwrap();
        numbers.all(|n| removed::get(&*view, &key(n), self.now).unwrap().is_some())
    }
}

#[test]
fn removed_pins_level_off_after_a_week() {
    let mut w = World::new();
    for hour in 0..4 * 7 * 24 {
        w.now = w.now.plus(DAY / 24);
        w.pin_and_unpin(4 * hour..4 * hour + 4);
    }
    let a_day = 4 * 24;
    assert!(w.can_restore(21 * a_day..28 * a_day));
    let kept = w.rows(Tree::Meta, removed::PREFIX);
    assert!(kept <= 8 * a_day as usize, "{kept}");
}

#[test]
fn a_mass_unpin_is_pruned_without_further_unpins_also_after_the_clock_was_set_back() {
    let mut w = World::new();
    let right = w.now;
    w.now = right.plus(365 * DAY);
    w.pin(0..1);
    w.now = right;
    w.pin_and_unpin(1000..2000);
    w.now = w.now.plus(DAY);
    w.pin_and_unpin(2000..2100);
    w.now = right.plus(removed::KEPT_FOR);
    (1..12).for_each(|n| w.pin(n..n + 1));
    assert_eq!(w.rows(Tree::Meta, removed::PREFIX), 100);
    assert!(w.can_restore(2000..2100));
}

#[test]
fn a_clock_that_nobody_has_confirmed_ends_no_undo() {
    let mut w = World::new();
    cluster_core::clocks::AgreedTime::running(w.now).store(&**w.writer.store()).unwrap();
    w.pin_and_unpin(0..3);
    w.now = w.now.plus(365 * DAY);
    w.pin(3..4);
    assert!(w.can_restore(0..3));
}

#[test]
fn the_idempotency_keys_of_large_batches_level_off_after_a_day() {
    let mut w = World::new();
    for batch in 0..20 {
        w.now = w.now.plus(DAY / 2);
        w.pin(400 * batch..400 * batch + 400);
    }
    let kept = w.rows(Tree::Requests, b"r");
    assert!((3 * 400..=5 * 400).contains(&kept), "{kept}");
}
