//! Tests of comparing tables, and of dropping their tombstones.

use cluster_core::{
    PeerId, Pin, UnixMillis,
    pinset::{Input, Outcome, Staged, check, format},
    ports::{
        consensus::{Operation, OperationKind, RequestId},
        datastore::{Batch, Datastore, Durability, Tree},
    },
    tables::{
        Change, Drains, Invitations, Write,
        comparing::{Answer, Comparison, Question, Scope},
        stored,
    },
};
use cluster_datastore::MemoryStore;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::{collections::BTreeSet, ops::Range, path::Path, sync::Arc};

const END: UnixMillis = UnixMillis(7);
const FAR: UnixMillis = UnixMillis(u64::MAX);

struct Peer {
    id: PeerId,
    store: MemoryStore,
}

impl Peer {
    fn new() -> Self {
        Self { id: PeerId::random(), store: MemoryStore::new() }
    }

    fn backup(&self) -> Self {
        Self { id: self.id, store: self.store.power_cut() }
    }

    fn apply(&self, change: &Change) {
        let mut staged = Staged::new(self.store.snapshot().unwrap());
        change.stage(&mut staged).unwrap();
        self.store.commit(staged.take(), Durability::Flushed).unwrap();
    }

    fn write(&self, time: u64, writes: Vec<Write>) {
        self.apply(
            &stored::stamp(&*self.store.snapshot().unwrap(), writes, self.id, UnixMillis(time))
                .unwrap()
                .into(),
        );
    }

    fn put(&self, time: u64, keys: Range<u32>) {
        self.write(time, keys.map(|key| Write::put::<Invitations>(&key.to_string(), &END)).collect());
    }

    fn delete(&self, time: u64, keys: Range<u32>) {
        self.write(time, keys.map(|key| Write::delete::<Invitations>(&key.to_string())).collect());
    }

    fn tables(&self) -> Change {
        Change::of_store(&*self.store.snapshot().unwrap()).unwrap()
    }

    fn keys(&self) -> BTreeSet<u32> {
        self.tables().rows.keys::<Invitations>().map(|key| key.parse().unwrap()).collect()
    }

    /// Returns how many bytes the other peer has answered with.
    fn exchange_as(&self, other: &Self, is_guarded: bool) -> usize {
        let mut comparison = Comparison::new(Scope::Small, true);
        let mut answer = None;
        let mut bytes = 0;
        while let Some(question) = comparison.step(&*self.store.snapshot().unwrap(), answer).unwrap() {
            let question = Question::decode(&question.encode()).unwrap();
            let sent = question.answer(&*other.store.snapshot().unwrap(), is_guarded).unwrap().encode();
            answer = Some(Answer::decode(&sent).unwrap());
            bytes += sent.len();
        }
        self.apply(&comparison.found);
        other.apply(&comparison.to_give.unwrap_or_default().into());
        bytes
    }

    fn exchange(&self, other: &Self) -> usize {
        self.exchange_as(other, true)
    }

    fn drop_tombstones(&self, writers: &[&Self]) {
        let floors = stored::due_floors(&*self.store.snapshot().unwrap(), FAR, &[]).unwrap();
        writers.iter().chain(writers).for_each(|writer| _ = self.exchange(writer));
        self.apply(&Change { floors, ..Change::default() });
    }

    fn mismatches(&self) -> Vec<String> {
        let mut all = check::check(&self.store, &self.id).unwrap().mismatches;
        all.retain(|mismatch| mismatch.starts_with("Table"));
        all
    }
}

#[test]
fn a_later_write_wins_though_its_clock_is_behind() {
    let ahead = Peer::new();
    let behind = Peer::new();
    ahead.put(9000, 0..1);
    behind.exchange(&ahead);
    behind.delete(1, 0..1);
    ahead.exchange(&behind);
    assert!(ahead.keys().is_empty() && ahead.tables() == behind.tables());
}

#[test]
fn one_changed_row_among_many_costs_a_few_digests() {
    let first = Peer::new();
    let second = Peer::new();
    first.put(1, 0..6000);
    let whole = second.exchange(&first);
    assert_eq!(second.tables(), first.tables());
    assert!(second.exchange(&first) < 100);
    first.delete(2, 17..18);
    let one = second.exchange(&first);
    assert!(one < whole / 50 && !second.keys().contains(&17), "{one} of {whole} bytes");
}

#[test]
fn guarded_rows_and_their_floors_stay_with_a_peer_that_does_not_give_them() {
    let writer = Peer::new();
    let follower = Peer::new();
    writer.put(1, 0..3);
    writer.write(1, vec![Write::set::<Drains>(&follower.id, true)]);
    follower.exchange_as(&writer, false);
    assert_eq!(follower.tables(), writer.tables().rows.open().into());
    assert!(follower.tables().rows.has::<Drains>(&follower.id));
    assert_eq!(format!("{:?}", writer.tables().rows), "4 rows");
}

#[test]
fn a_backup_brings_no_row_back_whose_tombstone_is_dropped() {
    for count in [3, 3000] {
        let author = Peer::new();
        let revoker = Peer::new();
        let pruner = Peer::new();
        author.put(1, 0..count);
        let restored = author.backup();
        let offline = author.backup();
        revoker.exchange(&author);
        revoker.delete(2, 1..count);
        pruner.exchange(&revoker);
        let has_tombstones = pruner.backup();
        (0..3).for_each(|_| pruner.drop_tombstones(&[&revoker]));
        assert_eq!(pruner.tables().rows.len(), 1);

        pruner.exchange(&restored);
        assert_eq!(pruner.tables().rows.len(), 1);
        restored.exchange(&pruner);
        (0..3).for_each(|_| _ = has_tombstones.exchange(&pruner));
        pruner.tables().store(&offline.store).unwrap();
        for peer in [restored, has_tombstones, offline] {
            assert!(peer.tables() == pruner.tables() && peer.mismatches().is_empty());
        }
    }
}

