//! `<name> list` for a stopped follower (reference/cluster-follow.md#list).

use super::{FollowError, Follower};
use cluster_admin::{BesideGo, OpenedState, StateError};
use cluster_config::{Environment, Identity, Lookup, Prepared};
use cluster_core::{
    pinset::read,
    ports::datastore::{Cursor, Tree},
    shards::{self, Record},
    text::plain,
};
use std::io::Write;

/// The status shown for every pin while the follower is stopped.
const OFFLINE: &str = "offline";

/// Number of rows to read from the store per page.
const PAGE: usize = 4096;

/// Formats the line for one pin.
pub fn line(status: &str, cid: &str, name: &str, error: &str) -> String {
    let error = if error.is_empty() { String::new() } else { format!(" ({error})") };
    format!("{status:<20} {cid} {}{}\n", plain(name), plain(&error))
}

/// Lists the pins in a stopped follower's store. Does not create a store if the follower has never run. Returns whether there
/// are sharded roots: their shards are listed, but only a running follower reads the manifests that tell which those are.
///
/// # Errors
/// The follower is running or not initialised, or its store cannot be read.
pub fn list_stored(
    follower: &Follower,
    environment: &Environment,
    out: &mut dyn Write,
) -> Result<bool, FollowError> {
    follower.check_initialized()?;
    let config = follower.load(environment, Lookup::CopyFirst)?;
    let base = follower.base().to_owned();
    if !base.join(&config.datastore.folder).exists() {
        return Ok(false);
    }
    // Take the lock as late as possible: a concurrent `run` waits only briefly for the lock before it fails.
    let lock = follower.lock()?;
    let identity = Identity::load(&base, environment)?;
    let prepared = Prepared { base, config, identity, lock };
    let opened = OpenedState::open(&prepared, BesideGo::Ignore)?;
    let store = &*opened.store;
    let snapshot = store.long_snapshot().map_err(StateError::from)?;
    let mut cursor = Cursor::all(Tree::Pins);
    while !cursor.is_done() {
        let page = cursor.next_page_of(&*snapshot, PAGE).map_err(StateError::from)?;
        for pin in read::decode_pins(page) {
            let line = line(OFFLINE, &pin.cid.to_string(), &pin.options.name, "");
            out.write_all(line.as_bytes()).map_err(FollowError::Output)?;
        }
    }
    out.flush().map_err(FollowError::Output)?;
    let has_shards = shards::read::all(&*snapshot).map_err(StateError::from)?.iter().any(Record::is_live);
    drop(snapshot);
    store.close().map_err(StateError::from)?;
    Ok(has_shards)
}
