//! Reconciliation and pruning between two replicas, at sizes and in cases that the simulator does not reach.

use super::{
    repairs::{pin, repair, sync},
    replica::{NOW, Replica, cid},
};
use cluster_consensus::crdt::{
    BlockId, CrdtBackend, CrdtEngine, CrdtInput, Cut, EngineConfig, EngineInput, EngineOutput, Floor,
    Packing, read_health, read_past,
    reconcile::{Asked, HistoryInput, Said, Source, status_question},
    rows::{ElementRow, MergedRow},
    upgrade,
};
use cluster_core::{
    Cid, Pin, PinKey,
    pinset::{Input, format},
    ports::{
        Datastore,
        consensus::{Operation, OperationKind},
        datastore::{Batch, Durability, Tree},
    },
};
use cluster_datastore::MemoryStore;
use prost::Message;
use std::{collections::VecDeque, ops::Range, path::Path, sync::Arc};

fn replica(run: u64) -> Replica {
    Replica::with_backend(Arc::new(MemoryStore::new()), CrdtBackend::new(Packing::Immediate).in_run(run))
}

/// Makes a CID. Every third has a hash that is far from random, as those of made-up content are.
fn numbered(number: u32) -> Cid {
    let mut hash = BlockId::of(&number.to_be_bytes()).0;
    if number.is_multiple_of(3) {
        hash[..28].fill(0);
    }
    PinKey::from_bytes(&[&[1, 0x55, 0x12, 32][..], &hash].concat()).unwrap().cid()
}

fn change(replica: &mut Replica, pinned: Range<u32>, unpinned: Range<u32>) {
    let pins = pinned.map(|number| OperationKind::Pin(Box::new(Pin::new(numbered(number)))));
    for kind in pins.chain(unpinned.map(|number| OperationKind::Unpin(PinKey::from_cid(&numbered(number))))) {
        replica.writer.stage(Input::Submit(Box::new(Operation::new(kind))), NOW);
    }
    replica.commit();
}

fn prune(replica: &mut Replica) {
    let view = replica.store.snapshot().unwrap();
    let floor = Floor::over(&Cut::read(&*view).unwrap(), &*replica.store, NOW).unwrap();
    let heads = status_question(&*view).unwrap().1;
    replica.apply(CrdtInput::History(0, Box::new(HistoryInput::Prune { floor, heads })));
    while read_past(&*replica.store.snapshot().unwrap()).unwrap().is_pruning {
        replica.apply(CrdtInput::History(0, Box::new(HistoryInput::Step)));
    }
}

/// Connects `to` with a source that stops after so many `answers`. Returns the bytes of all questions and answers.
fn reconcile(from: &Replica, is_follower: bool, to: &mut Replica, mut answers: usize) -> usize {
    let mut engine = CrdtEngine::new(EngineConfig { keeps_history: false, ..EngineConfig::default() });
    let mut inputs = VecDeque::from([EngineInput::Start { random: 0 }, EngineInput::Partner(from.local)]);
    let mut bytes = 0;
    while let Some(input) = inputs.pop_front() {
        for output in engine.handle(input, NOW, &*to.store.snapshot().unwrap()).unwrap() {
            inputs.push_back(match output {
                EngineOutput::Stage(input) => EngineInput::Committed(to.apply(input)),
                EngineOutput::Ask { number, .. } if answers == 0 => EngineInput::Answered(number, None),
                EngineOutput::Ask { number, question, .. } => {
                    let source = Source { life: (!is_follower).then_some(0) };
                    let answer = source.answer(&*from.store.snapshot().unwrap(), &question).unwrap();
                    answers -= 1;
                    bytes = bytes + question.encoded_len() + answer.encoded_len();
                    EngineInput::Answered(number, Some(answer))
                }
                EngineOutput::Shrink { .. } => EngineInput::Shrunk,
                EngineOutput::Fetch { .. } | EngineOutput::Announce(_) => continue,
            });
        }
    }
    bytes
}

fn assert_same(one: &Replica, other: &Replica) {
    for tree in [Tree::Pins, Tree::Elements, Tree::Heads] {
        assert!(one.rows(tree) == other.rows(tree), "{tree:?}");
    }
    let [ours, theirs] =
        [one, other].map(|replica| read_health(&*replica.store.snapshot().unwrap()).unwrap());
    assert_eq!((ours.fingerprint, ours.is_dirty()), (theirs.fingerprint, theirs.is_dirty()));
    assert_eq!([one.mismatches(), other.mismatches()].concat(), [""; 0]);
}

