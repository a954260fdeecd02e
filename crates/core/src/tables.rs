//! Tables: what the peers agree on besides pins (internals/tables.md). A table is a key type, a row type and a merge rule,
//! declared in `tables/declared.rs`. Storing, comparing and dropping tombstones are the same for all.

mod change;
mod check;
pub mod comparing;
mod declared;
mod floor;
mod rows;
mod seal_keys;
mod staged;
pub mod stored;
mod trusting;
mod watch;

pub use change::Change;
pub(crate) use change::split_facts;
pub(crate) use check::check;
pub use declared::*;
pub use floor::{Floor, Floors};
pub(crate) use rows::decode_version;
pub use rows::{Rows, Version, Write};
pub use seal_keys::SealKeys;
pub use staged::staged_row;
pub(crate) use staged::staged_version;
pub use trusting::{Restriction, Voucher};
pub use watch::Watch;

use crate::{PeerId, release::Release};

/// Who may have the rows of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audience {
    /// Every peer of this suite.
    Open = 0,
    /// Trusted peers that are no followers.
    Guarded = 1,
    /// The same peers, for rows that are written together with pins. There may be millions, so they are not kept in memory.
    WithPins = 2,
    /// Every peer of this suite, for rows that are too many to be kept in memory.
    Public = 3,
}

/// What becomes of the mark that a row was deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tombstones {
    /// It stays. For tables that cannot outgrow the number of peers.
    Kept,
    /// It is dropped once all writers have it.
    Dropped,
}

/// What is known of a table without its types.
#[derive(Debug, Clone, Copy)]
pub struct Spec {
    /// How the names of its rows begin. It is stored and sent, so it never changes.
    pub prefix: &'static str,
    /// Who may have its rows.
    pub audience: Audience,
    /// The release that all writers must run before it is written.
    pub needs: Release,
    /// What becomes of its tombstones.
    pub tombstones: Tombstones,
    /// Merges another version of a row into the first. It must be commutative, associative and idempotent.
    pub merge: fn(&mut Version, Version),
}

impl Spec {
    /// Returns the table of the row called `name`; `None` if only a later release knows it.
    pub fn of(name: &str) -> Option<&'static Self> {
        let prefix = name.find('/').map_or(name, |slash| &name[..=slash]);
        ALL.iter().find(|spec| spec.prefix == prefix)
    }
}

/// A table, as a type.
pub trait Table {
    /// What tells its rows apart.
    type Key: Key;
    /// What a row says.
    type Row: Row;
    /// Its name and its rules.
    const SPEC: Spec;
}

/// The key of a table. It is the end of a row's name.
pub trait Key: Sized {
    /// Writes the key.
    fn text(&self) -> String;
    /// Reads a key; `None` if it is malformed.
    fn parse(text: &str) -> Option<Self>;
}

/// The row of a table.
pub trait Row: Sized {
    /// Encodes the row. The result is never empty, because that is a tombstone.
    fn encode(&self) -> Vec<u8>;
    /// Decodes a row; `None` if it is malformed.
    fn decode(bytes: &[u8]) -> Option<Self>;
}

/// A table with one row is a switch.
impl Key for () {
    fn text(&self) -> String {
        String::new()
    }

    fn parse(text: &str) -> Option<Self> {
        text.is_empty().then_some(())
    }
}

impl Key for String {
    fn text(&self) -> String {
        self.clone()
    }

    fn parse(text: &str) -> Option<Self> {
        Some(text.to_owned())
    }
}

impl Key for PeerId {
    fn text(&self) -> String {
        self.to_base58()
    }

    fn parse(text: &str) -> Option<Self> {
        text.parse().ok()
    }
}

/// A table whose rows say nothing is a set.
impl Row for () {
    fn encode(&self) -> Vec<u8> {
        vec![1]
    }

    fn decode(_: &[u8]) -> Option<Self> {
        Some(())
    }
}
