//! Tests that a damaged log is rejected rather than mistaken for a shorter log.

use super::{
    super::{
        LogPosition, Place, RaftLogStore, RecoverError, StateMachineError,
        codec::log_id,
        entry_row::write_row,
        rows::{AppliedRow, END, INSTALLING, VOTE, entry_key, spool_key},
        type_config::Vote,
        unapplied_changes,
    },
    peer::{Peer, add, at, config, proposed, rows},
};
use cluster_core::{
    PeerId, UnixMillis,
    ports::datastore::{Batch, Datastore, Durability, StoreError, Tree},
};
use cluster_datastore::MemoryStore;
use openraft::storage::{IOFlushed, RaftLogStorage as _, RaftLogStorageExt as _};
use std::sync::Arc;

const START: UnixMillis = UnixMillis(1_700_000_000_000);

const ENTRIES: u64 = 6;

/// Returns the store of a stopped peer, with a vote and a few entries.
async fn written() -> MemoryStore {
    let store = MemoryStore::new();
    let mut peer = Peer::open(Arc::new(store.clone())).await;
    let vote: Vote = openraft::impls::Vote::new(1, 1.into());
    peer.log.save_vote(&vote).await.unwrap();
    for index in 0..ENTRIES {
        let number = u16::try_from(index).unwrap();
        peer.log.blocking_append([proposed(at(index), add(number, "a pin"), START)]).await.unwrap();
    }
    peer.stop().await;
    store
}

fn change(store: &MemoryStore, change: impl FnOnce(&mut Batch)) {
    let mut batch = Batch::new();
    change(&mut batch);
    store.commit(batch, Durability::Flushed).unwrap();
}

/// Opens the log in `store` and returns the error message; `None` if it opens successfully.
fn complaint(store: &MemoryStore) -> Option<String> {
    let error = RaftLogStore::open(Arc::new(store.clone())).err()?;
    let text = error.to_string();
    assert!(text.contains("peers rm") && text.contains("state cleanup"), "names no remedy: {text}");
    Some(text)
}

fn assert_says(store: &MemoryStore, what: &str) {
    let said = complaint(store)
        .unwrap_or_else(|| panic!("the damaged log was accepted; the error should say {what:?}"));
    assert!(said.contains(what), "says {said:?} and not {what:?}");
}

#[tokio::test]
async fn an_undamaged_log_is_accepted() {
    assert_eq!(complaint(&written().await), None);
}

#[tokio::test]
async fn changes_that_are_not_applied_are_counted() {
    let store = written().await;
    assert_eq!(unapplied_changes(&store).unwrap(), ENTRIES);
    let mut peer = Peer::open(Arc::new(store.clone())).await;
    peer.apply(&[0, 1].map(|index| proposed(at(index), add(1, "a pin"), START))).await.unwrap();
    peer.stop().await;
    assert_eq!(unapplied_changes(&store).unwrap(), ENTRIES - 2);
    change(&store, |batch| batch.put(Tree::RaftState, INSTALLING, AppliedRow::default().encode()));
    assert!(matches!(unapplied_changes(&store), Err(RecoverError::Installing)));
    assert_eq!(unapplied_changes(&MemoryStore::new()).unwrap(), 0);
}

#[tokio::test]
async fn a_missing_entry_is_noticed_at_every_position() {
    for gone in 0..ENTRIES {
        let store = written().await;
        change(&store, |batch| batch.delete(Tree::RaftLog, entry_key(gone)));
        assert_says(&store, &format!("entry {gone} is missing"));
    }
    let store = written().await;
    change(&store, |batch| {
        (2..ENTRIES).for_each(|index| batch.delete(Tree::RaftLog, entry_key(index)));
    });
    assert_says(&store, "the entries 2 to 5 are missing");
    let store = written().await;
    change(&store, |batch| {
        (0..ENTRIES).for_each(|index| batch.delete(Tree::RaftLog, entry_key(index)));
    });
    assert_says(&store, "the entries 0 to 5 are missing");
}

#[tokio::test]
async fn a_changed_entry_is_noticed_at_every_byte() {
    let store = written().await;
    for index in [0, 3, ENTRIES - 1] {
        let key = entry_key(index);
        let row = store.snapshot().unwrap().get(Tree::RaftLog, &key).unwrap().unwrap();
        for at in 0..row.len() {
            let mut changed = row.clone();
            changed[at] ^= 1;
            change(&store, |batch| batch.put(Tree::RaftLog, key, changed));
            assert_says(&store, &format!("entry {index} cannot be read"));
            change(&store, |batch| batch.put(Tree::RaftLog, key, row[..at].to_vec()));
            assert_says(&store, &format!("entry {index} cannot be read"));
        }
        // An entry that is stored under the wrong index counts as damaged.
        let other = store.snapshot().unwrap().get(Tree::RaftLog, &entry_key(1)).unwrap().unwrap();
        change(&store, |batch| batch.put(Tree::RaftLog, key, other));
        assert_says(&store, &format!("entry {index} cannot be read"));
        change(&store, |batch| batch.put(Tree::RaftLog, key, row));
        assert_eq!(complaint(&store), None);
    }
}

