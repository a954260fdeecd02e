use super::*;
use crate::{
    Cid, PeerId, PinOptions, UnixMillis,
    pinset::removed::KEPT_FOR,
    tables::{Row, Version},
};
use std::time::Duration;

const DAY: Duration = Duration::from_hours(24);

fn complete() -> Record {
    let (cid, worker): (Cid, _) = ("bafkqaaa".parse().unwrap(), PeerId::random());
    let options = PinOptions { name: "archive".to_owned(), shard_size: 1 << 20, ..PinOptions::default() };
    let layout = Some(Layout { manifest: cid, top: cid, parts: 3, bytes: 9 });
    Record {
        state: State::Complete,
        root: Some(cid),
        layout,
        is_settled: true,
        ..Record::new(7, worker, options, UnixMillis(1000))
    }
}

#[test]
fn an_end_wins_whatever_the_clocks_say_and_a_job_loses_to_a_user() {
    let record = complete();
    let at = |state, time| Record { state, changed: UnixMillis(time), is_settled: false, ..record.clone() };
    let rising = [
        at(State::Uploading, 9000),
        at(State::Abandoned, 8000),
        at(State::Complete, 1000),
        record.clone(),
        at(State::Joining, 1001),
        at(State::Complete, 7000),
        at(State::Removed, 5),
    ];
    // The markers of the table fall.
    let version =
        |place: usize| Version { val: rising[place].encode(), marker: (9 - place as u64, record.worker) };
    for (ours, theirs) in
        (0..rising.len()).flat_map(|ours| (0..rising.len()).map(move |theirs| (ours, theirs)))
    {
        let mut merged = version(ours);
        merge(&mut merged, version(theirs));
        assert_eq!(Record::decode(&merged.val).as_ref(), Some(&rising[ours.max(theirs)]));
    }
}

#[test]
fn each_state_has_its_next_step() {
    let record = complete();
    let facts = Facts {
        now: record.changed,
        is_worker: false,
        is_receiving: false,
        claims: 3,
        strands_a_name: false,
        active: record.changed,
        patience: DAY,
    };
    let later = |time| Facts { now: record.changed.plus(time), ..facts };
    for (state, facts, step) in [
        (State::Uploading, Facts { is_worker: true, is_receiving: true, ..later(DAY) }, None),
        (State::Uploading, Facts { is_worker: true, ..facts }, Some(Step::Interrupt)),
        (State::Uploading, later(DAY), Some(Step::Abandon)),
        (State::Interrupted, later(DAY / 2), None),
        (State::Interrupted, later(DAY), Some(Step::Abandon)),
        (State::Complete, later(KEPT_FOR), None),
        (State::Complete, Facts { claims: 2, ..facts }, Some(Step::Settle)),
        (State::Abandoned, facts, Some(Step::Release)),
        (State::Removed, later(KEPT_FOR), Some(Step::Release)),
        (State::Removed, Facts { claims: 0, strands_a_name: true, ..facts }, Some(Step::Release)),
        (State::Removed, Facts { claims: 0, ..later(DAY) }, None),
        (State::Removed, Facts { claims: 0, ..later(KEPT_FOR) }, Some(Step::Delete)),
    ] {
        assert_eq!(Record { state, ..record.clone() }.next_step(&facts), step, "{state:?} {facts:?}");
    }
}
