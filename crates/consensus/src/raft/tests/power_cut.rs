//! Tests that every acknowledged vote and entry survives a power cut, and that the pinset stays consistent with its
//! recorded last-applied position.

use super::{
    super::{
        LogPosition, RaftBackend, RaftInput, RaftLogStore,
        codec::{log_id, position},
        rows::{APPLIED, AppliedRow},
        type_config::{Entry, Vote},
    },
    disk::{Disk, OnDisk},
    peer::{Peer, add, at, config, proposed, remove, replicated, rows, with_id},
};
use cluster_core::{
    PeerId, ReplicationFactors, UnixMillis,
    naming::{KeptRecord, read::record_key},
    pinset::{Input, Ordered, Writer},
    ports::datastore::{Batch, Datastore, Durability, StoreError, Tree},
    tables::{Records, Write, stored},
};
use cluster_datastore::{FailMode, MemoryStore};
use cluster_runtime::simulation::{self, HostClock};
use openraft::{
    RaftLogReader as _,
    storage::{IOFlushed, RaftLogStorage as _, RaftLogStorageExt as _},
};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const START: UnixMillis = UnixMillis(1_700_000_000_000);

fn vote(term: u64) -> Vote {
    openraft::impls::Vote::new(term, 1.into())
}

/// The writes that were reported as successful before the power cut.
#[derive(Default)]
struct Acknowledged {
    vote: Option<Vote>,
    entries: BTreeMap<u64, Entry>,
    /// Every entry that was applied, in order.
    carried_out: Vec<Entry>,
    purged: u64,
}

/// Saves a vote and purges index 0, so that the log starts at index 1.
async fn begin(peer: &mut Peer) {
    peer.log.purge(log_id(at(0))).await.unwrap();
    peer.log.save_vote(&vote(1)).await.unwrap();
}

fn applied_row(store: &dyn Datastore) -> AppliedRow {
    let row = store.snapshot().unwrap().get(Tree::RaftState, APPLIED).unwrap();
    row.map(|row| AppliedRow::decode(&row).unwrap()).unwrap_or_default()
}

/// Makes random writes to `store`, which wraps `disk`, and then cuts the power. Returns the acknowledged writes and the
/// surviving contents of `disk`.
async fn work(
    random: &mut ChaCha8Rng,
    store: Arc<dyn Datastore>,
    disk: &MemoryStore,
) -> (Acknowledged, MemoryStore) {
    let mut peer = Peer::open(store).await;
    let mut term = 1;
    begin(&mut peer).await;
    let mut acknowledged = Acknowledged { vote: Some(vote(term)), ..Acknowledged::default() };
    for _ in 0..random.random_range(5..40) {
        let last = acknowledged.entries.keys().next_back().copied().unwrap_or(acknowledged.purged);
        match random.random_range(0..10) {
            0 => {
                term += 1;
                peer.log.save_vote(&vote(term)).await.unwrap();
                acknowledged.vote = Some(vote(term));
            }
            1..=4 => {
                // Issue several appends at once, as openraft does, so that they can share a flush.
                let entries: Vec<Entry> = (1..=random.random_range(1..6u64))
                    .map(|n| {
                        let number = random.random_range(0..30);
                        let operation = match random.random_range(0..4) {
                            0 => remove(number),
                            1 => with_id(add(number, "id"), &format!("id {number}")),
                            _ => add(number, &format!("{}", last + n)),
                        };
                        proposed(at(last + n), operation, START)
                    })
                    .collect();
                let appends = entries.iter().map(|entry| {
                    let mut log = peer.log.clone();
                    async move { log.blocking_append([entry.clone()]).await }
                });
                for append in futures_util::future::join_all(appends).await {
                    append.unwrap();
                }
                acknowledged.entries.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry)));
            }
            5..=7 => {
                let from = acknowledged.carried_out.last().map_or(0, |entry| entry.log_id.index) + 1;
                let upto = from + random.random_range(0..8);
                let group: Vec<Entry> =
                    acknowledged.entries.range(from..upto).map(|(_, entry)| entry.clone()).collect();
                peer.apply(&group).await.unwrap();
                acknowledged.carried_out.extend(group);
            }
            8 => {
                // Simulate a new leader overwriting the entries that have not been applied yet.
                let keep =
                    acknowledged.carried_out.last().map_or(acknowledged.purged, |entry| entry.log_id.index);
                let keep = random.random_range(keep..=last.max(keep));
                let keep_id = (keep > 0).then(|| log_id(at(keep)));
                peer.log.truncate_after(keep_id).await.unwrap();
                acknowledged.entries.split_off(&(keep + 1));
            }
            _ => {
                let upto = acknowledged.carried_out.last().map_or(0, |entry| entry.log_id.index);
                if upto > acknowledged.purged {
                    peer.log.purge(log_id(at(upto))).await.unwrap();
                    acknowledged.entries = acknowledged.entries.split_off(&(upto + 1));
                    acknowledged.purged = upto;
                }
            }
        }
    }
    // Cut the power while everything still runs.
    (acknowledged, disk.power_cut())
}