/// A stale entry from an older copy of the log has a valid checksum, so it can be detected only by its term being lower
/// than the previous entry's.
#[tokio::test]
async fn an_entry_of_an_earlier_term_does_not_follow_one_of_a_later_term() {
    let store = written().await;
    let later = LogPosition { term: 2, index: 3 };
    let row = write_row(&proposed(later, add(3, "a pin"), START));
    change(&store, |batch| batch.put(Tree::RaftLog, entry_key(3), row));
    assert_says(&store, "entry 4 is of an earlier term than the one before it");
}

#[tokio::test]
async fn a_missing_vote_or_end_is_noticed() {
    let store = written().await;
    change(&store, |batch| batch.delete(Tree::RaftState, VOTE));
    assert_says(&store, "the row vote is missing");
    change(&store, |batch| batch.put(Tree::RaftState, VOTE, vec![1, 2, 3]));
    assert_says(&store, "the row vote cannot be read");
    let store = written().await;
    change(&store, |batch| batch.delete(Tree::RaftState, END));
    assert_says(&store, "the row end is missing");
}

/// A truncated entry must never appear again.
#[tokio::test]
async fn an_entry_that_was_cut_off_does_not_come_back() {
    let store = written().await;
    let row = store.snapshot().unwrap().get(Tree::RaftLog, &entry_key(5)).unwrap().unwrap();
    let mut peer = Peer::open(Arc::new(store.clone())).await;
    peer.log.truncate_after(Some(log_id(at(3)))).await.unwrap();
    peer.stop().await;
    assert_eq!(complaint(&store), None);
    let row_4 = written().await.snapshot().unwrap().get(Tree::RaftLog, &entry_key(4)).unwrap().unwrap();
    change(&store, |batch| {
        batch.put(Tree::RaftLog, entry_key(4), row_4);
        batch.put(Tree::RaftLog, entry_key(5), row);
    });
    assert_says(&store, "the entries from 4 on were deleted, but are back");
}

/// The log check must not report purged entries as missing, whether or not all their rows were deleted.
#[tokio::test]
async fn purged_entries_do_not_count_as_missing() {
    for upto in [0, 3, ENTRIES - 1, 40] {
        let store = written().await;
        let mut peer = Peer::open(Arc::new(store.clone())).await;
        peer.log.purge(log_id(at(upto))).await.unwrap();
        peer.stop().await;
        assert_eq!(complaint(&store), None, "purged up to {upto}");
    }
}

/// Losing unflushed entries in a power cut is not corruption: the update of the end-of-log marker was in the same
/// batch, and is lost too.
#[tokio::test]
async fn losing_an_end_that_was_not_flushed_is_no_damage() {
    let store = written().await;
    let mut peer = Peer::open(Arc::new(store.clone())).await;
    peer.log.truncate_after(Some(log_id(at(2)))).await.unwrap();
    let lazy = store.power_cut();
    assert_eq!(complaint(&lazy), None, "a truncation that was lost");
    assert_eq!(rows(&lazy, Tree::RaftLog).len() as u64, ENTRIES);
    peer.log.append([proposed(at(3), add(9, "another"), START)], IOFlushed::noop()).await.unwrap();
    peer.stop().await;
    assert_eq!(complaint(&store.power_cut()), None);
}

/// A chunk is corrupted after the installation has begun. Resuming the installation after a restart must report it.
#[tokio::test]
async fn a_damaged_part_of_a_snapshot_is_named() {
    let store = written().await;
    let row = AppliedRow::default();
    change(&store, |batch| {
        batch.put(Tree::RaftState, INSTALLING, row.encode());
        batch.put(Tree::RaftLog, spool_key(&Place::FIRST), vec![1, 2, 3]);
    });
    let opened = Peer::open_as(Arc::new(store), config(PeerId::random())).await;
    let Err(StateMachineError::Store(StoreError::DamagedRaft { detail })) = opened.map(drop) else {
        panic!("a damaged part of a snapshot was accepted");
    };
    assert!(detail.contains("part 0 of a snapshot"), "{detail}");
}
