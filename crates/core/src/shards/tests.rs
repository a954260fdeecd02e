use super::*;
use crate::{
    Cid, PeerId, Pin, PinDepth, PinOptions, ReplicationFactors, UnixMillis,
    claims::{Claim, Owner, Source},
    pinset::{RowWriter, removed::KEPT_FOR},
    tables::{Row, Version},
};
use std::time::Duration;

const DAY: Duration = Duration::from_hours(24);

fn layout() -> Option<Layout> {
    let cid: Cid = "bafkqaaa".parse().unwrap();
    Some(Layout { manifest: cid, top: cid, parts: 3, bytes: 9 })
}

/// Edits the name on a peer of its own.
fn renamed(record: &Record, name: &str, time: u64) -> Record {
    let options = PinOptions { name: name.to_owned(), ..PinOptions::default() };
    record.edited(record.wish_for(Form::Shards, options), PeerId::random(), UnixMillis(time))
}

fn ended(record: &Record, state: State, time: u64) -> Record {
    record.ended(state, PeerId::random(), UnixMillis(time))
}

fn splitting() -> Record {
    let record = Record::new(7, PeerId::random(), PinOptions::default(), UnixMillis(900));
    renamed(&Record { root: "bafkqaaa".parse().ok(), ..record }, "archive", 1000)
}

fn completed(record: &Record, time: u64) -> Record {
    let with_layout = Record { layout: layout(), ..record.clone() };
    Record { is_settled: true, ..with_layout.progressed(State::Complete, record.worker, UnixMillis(time)) }
}

fn complete() -> Record {
    completed(&splitting(), 1100)
}

/// Encodes a record as 0.6.0 does.
fn without_intent(record: &Record) -> Vec<u8> {
    let mut row = record.encode();
    row.truncate(row.len() - 2 - record.intent.write(RowWriter::new(0)).finish().len());
    row
}

/// Gives each row to a peer, and lets those exchange their versions until they agree.
fn merged_rows(rows: &[Vec<u8>]) -> Record {
    let author = PeerId::random();
    let mut peers = Vec::from_iter(
        rows.iter().zip(0..).map(|(row, time)| Version { val: row.clone(), marker: (time, author) }),
    );
    for _ in 0..2 {
        for (to, from) in (0..rows.len()).flat_map(|to| (0..rows.len()).map(move |from| (to, from))) {
            let theirs = peers[from].clone();
            merge(&mut peers[to], theirs);
        }
    }
    assert!(peers.iter().all(|version| *version == peers[0]));
    Record::decode(&peers[0].val).unwrap()
}

/// Checks that each order gives the same wishes, and returns the result of one.
fn merged(records: &[&Record]) -> Record {
    let mut rows = Vec::from_iter(records.iter().map(|record| record.encode()));
    let first = merged_rows(&rows);
    for _ in 0..rows.len() {
        rows.rotate_left(1);
        let other = merged_rows(&rows);
        assert_eq!((&other.intent, other.state, other.layout), (&first.intent, first.state, first.layout));
    }
    first
}

#[test]
fn an_end_takes_only_the_edits_that_it_has_seen_whatever_the_clocks_say() {
    let record = complete();
    let early = renamed(&record, "early", 2000);
    let late = renamed(&record, "late", 3000);
    assert_eq!(merged(&[&record, &early, &late]).options.name, "late");
    for state in [State::Removed, State::Replaced] {
        let unaware = ended(&late, state, 9000);
        let kept = merged(&[&record, &early, &late, &unaware]);
        assert_eq!((kept.state, &*kept.options.name, kept.is_settled), (State::Complete, "early", false));
        let aware = ended(&kept, state, 5);
        assert_eq!(merged(&[&record, &early, &late, &unaware, &aware]).state, state);
    }
}

#[test]
fn progress_neither_undoes_an_edit_nor_a_removal() {
    let record = splitting();
    let split = completed(&record, 9000);
    let edited = merged(&[&split, &renamed(&record, "new", 2000)]);
    assert_eq!((edited.state, &*edited.options.name, edited.is_settled), (State::Complete, "new", false));
    assert_eq!(merged(&[&split, &renamed(&record, "new", 9999)]).layout, layout());
    assert_eq!(merged(&[&split, &ended(&record, State::Removed, 2000)]).state, State::Removed);
}

#[test]
fn an_amendment_brings_no_removed_root_back() {
    let record = complete();
    let joining =
        record.edited(record.wish_for(Form::Whole, PinOptions::default()), record.worker, UnixMillis(2000));
    let kept = joining.kept_in_shards();
    assert_eq!((joining.state, merged(&[&joining, &kept]).state), (State::Joining, State::Complete));
    assert_eq!(merged(&[&kept, &ended(&joining, State::Removed, 5)]).state, State::Removed);
}

#[test]
fn what_is_inherited_from_an_unseen_pin_stands_until_a_user_changes_the_root() {
    let record = complete();
    let mut unseen = Pin::new(record.root.unwrap());
    unseen.options.name = "a".to_owned();
    unseen.options.replication = ReplicationFactors { min: 2, max: 3 };
    let heir = Record { changed: UnixMillis(9000), ..record.clone() }.inheriting_from(&unseen, Form::Shards);
    assert_eq!(merged(&[&record, &heir]).options, unseen.options);
    assert_ne!(heir.etag(), record.etag());
    assert_eq!(merged(&[&heir, &renamed(&record, "new", 2000)]).options.name, "new");
    assert_eq!(merged(&[&heir, &ended(&record, State::Removed, 2000)]).state, State::Removed);
}

