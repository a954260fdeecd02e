//! Tests of a tenant's usage by day.

use cluster_core::{
    PeerId,
    claims::{Owner, usage},
    ports::Datastore,
    tables::{Change, stored},
    tenant::{Day, Usage},
};
use cluster_datastore::MemoryStore;

fn of(pins: u64) -> Usage {
    Usage { pins, bytes: 10 * pins, bytes_with_copies: 30 * pins }
}

#[test]
fn a_day_has_its_highest_usage_and_a_quiet_day_what_the_last_one_ended_with() {
    let store = MemoryStore::new();
    let author = PeerId::random();
    let [acme, other]: [Owner; 2] = ["acme", "acme-2"].map(|name| name.parse().unwrap());
    let note = |owner: &Owner, day, pins| {
        let view = store.snapshot().unwrap();
        let writes = Vec::from_iter(usage::note(&*view, owner, Day(day), of(pins)).unwrap());
        let is_written = !writes.is_empty();
        Change::from(stored::stamp(&*view, writes, author, Day(day).start()).unwrap()).store(&store).unwrap();
        is_written
    };
    for (day, pins) in [(99, 5), (99, 9), (99, 2), (102, 1), (103, 4), (105, 0)] {
        assert!(note(&acme, day, pins));
        assert!(note(&other, day, 1000 + pins));
    }
    assert!(!note(&acme, 106, 0));

    let highest = [(98, 0), (99, 9), (100, 2), (101, 2), (102, 2), (103, 4), (104, 4), (105, 4), (106, 0)];
    let highest = highest.map(|(day, pins)| (Day(day), of(pins)));
    for first in 0..highest.len() {
        for last in first..highest.len() {
            let read = usage::by_day(&*store.snapshot().unwrap(), &acme, highest[first].0, highest[last].0);
            assert_eq!(read.unwrap(), highest[first..=last]);
        }
    }
}
