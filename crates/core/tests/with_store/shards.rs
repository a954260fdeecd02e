//! Tests of the records of sharded roots.

use cluster_core::{
    Cid, PeerId, Pin, PinDepth, PinKey, PinOptions, UnixMillis,
    backup::{Counts, Differences, expiry},
    claims::{Claim, End, Owner, Source},
    metric::UnixNanos,
    pinset::{
        check::check,
        removed::KEPT_FOR,
        search::{PinSearch, SearchOrder},
        stored_pin,
    },
    ports::datastore::{Batch, Cursor, Datastore, Durability, Tree},
    shards::{Form, Layout, Part, PartKind, Record, RootCount, State, exports, read},
    tables::{Change, Write, stored},
};
use cluster_datastore::MemoryStore;
use std::convert::Infallible;

const CREATED: UnixMillis = UnixMillis(1_000_000);

fn root(number: u8) -> Cid {
    Cid::try_from(vec![1, 0x55, 0, 1, number]).unwrap()
}

/// Returns the record of a version that replaces the one before it.
fn version(number: u8, state: State, has_shards: bool) -> Record {
    let options = PinOptions { pin_update: Some(root(number - 1)), ..PinOptions::default() };
    let layout = has_shards.then(|| Layout { manifest: root(0), top: root(0), parts: 2, bytes: 9 });
    let record = Record::new(number.into(), PeerId::random(), options, CREATED);
    let record = with_expiry(&Record { root: Some(root(number)), layout, ..record }, None, CREATED);
    if state.has_ended() { record.ended(state, record.worker, CREATED) } else { record }
}

fn with_expiry(record: &Record, expiry: Option<UnixMillis>, now: UnixMillis) -> Record {
    let options = PinOptions { expire_at: expiry.map(UnixMillis::seconds), ..PinOptions::default() };
    record.edited(record.wish_for(Form::Shards, options), record.worker, now)
}

fn apply(store: &MemoryStore, write: Write, author: PeerId) {
    let rows = stored::stamp(&*store.snapshot().unwrap(), vec![write], author, CREATED);
    Change::from(rows.unwrap()).store(store).unwrap();
}

fn write(store: &MemoryStore, record: &Record) {
    apply(store, record.to_write(), record.worker);
}

#[test]
fn a_version_is_built_from_the_last_one_that_has_shards() {
    let store = MemoryStore::new();
    for (number, has_shards) in [(1, true), (2, true), (3, false), (4, false)] {
        write(&store, &version(number, State::Removed, has_shards));
    }
    let newest = version(5, State::Splitting, false);
    assert_eq!(read::earlier_versions(&*store.snapshot().unwrap(), &newest).unwrap(), [4, 3, 2].map(root));
}

#[test]
fn a_derived_record_is_restorable_only_for_a_version_that_has_ended() {
    let store = MemoryStore::new();
    write(&store, &Record { is_derived: true, ..version(1, State::Removed, true) });
    let key = PinKey::from_cid(&root(1));
    let restorable = || read::restorable(&*store.snapshot().unwrap(), &key, CREATED).unwrap();
    assert_eq!(restorable(), None);

    let mut pin = Pin { depth: PinDepth::DIRECT, ..Pin::new(root(1)) };
    pin.options.name = "site".to_owned();
    let source = Source::Name("site".parse().unwrap());
    let end = Some(End { at: CREATED, failure: None });
    apply(&store, Claim { source, end, ..Claim::new(Owner::Operator, pin) }.to_write(), PeerId::random());
    assert_eq!(restorable().unwrap().options.name, "site");
}

#[test]
fn a_postponed_expiry_is_older_than_an_edit_that_the_backup_lacks() {
    let store = MemoryStore::new();
    let backed_up = with_expiry(&version(1, State::Complete, true), Some(UnixMillis(2_000_000)), CREATED);
    write(&store, &backed_up);
    let edited = with_expiry(&backed_up, None, UnixMillis(1_500_000));

    let now = UnixMillis(3_000_000);
    expiry::restore_claims(&store, PeerId::random(), now).unwrap();

    let restored = read::by_id(&*store.snapshot().unwrap(), backed_up.id).unwrap().unwrap();
    assert!(!restored.is_expired_at(now));
    write(&store, &edited);
    assert_eq!(read::by_id(&*store.snapshot().unwrap(), backed_up.id).unwrap(), Some(edited));
}

