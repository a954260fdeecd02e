//! What a start learns from the commands and the starts before it, so that a Raft member neither founds a second cluster nor
//! votes with a log that it has forgotten (reference/behaviour.md#raft).

use crate::{BesideGo, OpenedState, StateError, put_aside};
use cluster_config::Prepared;
use cluster_consensus::raft;
use cluster_core::{
    pinset::events,
    ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree},
};
use cluster_runtime::{PRIVATE, replace_file};
use std::{fs, path::Path, sync::Mutex};

/// Key of the row in [`Tree::Meta`] with the [`Preparation`]. The next start deletes it.
const PREPARATION_KEY: &[u8] = b"preparation";

/// Key of the row in [`Tree::Meta`] with the count of [`Starts`].
const STARTS_KEY: &[u8] = b"raft-starts";

/// The file with the last [`RaftRecord`]. It is outside the store, so it outlasts the loss or the rollback of that.
const STARTS_FILE: &str = "raft-starts";

/// Ends the file of a peer whose cluster had other members.
const WITH_OTHERS: &str = "with-others";

/// The command that has made a store with which no peer has started yet. The numbers are stored.
#[derive(Clone, Copy)]
pub(crate) enum Preparation {
    /// It is empty on purpose, so the peer may found a cluster.
    Cleanup = 0,
    /// `init` has converted it, without knowing whether this peer is to found the new cluster or to join it.
    ConversionByInit = 1,
    /// It has the log of a member whose identity is lost. The cluster would take the new one for removed.
    NewIdentity = 2,
}

impl Preparation {
    pub(crate) fn record(self, store: &dyn Datastore) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        batch.put(Tree::Meta, PREPARATION_KEY, [self as u8]);
        store.commit(batch, Durability::Flushed)
    }

    fn is_recorded(self, store: &dyn Datastore) -> Result<bool, StoreError> {
        Ok(store.snapshot()?.get(Tree::Meta, PREPARATION_KEY)?.is_some_and(|row| row == [self as u8]))
    }
}

/// How often a Raft peer has written its record, which it does at least at each start. A new store counts on.
struct Starts {
    /// The ID of the store's change feed. A command that replaces the store gives it a new one, and a copy keeps it.
    store_id: u32,
    count: u64,
}

impl Starts {
    fn of_store(view: &dyn Snapshot) -> Result<Self, StoreError> {
        let row = view.get(Tree::Meta, STARTS_KEY)?;
        let count = row.and_then(|row| row.try_into().ok()).map_or(0, u64::from_be_bytes);
        Ok(Self { store_id: events::history(view)?, count })
    }
}

/// What a peer that has run with Raft keeps outside its store.
pub struct RaftRecord {
    starts: Starts,
    /// Whether its cluster had other members when it last knew them.
    pub had_other_members: bool,
}

impl RaftRecord {
    /// Reads the record in the folder `base`.
    pub fn read(base: &Path) -> Option<Self> {
        let text = fs::read_to_string(base.join(STARTS_FILE)).ok()?;
        let mut words = text.split_whitespace();
        let store_id = words.next()?.parse().ok()?;
        let count = words.next()?.parse().ok()?;
        let had_other_members = words.next() == Some(WITH_OTHERS);
        Some(Self { starts: Starts { store_id, count }, had_other_members })
    }

    /// Raises the count in `store` and in the folder `base`. A peer that does not know its members passes `None`, which
    /// keeps what was recorded of them.
    ///
    /// # Errors
    /// When the store or the file cannot be written.
    pub fn advance(
        store: &dyn Datastore,
        base: &Path,
        has_other_members: Option<bool>,
    ) -> Result<(), StateError> {
        // Otherwise a slow call could put a lower count in the store than the file has.
        static ADVANCING: Mutex<()> = Mutex::new(());
        let _turn = ADVANCING.lock();
        let Starts { store_id, count } = Starts::of_store(&*store.snapshot()?)?;
        let last = Self::read(base);
        let count = count.max(last.as_ref().map_or(0, |last| last.starts.count)) + 1;
        // The store comes first, so that a crash does not make it look old.
        let mut batch = Batch::new();
        batch.put(Tree::Meta, STARTS_KEY, count.to_be_bytes());
        store.commit(batch, Durability::Flushed)?;
        let has_other_members =
            has_other_members.unwrap_or_else(|| last.is_some_and(|last| last.had_other_members));
        let text = if has_other_members {
            format!("{store_id} {count} {WITH_OTHERS}\n")
        } else {
            format!("{store_id} {count}\n")
        };
        let path = base.join(STARTS_FILE);
        replace_file(&path, PRIVATE, text.as_bytes()).map_err(|source| StateError::File {
            action: "write",
            path,
            source,
        })
    }
}