/// Checks `left`, the store after the power cut, against the acknowledged writes. Returns how many applied entries the
/// pinset has lost.
async fn judge(acknowledged: &Acknowledged, left: MemoryStore) -> Result<usize, String> {
    let left: Arc<dyn Datastore> = Arc::new(left);
    let applied = applied_row(&*left).last.map_or(0, |last| last.index);
    let mut peer = Peer::open(left.clone()).await;
    if acknowledged.vote != peer.log.read_vote().await.unwrap() {
        return Err("the vote is not the one acknowledged".to_owned());
    }
    let found = peer.log.try_get_log_entries(..).await.map_err(|error| error.to_string())?;
    let state = peer.log.get_log_state().await.unwrap();
    let purged = state.last_purged_log_id.as_ref().map_or(0, |id| position(id).index);
    if purged > applied {
        return Err(format!("the log is purged up to {purged}, but applied only up to {applied}"));
    }
    let indexes: Vec<u64> = found.iter().map(|entry| entry.log_id.index).collect();
    if !indexes.iter().copied().eq((purged + 1..).take(indexes.len())) {
        return Err(format!("entries are missing in the log after {purged}, which holds {indexes:?}"));
    }
    let found: BTreeMap<u64, Entry> = found.into_iter().map(|entry| (entry.log_id.index, entry)).collect();
    for (index, entry) in &acknowledged.entries {
        if found.get(index) != Some(entry) {
            return Err(format!("entry {index} is lost or has changed"));
        }
    }
    // Compare the recovered pinset with a reference peer that applies the same entries up to `applied`.
    let kept = acknowledged.carried_out.iter().take_while(|entry| entry.log_id.index <= applied).count();
    let mut model = Peer::open(Arc::new(MemoryStore::new())).await;
    for entry in &acknowledged.carried_out[..kept] {
        model.apply(std::slice::from_ref(entry)).await.unwrap();
    }
    if replicated(&*left) != replicated(&*model.store) {
        return Err(format!("the pinset is not the result of the entries up to {applied}"));
    }
    // Entries whose effect on the pinset was lost in the power cut must still be in the log, so they can be reapplied.
    let rest = &acknowledged.carried_out[kept..];
    if rest.iter().any(|entry| found.get(&entry.log_id.index) != Some(entry)) {
        return Err("an entry that the pinset has to apply again is gone from the log".to_owned());
    }
    peer.apply(rest).await.map_err(|error| error.to_string())?;
    model.apply(rest).await.unwrap();
    if replicated(&*left) != replicated(&*model.store) {
        return Err("applying the lost entries again leads to another pinset".to_owned());
    }
    peer.stop().await;
    model.stop().await;
    Ok(rest.len())
}

#[tokio::test]
async fn a_power_cut_loses_nothing_acknowledged_and_leaves_a_matching_pinset() {
    let mut lost = 0;
    for seed in 0..60 {
        let store = MemoryStore::new();
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let (acknowledged, left) = work(&mut random, Arc::new(store.clone()), &store).await;
        match judge(&acknowledged, left).await {
            Ok(entries) => lost += entries,
            Err(error) => panic!("seed {seed}: {error}"),
        }
    }
    assert!(lost > 0, "no power cut lost an entry, so this test showed nothing");
}

/// The other members can commit an entry before this peer has flushed it. This peer must not apply the entry until its
/// own flush completes.
#[test]
fn the_pinset_waits_for_the_log() {
    let test = async {
        let store = Arc::new(MemoryStore::new());
        // The log's worker gets a host of its own, so that it can be stalled alone.
        let log_host = simulation::host(HostClock::default(), 0);
        let log_store = store.clone();
        let log =
            simulation::spawn_on(log_host, async { RaftLogStore::open(log_store).unwrap() }).await.unwrap();
        let mut peer = Peer::with_log(log, store.clone(), config(PeerId::random())).await.unwrap();
        let group = [proposed(at(1), add(1, "one"), START)];
        simulation::pause(log_host);
        peer.log.append(group.clone(), IOFlushed::noop()).await.unwrap();
        let mut applied = std::pin::pin!(peer.apply(&group));
        tokio::time::timeout(Duration::from_secs(1), applied.as_mut()).await.unwrap_err();
        assert_eq!(applied_row(&*store).last, None, "the log is empty");
        simulation::resume(log_host);
        applied.await.unwrap();
        assert_eq!(applied_row(&*store).last, Some(at(1)));
    };
    simulation::run(1, test).unwrap();
}

