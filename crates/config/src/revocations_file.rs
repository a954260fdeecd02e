//! The file `revocations.json`, with the revoked tokens and the takedowns (reference/trust.md#files). It outlasts the store,
//! so that a restored backup does not undo them.

use crate::{
    SideFileError,
    side_file::{parse_json, read, write_json},
};
use cluster_core::tables::{Denied, DenyReasons, Rows, Table, Tenants, Tokens};
use data_encoding::BASE64;
use serde::{Deserialize, Serialize};
use std::{
    collections::HashSet,
    io,
    path::{Path, PathBuf},
};

const FORMAT: u32 = 1;

const REMEDY: &str = "Copy it from another peer of the cluster, or delete it";

#[derive(Serialize, Deserialize)]
struct Json {
    format: u32,
    rows: String,
}

/// A handle to the file.
#[derive(Debug, Clone)]
pub struct RevocationsFile(PathBuf);

impl RevocationsFile {
    /// Names the file in the folder `base`.
    pub fn of(base: &Path) -> Self {
        Self(base.join("revocations.json"))
    }

    /// Reads the rows, of which there are none without the file.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn read(&self) -> Result<Rows, SideFileError> {
        let decode = |Json { format, rows }| {
            let bytes = BASE64.decode(rows.as_bytes()).ok().filter(|_| format == FORMAT)?;
            Rows::decode(&bytes)
        };
        Ok(read(&self.0, REMEDY, |bytes| parse_json(bytes, decode))?.unwrap_or_default())
    }

    /// Picks the rows of the `tables` that belong in the file.
    pub fn select(tables: &Rows) -> Rows {
        // The tokens of a removed tenant go with it, so a restore that brings the tenant back brings them back too.
        let removed = tables.list::<Tenants>().filter(|(_, tenant)| tenant.removed.is_some());
        let removed = HashSet::<String>::from_iter(removed.map(|(owner, _)| owner.as_str().to_owned()));
        let is_of_removed =
            |token: &str| token.rsplit_once('/').is_some_and(|(owner, _)| removed.contains(owner));
        let selected = tables.iter().filter(|(name, version)| match name.strip_prefix(Tokens::SPEC.prefix) {
            Some(token) => version.val.is_empty() && !is_of_removed(token),
            None => name.starts_with(Denied::SPEC.prefix) || name.starts_with(DenyReasons::SPEC.prefix),
        });
        selected.map(|(name, version)| (name.to_owned(), version.clone())).collect()
    }

    /// Adds rows. None is ever dropped, because a store drops its tombstones, and a new store has none. Blocks.
    ///
    /// # Errors
    /// The file cannot be read or written.
    pub fn add(&self, rows: &Rows) -> io::Result<()> {
        let mut all = self.read().map_err(io::Error::other)?;
        if !all.merge(rows) {
            return Ok(());
        }
        write_json(&self.0, &Json { format: FORMAT, rows: BASE64.encode(&all.encode()) })
    }
}