#[test]
fn an_imported_root_yields_to_the_original_whose_expiry_was_lifted() {
    let store = MemoryStore::new();
    let lifted = version(1, State::Complete, true);
    let exported = with_expiry(&lifted, Some(UnixMillis(2_000_000)), CREATED);
    exports::revive(&store, &[exported], (PeerId::random(), UnixMillis(3_000_000)), || 7).unwrap();
    let current =
        || read::current(&*store.snapshot().unwrap(), &PinKey::from_cid(&root(1))).unwrap().unwrap();
    assert_eq!(current().id, 7);

    write(&store, &lifted);
    assert_eq!(current().id, lifted.id);
}

#[test]
fn the_index_has_what_is_due_and_no_record_at_rest() {
    let store = MemoryStore::new();
    let expiry = UnixMillis(2_000_000);
    let expiring = with_expiry(&version(1, State::Complete, true), Some(expiry), CREATED);
    let released = Record { is_settled: true, ..version(2, State::Removed, true) };
    let unreleased = version(3, State::Removed, true);
    [&expiring, &released, &unreleased].into_iter().for_each(|record| write(&store, record));

    let view = store.snapshot().unwrap();
    assert_eq!(Vec::from_iter(read::backlog(&*view).unwrap().iter().map(|(record, _)| record.id)), [1, 3]);
    let overdue = |now| Vec::from_iter(read::overdue(&*view, now).unwrap().iter().map(|record| record.id));
    assert_eq!(overdue(CREATED), [0; 0]);
    assert_eq!(overdue(expiry), [1]);
    assert_eq!(overdue(expiry.plus(KEPT_FOR)), [1, 2, 3]);
}

#[test]
fn records_leave_the_backlog_in_any_order() {
    let store = MemoryStore::new();
    let mut expected = Vec::from_iter(1..=5_u8);
    expected.iter().for_each(|number| write(&store, &version(*number, State::Removed, true)));
    for number in [2, 5, 1, 4, 3] {
        let record = read::by_id(&*store.snapshot().unwrap(), number.into()).unwrap().unwrap();
        write(&store, &Record { is_settled: true, ..record });
        expected.retain(|other| *other != number);
        let backlog = read::backlog(&*store.snapshot().unwrap()).unwrap();
        assert!(backlog.iter().map(|(record, _)| record.id).eq(expected.iter().copied().map(u64::from)));
    }
}

#[test]
fn the_check_reports_a_missing_entry_of_the_backlog() {
    let store = MemoryStore::new();
    let at_rest = Record { is_settled: true, ..version(1, State::Removed, true) };
    let splitting = version(2, State::Splitting, false);
    write(&store, &at_rest);
    write(&store, &splitting);
    let mismatches = || check(&store, &PeerId::random()).unwrap().mismatches;
    assert_eq!(mismatches(), Vec::<String>::new());

    let mut batch = Batch::new();
    batch.delete(Tree::TableIndex, [b"5".as_slice(), &splitting.id.to_be_bytes()].concat());
    store.commit(batch, Durability::Flushed).unwrap();
    assert_eq!(mismatches(), ["TableIndex : a sharded root is missing from the backlog"]);
}

#[test]
fn roots_are_listed_page_by_page_in_each_order() {
    let store = MemoryStore::new();
    for number in 1..=6 {
        let state = if number == 4 { State::Removed } else { State::Complete };
        let record = version(number, state, true);
        let mut wish = record.wish_for(Form::Shards, PinOptions::default());
        wish.first_pinned = Some(UnixNanos::from_millis(UnixMillis(9000 - 1000 * u64::from(number))));
        write(&store, &if record.is_live() { record.edited(wish, record.worker, CREATED) } else { record });
    }
    let view = store.snapshot().unwrap();
    for (order, expected) in [
        (SearchOrder::Any, [1, 2, 3, 5, 6]),
        (SearchOrder::Newest, [1, 2, 3, 5, 6]),
        (SearchOrder::Oldest, [6, 5, 3, 2, 1]),
    ] {
        let mut cursor = read::roots_after(order, None);
        let mut listed = Vec::new();
        while !cursor.is_done() {
            let page = read::next_shown(&*view, &PinSearch::default(), &mut cursor, 2).unwrap();
            listed.extend(page.iter().map(|record| record.id));
        }
        assert_eq!(listed, expected);
    }
    let keys = |numbers: &[u8]| Vec::from_iter(numbers.iter().map(|number| PinKey::from_cid(&root(*number))));
    let found = read::shown_among(&*view, keys(&[9, 0, 4, 5, 2])).unwrap();
    assert_eq!(Vec::from_iter(found), keys(&[2, 5]));
}

#[test]
fn the_count_of_roots_follows_the_records() {
    let store = MemoryStore::new();
    let count = || RootCount::read(&*store.snapshot().unwrap()).unwrap();
    assert_eq!(count().pins(5), 5);

    let splitting = version(1, State::Splitting, false);
    write(&store, &splitting);
    assert_eq!(count(), RootCount { roots: 1, ..RootCount::default() });

    write(&store, &splitting.ended(State::Removed, splitting.worker, CREATED));
    // As on a follower, which has no claims.
    write(&store, &version(2, State::Complete, true));
    assert_eq!(count(), RootCount::default());
}

