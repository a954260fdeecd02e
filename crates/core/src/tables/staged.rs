//! Reads rows of the tables while a batch is being made.

use super::{
    Table, Version,
    rows::{decode_version, live, name_of},
};
use crate::{
    pinset::Staged,
    ports::datastore::{StoreError, Tree},
};

pub(crate) fn staged_version(staged: &Staged, name: &str) -> Result<Option<Version>, StoreError> {
    Ok(staged.get(Tree::Tables, name.as_bytes())?.and_then(|row| decode_version(&row)))
}

/// Reads the row under `key`.
///
/// # Errors
/// When the store fails.
pub fn staged_row<T: Table>(staged: &Staged, key: &T::Key) -> Result<Option<T::Row>, StoreError> {
    Ok(staged_version(staged, &name_of::<T>(key))?.as_ref().and_then(live::<T>))
}