/// Lets the next start take `store` as it is, after the operator has made this peer the only member.
pub(crate) fn forget_earlier(store: &dyn Datastore, base: &Path) -> Result<(), StoreError> {
    // If the file stays, the next start says what to do.
    _ = fs::remove_file(base.join(STARTS_FILE));
    let mut batch = Batch::new();
    batch.delete(Tree::Meta, PREPARATION_KEY);
    store.commit(batch, Durability::Flushed)
}

/// Makes a `store` that was filled from a backup count as new. With the backup's count, it would be taken for an old copy.
pub(crate) fn forget_count(store: &dyn Datastore) -> Result<(), StoreError> {
    let mut batch = Batch::new();
    batch.delete(Tree::Meta, STARTS_KEY);
    store.commit(batch, Durability::Lazy)
}

impl OpenedState {
    /// Opens the store for a start. `joins` says whether the peer has another one to bootstrap to.
    ///
    /// # Errors
    /// As [`OpenedState::open`]. Also if the store is an old copy of that of a Raft member, or that of a lost identity
    /// while the peer joins nobody.
    pub fn open_for_start(prepared: &Prepared, beside_go: BesideGo, joins: bool) -> Result<Self, StateError> {
        let opened = Self::open(prepared, beside_go)?;
        if prepared.config.consensus.raft().is_none() {
            return Ok(opened);
        }
        let is_no_member = Preparation::NewIdentity.is_recorded(&*opened.store)?;
        if is_no_member && !joins {
            return Err(StateError::NoMember);
        }
        // Only a peer without a log of its own can join.
        if joins && (is_no_member || Preparation::ConversionByInit.is_recorded(&*opened.store)?) {
            opened.store.close()?;
            drop(opened);
            put_aside(prepared)?;
            return Self::open(prepared, beside_go);
        }
        if opened.is_old_copy_among_others(&prepared.base)? {
            return Err(StateError::OldCopy { path: opened.path, record: prepared.base.join(STARTS_FILE) });
        }
        Ok(opened)
    }

    /// A lone member may go back to an old copy, since no other one relies on its vote.
    fn is_old_copy_among_others(&self, base: &Path) -> Result<bool, StateError> {
        let Some(last) = RaftRecord::read(base) else { return Ok(false) };
        let own = Starts::of_store(&*self.store.snapshot()?)?;
        if own.count >= last.starts.count {
            return Ok(false);
        }
        if own.store_id != last.starts.store_id {
            // With a count, it is not new, but from before a resync.
            return Ok(own.count > 0 && last.had_other_members);
        }
        // The copy may be from before the others joined, or from before they left.
        Ok(last.had_other_members || raft::latest_members(&*self.store)?.len() > 1)
    }

    /// Returns whether a cleanup has made this store, and no peer has started with it since.
    ///
    /// # Errors
    /// When the store fails.
    pub fn is_just_cleaned(&self) -> Result<bool, StoreError> {
        Preparation::Cleanup.is_recorded(&*self.store)
    }

    /// Records that the peer has started. A failure is only logged: a peer whose disk is full must start all the same.
    pub fn record_start(&self, prepared: &Prepared) {
        if let Err(error) = self.try_to_record_start(prepared) {
            tracing::warn!(target: "service", %error, "cannot record this start");
        }
    }

    fn try_to_record_start(&self, Prepared { base, config, .. }: &Prepared) -> Result<(), StateError> {
        let is_prepared = self.store.snapshot()?.get(Tree::Meta, PREPARATION_KEY)?.is_some();
        if is_prepared {
            let mut batch = Batch::new();
            batch.delete(Tree::Meta, PREPARATION_KEY);
            self.store.commit(batch, Durability::Flushed)?;
        }
        if config.consensus.raft().is_some() {
            return RaftRecord::advance(&*self.store, base, None);
        }
        // After a conversion back to Raft, the peer must not wait for the members that it once had.
        _ = fs::remove_file(base.join(STARTS_FILE));
        Ok(())
    }
}