#[test]
fn a_shard_counts_once_for_as_long_as_a_known_record_claims_it() {
    let store = MemoryStore::new();
    let count = || RootCount::read(&*store.snapshot().unwrap()).unwrap();
    let versions = [1, 2].map(|number| version(number, State::Complete, true));
    let shared = Part { kind: PartKind::Data, cid: root(9), size: 9 };
    for record in &versions {
        apply(&store, shared.claim(record, Vec::new()).to_write(), record.worker);
    }
    assert_eq!(count(), RootCount::default());

    versions.iter().for_each(|record| write(&store, record));
    assert_eq!(count(), RootCount { roots: 2, shards: 1, whole_forms: 0 });

    apply(&store, versions[0].to_deletion(), versions[0].worker);
    assert_eq!(count(), RootCount { roots: 1, shards: 1, whole_forms: 0 });
    apply(&store, versions[1].to_deletion(), versions[1].worker);
    assert_eq!(count(), RootCount::default());
}

#[test]
fn a_listing_skips_shards_up_to_the_first_pin_that_somebody_else_wants() {
    let store = MemoryStore::new();
    let cid = |number: u8| Cid::try_from([&[1, 0x70, 0x12, 32][..], &[number; 32]].concat()).unwrap();
    let key = |number: u8| cid(number).to_bytes();
    let record = version(1, State::Complete, true);
    let tenants = |number: u8| Claim::new("acme".parse().unwrap(), Pin::new(cid(number)));
    // One tenant comes before the record, and one after it. Pin 30 is no shard.
    apply(&store, tenants(10).to_write(), record.worker);
    write(&store, &record);
    let mut pins = Batch::new();
    for number in 1..=40 {
        pins.put(Tree::Pins, key(number), stored_pin::encode(&Pin::new(cid(number)).encode()));
        if number != 30 {
            let part = Part { kind: PartKind::Data, cid: cid(number), size: 9 };
            apply(&store, part.claim(&record, Vec::new()).to_write(), record.worker);
        }
    }
    store.commit(pins, Durability::Flushed).unwrap();
    apply(&store, tenants(20).to_write(), record.worker);

    let skip =
        |after: Option<u8>| read::skip_shards(&*store.snapshot().unwrap(), after.map(key), 100).unwrap();
    let skipped = |count, last| read::SkippedShards { count, last: Some(key(last)) };
    assert_eq!(skip(None), skipped(9, 9));
    assert_eq!(skip(Some(9)), read::SkippedShards::default());
    assert_eq!(skip(Some(10)), skipped(9, 19));
    assert_eq!(skip(Some(30)), skipped(10, 40));

    let end = Some(End { at: CREATED, failure: None });
    apply(&store, Claim { end, ..tenants(20) }.to_write(), record.worker);
    assert_eq!(skip(Some(10)), skipped(19, 29));
    apply(&store, record.to_deletion(), record.worker);
    assert_eq!(skip(None), read::SkippedShards::default());
}

fn differences(backup: &MemoryStore, later: &MemoryStore) -> Differences {
    let rows = |store: &MemoryStore| {
        let page = Cursor::all(Tree::Tables).next_page(store, 100).unwrap();
        page.into_iter().map(|row| Ok::<_, Infallible>((Tree::Tables, row)))
    };
    Differences::between(rows(backup), CREATED, CREATED, rows(later), rows(later)).unwrap()
}

#[test]
fn a_comparison_with_a_backup_counts_roots_and_names_the_lost_ones() {
    let backup = MemoryStore::new();
    let later = MemoryStore::new();
    let [lost, removed, edited, settled, added] =
        [1, 2, 3, 4, 5].map(|number| version(number, State::Complete, true));
    for record in [&lost, &removed, &edited, &settled] {
        write(&backup, record);
    }
    let now = UnixMillis(2_000_000);
    write(&later, &removed.ended(State::Removed, removed.worker, now));
    write(&later, &with_expiry(&edited, Some(UnixMillis(9_000_000)), now));
    write(&later, &Record { is_settled: true, ..settled });
    write(&later, &added);

    let found = differences(&backup, &later);
    assert_eq!(found.roots, Counts { added: 1, changed: 1, removed: 1, missing: 1 });
    assert_eq!(found.other, Counts::default());
    assert_eq!(found.missing().as_deref(), Some("sharded roots: 1"));
    assert_eq!(found.missing_examples, [format!("the sharded root {}", root(1))]);
}