#[test]
fn a_row_of_0_6_has_an_intent_in_each_state() {
    for state in State::ALL {
        let root = complete()
            .root
            .filter(|_| !matches!(state, State::Uploading | State::Interrupted | State::Abandoned));
        let old =
            Record { state, root, layout: layout().filter(|_| state != State::Splitting), ..complete() };
        let read = Record::decode(&without_intent(&old)).unwrap();
        assert_eq!(read, Record { intent: read.intent.clone(), ..old });
        assert_eq!(read.clone().following_intent(), read);
        assert_eq!(Record::decode(&read.encode()), Some(read));
    }
}

#[test]
fn what_a_peer_of_0_6_changes_stands() {
    let record = complete();
    let after_old_peer = |old: &Record| merged_rows(&[record.encode(), without_intent(old)]);
    assert_eq!(after_old_peer(&renamed(&record, "new", 2000)).options.name, "new");
    assert_eq!(after_old_peer(&ended(&record, State::Removed, 5)).state, State::Removed);
    let removed = ended(&record, State::Removed, 2000);
    assert_eq!(merged_rows(&[removed.encode(), without_intent(&record)]).state, State::Removed);
}

fn version(record: &Record, copies: i32, depth: PinDepth) -> Claim {
    let mut pin = Pin { depth, ..Pin::new(record.root.unwrap()) };
    pin.options.replication = ReplicationFactors { min: copies, max: copies };
    Claim { source: Source::Name("site".parse().unwrap()), ..Claim::new(Owner::Operator, pin) }
}

#[test]
fn shards_get_the_factors_of_names_except_those_on_every_peer() {
    let factors = |copies| ReplicationFactors { min: copies, max: copies };
    let record = complete().with_factors(factors(2));
    let version = |copies, depth| version(&record, copies, depth);
    for (claim, copies, is_converted) in [
        (version(1, PinDepth::RECURSIVE), 2, true),
        (version(3, PinDepth::RECURSIVE), 3, true),
        (version(3, PinDepth::DIRECT), 3, false),
        (version(-1, PinDepth::RECURSIVE), 2, false),
        (version(-1, PinDepth::DIRECT), 2, false),
        (Claim { shard_factors: Some(factors(3)), ..version(-1, PinDepth::DIRECT) }, 3, false),
        (Claim { source: Source::Request, ..version(3, PinDepth::RECURSIVE) }, 2, false),
    ] {
        let wanted = Wanted::of(&record, &[claim]);
        assert_eq!((wanted.factors, !wanted.versions_to_convert.is_empty()), (factors(copies), is_converted));
    }
}

#[test]
fn a_derived_record_serves_sharded_versions_and_converts_none() {
    let factors = |copies| ReplicationFactors { min: copies, max: copies };
    let record = Record { is_derived: true, ..complete().with_factors(factors(2)) };
    for (claim, copies, has_dependents) in [
        (version(&record, 1, PinDepth::DIRECT), 1, true),
        (version(&record, -1, PinDepth::DIRECT), 2, true),
        (version(&record, 3, PinDepth::RECURSIVE), 2, false),
    ] {
        let wanted = Wanted::of(&record, &[claim]);
        assert_eq!((wanted.factors, wanted.has_dependents), (factors(copies), has_dependents));
        assert_eq!(wanted.versions_to_convert, []);
    }
}

fn at_rest(record: &Record) -> Facts {
    Facts {
        now: record.changed,
        is_worker: false,
        is_in_request: false,
        backlog: None,
        has_claims: true,
        has_lost_a_dependent: false,
        lacks_released_claims: false,
        strands_claims: false,
        active: record.changed,
        patience: DAY,
    }
}

#[test]
fn each_state_has_its_next_step() {
    let record = complete();
    let facts = at_rest(&record);
    let later = |time| Facts { now: record.changed.plus(time), ..facts };
    let behind = |backlog| Facts { backlog: Some(backlog), ..facts };
    for (state, facts, step) in [
        (State::Uploading, Facts { is_worker: true, is_in_request: true, ..later(DAY) }, None),
        (State::Uploading, Facts { is_worker: true, ..facts }, Some(Step::Interrupt)),
        (State::Uploading, later(DAY), Some(Step::Abandon)),
        (State::Interrupted, later(DAY / 2), None),
        (State::Interrupted, later(DAY), Some(Step::Abandon)),
        (State::Complete, later(KEPT_FOR), None),
        (State::Complete, behind(Backlog::Claims), Some(Step::Settle)),
        (State::Complete, Facts { is_in_request: true, ..behind(Backlog::Claims) }, None),
        (State::Complete, behind(Backlog::WholeForm), Some(Step::DropWholeForm)),
        (State::Splitting, Facts { lacks_released_claims: true, ..facts }, Some(Step::Reclaim)),
        (State::Complete, behind(Backlog::Unwanted), None),
        (
            State::Complete,
            Facts { has_lost_a_dependent: true, ..behind(Backlog::Unwanted) },
            Some(Step::Retire),
        ),
        (State::Splitting, Facts { is_worker: true, is_in_request: true, ..behind(Backlog::Unwanted) }, None),
        (State::Abandoned, facts, Some(Step::Release)),
        (State::Removed, later(KEPT_FOR), Some(Step::Release)),
        (State::Removed, Facts { has_claims: false, strands_claims: true, ..facts }, Some(Step::Release)),
        (State::Removed, Facts { has_claims: false, ..later(DAY) }, None),
        (State::Removed, Facts { has_claims: false, ..later(KEPT_FOR) }, Some(Step::Delete)),
    ] {
        assert_eq!(Record { state, ..record.clone() }.next_step(&facts), step, "{state:?} {facts:?}");
    }
}
