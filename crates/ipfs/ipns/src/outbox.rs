//! The IPNS records that this peer has acknowledged and that are not in the table yet: a follower cannot write it, and Raft may
//! have no leader. All functions block, and fail when the store does.

use crate::{IpnsName, IpnsRecord};
use cluster_core::{
    PeerId, UnixMillis,
    pinset::Staged,
    ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree},
};
use std::{fs, io, path::Path};

const PREFIX: &[u8] = b"ipns-outbox/";

fn row(key: &PeerId) -> Vec<u8> {
    [PREFIX, &key.to_bytes()].concat()
}

/// Reads the record of a key. It may have expired.
pub fn get(view: &dyn Snapshot, key: PeerId) -> Result<Option<IpnsRecord>, StoreError> {
    Ok(view.get(Tree::Meta, &row(&key))?.and_then(|bytes| IpnsRecord::stored(key, &bytes)))
}

/// Lists the keys that have a record.
pub fn keys(store: &dyn Datastore) -> Result<Vec<PeerId>, StoreError> {
    let rows = Staged::new(store.snapshot()?).prefix(Tree::Meta, PREFIX)?;
    Ok(rows.iter().filter_map(|(row, _)| PeerId::from_bytes(&row[PREFIX.len()..]).ok()).collect())
}

/// Stores a record durably, unless there is a newer one that is valid at `now`.
pub fn put(store: &dyn Datastore, record: &IpnsRecord, now: UnixMillis) -> Result<(), StoreError> {
    let mut batch = Batch::new();
    batch.put(Tree::Meta, row(&record.name()), record.bytes().to_vec());
    let old = get(&*store.snapshot()?, record.name())?.filter(|old| old.valid_until() > now);
    if old.is_some_and(|old| old.is_newer_than(record)) {
        Ok(())
    } else {
        store.commit(batch, Durability::Flushed)
    }
}

/// Deletes a record, unless another has replaced it.
pub fn remove(store: &dyn Datastore, record: &IpnsRecord) -> Result<(), StoreError> {
    let mut batch = Batch::new();
    batch.delete(Tree::Meta, row(&record.name()));
    let is_there = get(&*store.snapshot()?, record.name())?.as_ref() == Some(record);
    if is_there { store.commit(batch, Durability::Lazy) } else { Ok(()) }
}

/// Moves in the records of the `folder` in which releases up to 0.4.0 keep them. A file that cannot be moved stays, with a warning.
pub fn migrate(store: &dyn Datastore, folder: &Path, now: UnixMillis) {
    let move_in = |file: &Path| {
        let key = file.file_name().and_then(|name| IpnsName::key(name.to_str()?));
        let record =
            IpnsRecord::verify(key.ok_or(io::ErrorKind::InvalidFilename)?, &fs::read(file)?, UnixMillis(0));
        put(store, &record.map_err(io::Error::other)?, now).map_err(io::Error::other)?;
        fs::remove_file(file)
    };
    let files = fs::read_dir(folder).into_iter().flatten().flatten();
    let moved = files.map(|file| move_in(&file.path())).fold(Ok(()), Result::and);
    if let Err(error) = moved.and_then(|()| fs::remove_dir(folder))
        && folder.exists()
    {
        tracing::warn!(target: "gateway", folder = %folder.display(), %error, "cannot move all IPNS records into the store");
    }
}