#[test]
fn a_floor_takes_nothing_from_a_cluster_that_its_peer_joins_later() {
    let alone = Peer::new();
    let member = Peer::new();
    member.put(1, 0..1);
    alone.put(5, 1..2);
    alone.delete(6, 1..2);
    alone.drop_tombstones(&[]);
    member.exchange(&alone);
    assert_eq!([member.keys(), alone.keys()], [[0].into(), [0].into()]);
}

#[test]
fn under_random_clocks_backups_and_drops_exactly_the_deleted_rows_are_gone() {
    run_random_histories(0..5);
}

#[test]
#[ignore = "slow"]
fn exactly_the_deleted_rows_are_gone_with_more_seeds() {
    run_random_histories(5..60);
}

fn run_random_histories(seeds: std::ops::Range<u64>) {
    for seed in seeds {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let peers = [(); 4].map(|()| Peer::new());
        let mut backups = Vec::new();
        let mut due = BTreeSet::new();
        for key in 0..80 {
            let [one, other] = [(); 2].map(|()| &peers[random.random_range(0..4)]);
            let time = random.random_range(1..1000);
            match (random.random_range(0..10), one.keys().first()) {
                (0..3, _) if due.insert(key) => one.put(time, key..key + 1),
                (3..5, Some(key)) if due.remove(key) => one.delete(time, *key..*key + 1),
                (5, _) => backups.push(one.backup()),
                (6, _) => one.drop_tombstones(&peers.each_ref()),
                (7, _) if let Some(backup) = backups.get(time as usize % 8) => _ = backup.exchange(one),
                _ => _ = one.exchange(other),
            }
        }
        for peer in [(); 2].iter().flat_map(|()| peers.iter().chain(&backups)) {
            peers[0].exchange(peer);
            peer.exchange(&peers[0]);
        }
        for peer in peers.iter().chain(&backups) {
            assert_eq!((peer.keys(), peer.mismatches()), (due.clone(), Vec::new()), "seed {seed}");
            assert_eq!(peer.tables(), peers[0].tables(), "seed {seed}");
        }
    }
}

#[test]
fn the_facts_of_0_3_become_rows() {
    let new = Peer::new();
    let old = Peer::new();
    new.put(1, 0..5);
    new.delete(2, 0..1);
    let mut batch = Batch::new();
    batch.put(Tree::Requests, stored::FACTS_OF_0_3, new.tables().rows.encode());
    format::stamp(&mut batch, 8);
    old.store.commit(batch, Durability::Flushed).unwrap();
    assert_eq!(old.keys(), new.keys(), "a restore reads them before the migration");
    format::ensure(&old.store, Path::new("")).unwrap();
    assert!(old.tables() == new.tables() && old.mismatches().is_empty());
    assert_eq!(old.store.snapshot().unwrap().get(Tree::Requests, stored::FACTS_OF_0_3).unwrap(), None);
}

#[test]
fn the_check_notices_each_missing_or_surplus_row_of_the_index() {
    let peer = Peer::new();
    peer.put(1, 0..2);
    peer.delete(2, 0..1);
    for tree in [Tree::Tables, Tree::TableIndex] {
        let rows = peer.store.snapshot().unwrap().prefix(tree, &[], 100).unwrap();
        for (key, _) in rows.into_iter().filter(|(key, _)| key[0] != b'~') {
            let damaged = peer.backup();
            let mut batch = Batch::new();
            batch.delete(tree, key.clone());
            damaged.store.commit(batch, Durability::Flushed).unwrap();
            assert!(!damaged.mismatches().is_empty(), "{tree:?} {key:?}");
        }
    }
}

#[test]
fn rows_follow_their_pin_whatever_their_times_and_a_refused_change_writes_none() {
    let peer = Peer::new();
    let pin = Pin::new("bafkqaaa".parse().unwrap());
    let mut writer = crate::pinset::open(Arc::new(peer.store.clone()), peer.id);
    let add = OperationKind::Pin(Box::new(pin.clone()));
    let remove = OperationKind::Unpin(pin.key());
    let with_row = |kind: &OperationKind, owner: &str, time| {
        let write = if *kind == add {
            Write::put::<Invitations>(&owner.to_owned(), &END)
        } else {
            Write::delete::<Invitations>(&owner.to_owned())
        };
        let rows = stored::stamp(&*peer.store.snapshot().unwrap(), vec![write], peer.id, UnixMillis(time));
        Operation { rows: rows.unwrap(), ..Operation::new(kind.clone()) }
    };
    let with_id = |operation| Operation { request_id: RequestId::new("id"), ..operation };
    let steps = [
        (with_row(&remove, "ann", 5), false, vec![], 0),
        (with_row(&add, "ann", 9), true, vec!["ann"], 1),
        (with_row(&remove, "ann", 1), true, vec![], 1),
        (with_id(with_row(&add, "ann", 1)), true, vec!["ann"], 1),
        (with_id(with_row(&add, "bob", 1)), false, vec!["ann"], 1),
    ];
    for (operation, is_applied, owners, rows) in steps {
        writer.stage(Input::Submit(Box::new(operation)), END);
        let (_, outcome) = writer.commit(END).unwrap().outcomes.remove(0);
        assert_eq!(matches!(outcome, Outcome::Submit(Ok(_))), is_applied, "{outcome:?}");
        let stored = peer.tables().rows;
        assert_eq!(Vec::from_iter(stored.keys::<Invitations>()), owners);
        assert_eq!(stored.len(), rows);
    }
}
