//! Checks fjall's on-disk format version. fjall's `version` file holds the magic bytes `FJL` and a version byte.

use cluster_core::ports::datastore::StoreError;
use std::path::Path;
use std::{fs, io};

const MAGIC: [u8; 3] = *b"FJL";
/// The only on-disk format version that our version of fjall supports.
pub(crate) const SUPPORTED: u8 = 3;

/// Fails if `database` has an unsupported format version. Must run before anything else reads the files: a newer
/// fjall's journal would be mistaken for a torn write and truncated.
///
/// # Errors
/// [`StoreError::NewerFormat`]; [`StoreError::Damaged`] when a `complete` database has no readable version.
pub(crate) fn check(database: &Path, complete: bool) -> Result<(), StoreError> {
    let path = database.join("version");
    let found = match fs::read(&path) {
        Ok(bytes) => bytes.strip_prefix(&MAGIC).and_then(|rest| rest.first().copied()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(StoreError::io("read", path, error)),
    };
    match found {
        Some(SUPPORTED) => Ok(()),
        Some(newer) if newer > SUPPORTED => Err(StoreError::NewerFormat {
            path: database.to_owned(),
            found: newer.into(),
            supported: SUPPORTED.into(),
        }),
        None if !complete => Ok(()),
        _ => {
            let detail = "it does not contain the version of the engine's format".to_owned();
            Err(StoreError::Damaged { path, detail })
        }
    }
}