#[test]
#[ignore = "slow"]
fn a_newcomer_resumes_after_a_cut_and_a_returning_peer_gets_the_difference() {
    let mut source = replica(1);
    let mut other = replica(2);
    change(&mut source, 0..30_000, 0..0);
    reconcile(&source, true, &mut other, usize::MAX);
    assert_eq!(other.rows(Tree::Pins).len(), 0, "a follower gives no rows away");

    let first = reconcile(&source, false, &mut other, 4);
    let progress = read_past(&*other.store.snapshot().unwrap()).unwrap().reconciling.unwrap();
    assert_eq!(progress.done, other.rows(Tree::Pins).len() as u64);
    assert!((15_000..30_000).contains(&progress.done) && progress.total > 30_000, "{progress:?}");
    let rest = reconcile(&source, false, &mut other, usize::MAX);
    let lacking = (30_000 - progress.done) as f64 / progress.done as f64;
    assert!((rest as f64) < 1.2 * lacking * first as f64, "{rest} bytes after {first}, at {progress:?}");
    assert_same(&source, &other);

    change(&mut source, 30_000..30_015, 0..15);
    prune(&mut source);
    let difference = reconcile(&source, false, &mut other, usize::MAX);
    assert!(difference < (first + rest) / 50, "{difference} bytes after {}", first + rest);
    assert_same(&source, &other);
    for replica in [source, other] {
        assert_eq!((replica.rows(Tree::Tombstones).len(), replica.rows(Tree::Merged).len()), (0, 1));
    }
}

#[test]
fn rows_from_a_lost_source_spread_from_a_peer_that_is_reconciling() {
    let mut lost = replica(1);
    let mut holder = replica(2);
    let mut other = replica(3);
    change(&mut lost, 0..20_000, 0..0);
    reconcile(&lost, false, &mut holder, 3);
    assert!(read_past(&*holder.store.snapshot().unwrap()).unwrap().reconciling.is_some());
    reconcile(&holder, false, &mut other, usize::MAX);
    assert!(!other.rows(Tree::Pins).is_empty() && other.rows(Tree::Pins) == holder.rows(Tree::Pins));
}

#[test]
fn a_status_has_the_digest_unless_the_question_skips_it() {
    let mut source = replica(1);
    change(&mut source, 0..10, 0..0);
    let view = source.store.snapshot().unwrap();
    let status = |question| match (Source { life: Some(0) }).answer(&*view, &question).unwrap().said {
        Some(Said::Status(status)) => status,
        other => panic!("{other:?}"),
    };
    let mut question = status_question(&*view).unwrap().0;
    let short = status(question.clone());
    assert!(short.digest.is_empty() && short.has == [true]);

    let Some(Asked::Status(asked)) = &mut question.asked else { panic!("{question:?}") };
    asked.skips_digest = false;
    assert!(!status(question).digest.is_empty());
}

#[test]
fn a_needless_head_below_the_floor_goes() {
    let heads =
        |replica: &Replica| match status_question(&*replica.store.snapshot().unwrap()).unwrap().0.asked {
            Some(Asked::Status(asked)) => asked.blocks,
            other => panic!("{other:?}"),
        };
    let mut source = replica(1);
    let mut other = replica(2);
    change(&mut source, 0..1, 0..0);
    let older = heads(&source);
    change(&mut source, 1..2, 0..0);
    prune(&mut source);
    reconcile(&source, false, &mut other, usize::MAX);
    let known_heads = heads(&source);
    let heads = [older, heads(&source)].concat();
    let begin = HistoryInput::Begin { heads: Vec::new(), max_priority: 0, total: 0 };
    for input in [begin, HistoryInput::Finish { floor: Floor::default(), heads, known_heads }] {
        other.apply(CrdtInput::History(0, Box::new(input)));
    }
    reconcile(&other, false, &mut source, usize::MAX);
    assert_eq!([&source, &other].map(|replica| replica.rows(Tree::Heads).len()), [1, 2]);
    reconcile(&source, false, &mut other, usize::MAX);
    assert_same(&source, &other);
}

#[test]
#[ignore = "slow"]
fn more_blocks_than_one_answer_can_read_are_compared_part_by_part() {
    let mut source = replica(1);
    let mut other = replica(2);
    let ids = Vec::from_iter((0..101_000u32).map(|number| BlockId::of(&number.to_be_bytes())));
    source.pretend_merged(&ids);
    other.pretend_merged(&ids[3..]);
    change(&mut source, 0..1, 0..0);
    prune(&mut source);
    assert!(reconcile(&source, false, &mut other, usize::MAX) < 30_000);
    assert_eq!(other.rows(Tree::Merged).len(), ids.len() + 1);
}

