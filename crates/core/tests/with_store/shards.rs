//! Tests of the records of sharded roots.

use cluster_core::{
    Cid, PeerId, PinKey, PinOptions, UnixMillis,
    backup::expiry,
    ports::datastore::Datastore,
    shards::{Layout, Record, State, exports, read},
    tables::{Change, stored},
};
use cluster_datastore::MemoryStore;

const CREATED: UnixMillis = UnixMillis(1_000_000);

fn root(number: u8) -> Cid {
    Cid::try_from(vec![1, 0x55, 0, 1, number]).unwrap()
}

/// Returns the record of a version that replaces the one before it.
fn version(number: u8, state: State, has_shards: bool) -> Record {
    let options = PinOptions { pin_update: Some(root(number - 1)), ..PinOptions::default() };
    let layout = has_shards.then(|| Layout { manifest: root(0), top: root(0), parts: 2, bytes: 9 });
    let record = Record::new(number.into(), PeerId::random(), options, CREATED);
    Record { state, root: Some(root(number)), layout, ..record }
}

fn write(store: &MemoryStore, record: &Record) {
    let rows = stored::stamp(&*store.snapshot().unwrap(), vec![record.to_write()], record.worker, CREATED);
    Change::from(rows.unwrap()).store(store).unwrap();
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
fn a_postponed_expiry_is_older_than_an_edit_that_the_backup_lacks() {
    let store = MemoryStore::new();
    let mut backed_up = version(1, State::Complete, true);
    backed_up.options.expire_at = Some(UnixMillis(2_000_000).seconds());
    write(&store, &backed_up);
    let edited = backed_up.changed_to(State::Complete, backed_up.worker, UnixMillis(1_500_000));

    let now = UnixMillis(3_000_000);
    expiry::restore_claims(&store, PeerId::random(), now).unwrap();

    let restored = read::by_id(&*store.snapshot().unwrap(), backed_up.id).unwrap().unwrap();
    assert!(!restored.is_expired_at(now));
    assert!(backed_up.changed < restored.changed && restored.changed < edited.changed);
}

#[test]
fn an_imported_root_yields_to_the_original_whose_expiry_was_lifted() {
    let store = MemoryStore::new();
    let lifted = version(1, State::Complete, true);
    let mut exported = lifted.clone();
    exported.options.expire_at = Some(UnixMillis(2_000_000).seconds());
    exports::revive(&store, &[exported], (PeerId::random(), UnixMillis(3_000_000)), || 7).unwrap();
    let current =
        || read::current(&*store.snapshot().unwrap(), &PinKey::from_cid(&root(1))).unwrap().unwrap();
    assert_eq!(current().id, 7);

    write(&store, &lifted);
    assert_eq!(current().id, lifted.id);
}
