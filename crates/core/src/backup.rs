//! What a backup of the cluster has, and how one is requested (`docs/guides/backup.md`).

mod ancestry;
mod differences;
pub mod expiry;

pub use ancestry::{Ancestry, BackupId};
pub use differences::{Counts, Differences};

use crate::{
    pinset::{counters::Counters, removed},
    ports::{
        BoxStream,
        api_error::ApiError,
        datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
    },
    shards::RootCount,
    tables::{Claims, Names, Table, Tenants, Tokens, stored},
};
use serde::{Deserialize, Serialize};

/// Lists the rows that depend on no peer, consensus or engine: pins, tables with their floors, and removed pins. The pins come
/// first, because they are written to an empty store.
pub fn parts() -> [(Tree, Cursor); 3] {
    [
        (Tree::Pins, Cursor::all(Tree::Pins)),
        (Tree::Tables, Cursor::all(Tree::Tables)),
        (Tree::Meta, removed::cursor()),
    ]
}

/// Returns which of the [`parts`] a row belongs to; `None` if no backup has such a row.
pub fn part_of(tree: Tree, key: &[u8]) -> Option<u8> {
    match tree {
        Tree::Pins => Some(0),
        Tree::Tables => Some(1),
        Tree::Meta if key.starts_with(removed::PREFIX) => Some(2),
        _ => None,
    }
}

/// Who can decrypt a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupKeys {
    /// Public keys of age. Only the crate that encrypts can parse them.
    pub recipients: Vec<String>,
    /// Whether the cluster's own keys decrypt it too: the identities of the writers, and the secret unless followers have it.
    pub cluster_secret: bool,
}

/// A backup whose snapshot is taken.
pub struct Backup {
    /// Whether it lacks nothing but content.
    pub is_complete: bool,
    /// The encrypted file.
    pub file: BoxStream<'static, Result<Vec<u8>, ApiError>>,
}

/// Counts what a store has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Contents {
    /// The pins. A sharded root is one.
    pub pins: u64,
    /// The shards of those roots.
    #[serde(skip_serializing_if = "is_zero")]
    pub shards: u64,
    /// The tenants that are not removed.
    pub tenants: u64,
    /// The tokens that are not revoked.
    pub tokens: u64,
    /// The live claims, except those of shards.
    pub claims: u64,
    /// The published and the followed names.
    pub names: u64,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl Contents {
    /// Reads all rows of the counted tables, so it is for procedures that go through the whole store anyway.
    ///
    /// # Errors
    /// When the store fails.
    pub fn count(view: &dyn Snapshot) -> Result<Self, StoreError> {
        let sharded = RootCount::read(view)?;
        Ok(Self {
            pins: sharded.pins(Counters::load(view)?.pins()),
            shards: sharded.shards,
            tenants: count::<Tenants>(view, |tenant| tenant.removed.is_none())?,
            tokens: count::<Tokens>(view, |_| true)?,
            claims: count::<Claims>(view, |claim| claim.is_live() && claim.owner.shard_record().is_none())?,
            names: count::<Names>(view, |name| name.exists())?,
        })
    }

    /// Lists the counts, such as `pins: 6, shards: 14, tokens: 1`.
    pub fn listed(&self) -> String {
        let shards = if self.shards > 0 { format!(", shards: {}", self.shards) } else { String::new() };
        let guarded = self.guarded().map(|list| format!(", {list}")).unwrap_or_default();
        format!("pins: {}{shards}{guarded}", self.pins)
    }

    /// Lists what the guarded tables have, such as `tenants: 2, tokens: 1`; `None` if they have nothing.
    pub fn guarded(&self) -> Option<String> {
        let Self { pins: _, shards: _, tenants, tokens, claims, names } = *self;
        let all =
            [("tenants", tenants), ("tokens", tokens), ("claims", claims), ("names with their keys", names)];
        let listed =
            all.iter().filter(|(_, count)| *count > 0).map(|(what, count)| format!("{what}: {count}"));
        listed.reduce(|list, next| format!("{list}, {next}"))
    }
}

fn count<T: Table>(view: &dyn Snapshot, counts: fn(&T::Row) -> bool) -> Result<u64, StoreError> {
    let mut cursor = Cursor::prefix(Tree::Tables, T::SPEC.prefix.as_bytes());
    let mut count = 0;
    while !cursor.is_done() {
        let page = cursor.next_page_of(view, MAX_PAGE)?;
        count += page.iter().filter_map(stored::typed::<T>).filter(|(_, row)| counts(row)).count() as u64;
    }
    Ok(count)
}