/// A disk that reports every flush as done, but flushes nothing.
struct Liar(MemoryStore);

impl Disk for Liar {
    fn inner(&self) -> &MemoryStore {
        &self.0
    }
    fn commit(&self, batch: Batch, _: Durability) -> Result<(), StoreError> {
        self.0.commit(batch, Durability::Lazy)
    }
    fn sync(&self) -> Result<(), StoreError> {
        Ok(())
    }
}

/// Tests the checker itself: `judge` must detect the data loss caused by a disk that ignores flushes.
#[tokio::test]
async fn a_disk_that_does_not_flush_is_caught() {
    let mut caught = 0;
    for seed in 0..10 {
        let store = MemoryStore::new();
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let (acknowledged, left) = work(&mut random, Arc::new(OnDisk(Liar(store.clone()))), &store).await;
        caught += usize::from(judge(&acknowledged, left).await.is_err());
    }
    assert!(caught >= 9, "only {caught} of 10 were caught");
}

/// After failing to write a vote or an entry, the log store must not report success for that write or any later write.
#[tokio::test]
async fn nothing_is_acknowledged_after_a_failed_write() {
    for survives in [false, true] {
        let store = MemoryStore::new();
        let mut peer = Peer::open(Arc::new(store.clone())).await;
        begin(&mut peer).await;
        peer.log.blocking_append([proposed(at(1), add(1, "one"), START)]).await.unwrap();
        store.fail_next_commit(FailMode::Unknown { survives });
        assert!(peer.log.save_vote(&vote(2)).await.is_err());
        store.recover().unwrap();
        // The disk works again, but the log must keep refusing writes: its in-memory state may not match the disk.
        assert!(peer.log.blocking_append([proposed(at(2), add(2, "two"), START)]).await.is_err());
        assert!(peer.log.save_vote(&vote(3)).await.is_err());
        let mut again = Peer::open(Arc::new(store.power_cut())).await;
        assert_eq!(again.log.read_vote().await.unwrap(), Some(vote(if survives { 2 } else { 1 })));
        let left = again.log.try_get_log_entries(..).await.unwrap();
        assert_eq!(left.len(), 1);
        again.log.blocking_append([proposed(at(2), add(2, "two"), START)]).await.unwrap();
    }
}

/// A group of entries must not be applied if the store has lost the preceding group.
#[test]
fn entries_are_not_applied_after_a_gap() {
    let store = Arc::new(MemoryStore::new());
    let mut writer =
        Writer::open(store.clone() as Arc<dyn Datastore>, RaftBackend::default(), config(PeerId::random()))
            .unwrap();
    let mut carry_out = |after: Option<LogPosition>, index: u64| {
        let operation = add(u16::try_from(index).unwrap(), "");
        let ordered = Ordered { operation, replication: ReplicationFactors::EVERYWHERE };
        let applied = AppliedRow { last: Some(at(index)), ..AppliedRow::default() };
        writer.stage(Input::Backend(RaftInput::After(after)), START);
        writer.stage(Input::Ordered(Box::new(ordered)), START);
        writer.stage(Input::Backend(RaftInput::Applied(applied)), START);
        let result = writer.commit_unsynced(START).map(|_| ()).map_err(|failed| failed.error);
        writer.reload().unwrap();
        result
    };
    carry_out(None, 1).unwrap();
    for wrong in [None, Some(at(2)), Some(LogPosition { term: 2, index: 1 })] {
        assert!(carry_out(wrong, 3).is_err(), "after {wrong:?}");
        assert_eq!(rows(&*store, Tree::Pins).len(), 1);
        assert_eq!(applied_row(&*store).last, Some(at(1)));
    }
    carry_out(Some(at(1)), 2).unwrap();
    assert_eq!(rows(&*store, Tree::Pins).len(), 2);
}

/// A gateway serves before the log is replayed, so it would go back to an older version of a name.
#[test]
fn an_applied_ipns_record_survives_a_power_cut() {
    let store = Arc::new(MemoryStore::new());
    let peer = PeerId::random();
    let mut writer =
        Writer::open(store.clone() as Arc<dyn Datastore>, RaftBackend::default(), config(peer)).unwrap();
    let key = record_key(&PeerId::random(), 8);
    let record = KeptRecord { until: START, bytes: vec![1], served: Vec::new() };
    let writes = vec![Write::put::<Records>(&key, &record)];
    let stamped = stored::stamp(&*store.snapshot().unwrap(), writes, peer, START).unwrap();
    writer.stage(Input::Backend(RaftInput::Tables(stamped.into())), START);
    writer.commit_own_synced(START).map_err(|failed| failed.error).unwrap();
    let left = store.power_cut();
    assert_eq!(stored::row::<Records>(&*left.snapshot().unwrap(), &key).unwrap(), Some(record));
}