#[test]
fn a_pin_of_a_forked_run_outlasts_a_pruning_though_it_was_repaired() {
    let mut earlier_life = replica(1);
    let mut restored = replica(1);
    let mut planner = replica(2);
    change(&mut earlier_life, 1..2, 0..0);
    prune(&mut earlier_life);
    pin(&mut restored, "acknowledged");
    sync(&restored, &mut planner);
    repair(&mut planner, 1);
    sync(&planner, &mut restored);
    reconcile(&earlier_life, false, &mut restored, usize::MAX);
    assert_eq!(restored.name(&cid(0)).as_deref(), Some("acknowledged"));
    assert_eq!(restored.mismatches(), [""; 0]);
}

#[test]
fn a_pin_of_a_forked_run_outlasts_a_source_that_has_dropped_it_but_lacks_the_floor() {
    let mut earlier_life = replica(1);
    let mut restored = replica(1);
    let mut source = replica(2);
    change(&mut source, 2..3, 0..0);
    prune(&mut source);
    change(&mut earlier_life, 1..2, 0..0);
    sync(&earlier_life, &mut source);
    prune(&mut earlier_life);
    pin(&mut restored, "acknowledged");
    sync(&restored, &mut source);
    for answers in 1..20 {
        if source.name(&cid(0)).is_some() {
            reconcile(&earlier_life, false, &mut source, answers);
        }
    }
    assert_eq!(source.name(&cid(0)), None);
    assert!(read_past(&*source.store.snapshot().unwrap()).unwrap().reconciling.is_some());
    reconcile(&source, false, &mut restored, usize::MAX);
    assert_eq!(restored.rows(Tree::Pins).len(), 3);
    assert_eq!(restored.name(&cid(0)).as_deref(), Some("acknowledged"));
    assert_eq!(restored.mismatches(), [""; 0]);
}

#[test]
fn an_undelivered_pin_stays_removed_if_its_run_has_not_forked() {
    let mut author = replica(1);
    let mut source = replica(2);
    pin(&mut author, "removed");
    sync(&author, &mut source);
    source.unpin(&cid(0));
    prune(&mut source);
    reconcile(&source, false, &mut author, usize::MAX);
    assert_eq!(author.name(&cid(0)), None);
    assert_eq!(author.mismatches(), [""; 0]);
}

#[test]
fn a_repair_from_before_the_pruning_does_not_bring_back_a_removed_pin() {
    let mut user = replica(1);
    let mut away = replica(2);
    pin(&mut user, "first");
    sync(&user, &mut away);
    repair(&mut away, 1);
    user.unpin(&cid(0));
    prune(&mut user);
    assert_eq!(user.rows(Tree::Tombstones), []);
    sync(&away, &mut user);
    assert_eq!(user.name(&cid(0)), None);
}

#[test]
fn the_upgrade_notes_the_runs_that_an_earlier_release_has_left_out() {
    let mut writer = replica(1);
    let mut earlier = replica(2);
    change(&mut writer, 0..50, 0..0);
    change(&mut writer, 0..0, 0..10);
    sync(&writer, &mut earlier);
    let mut batch = Batch::new();
    for (key, row) in earlier.rows(Tree::Elements) {
        let mut row = ElementRow::decode(&row).unwrap();
        row.stamp.run = None;
        batch.put(Tree::Elements, key, row.encode());
    }
    for (key, row) in earlier.rows(Tree::Merged) {
        let MergedRow { stamp, walk, .. } = MergedRow::decode(&row).unwrap();
        batch.put(Tree::Merged, key, [1, stamp.priority as u8, walk as u8]);
    }
    earlier.rows(Tree::Tombstones).into_iter().for_each(|(key, _)| batch.put(Tree::Tombstones, key, []));
    earlier.rows(Tree::Ranges).into_iter().for_each(|(key, _)| batch.delete(Tree::Ranges, key));
    format::stamp(&mut batch, 7);
    earlier.store.commit(batch, Durability::Flushed).unwrap();
    format::ensure(&*earlier.store, Path::new("")).and_then(|_| upgrade(&*earlier.store)).unwrap();
    earlier.writer.reload().unwrap();
    assert_same(&writer, &earlier);
    let past = |replica: &Replica| read_past(&*replica.store.snapshot().unwrap()).unwrap();
    assert_eq!(past(&earlier), past(&writer));
    prune(&mut earlier);
    assert_eq!((past(&earlier).tombstones, past(&earlier).block_ids), (0, 0));
}
