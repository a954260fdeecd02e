//! Content that the operator has taken down on all peers (reference/takedowns.md).

use crate::{
    UnixMillis, access,
    pinset::{RowReader, RowWriter},
    ports::api_error::ApiError,
    tables::{Denied, Row, Rows},
};
use cid::{CidGeneric, multibase::Base};
use parking_lot::RwLock;
use std::{collections::BTreeSet, sync::Arc};

/// Why a CID is denied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Takedown {
    /// The CID as it was given.
    pub cid: String,
    /// The operator's note.
    pub reason: String,
    /// The user or token that has denied it.
    pub by: String,
    /// When.
    pub time: UnixMillis,
}

impl Row for Takedown {
    fn encode(&self) -> Vec<u8> {
        [&self.cid, &self.reason, &self.by]
            .iter()
            .fold(RowWriter::new(1), |row, text| row.bytes(text.as_bytes()))
            .int(self.time.0)
            .finish()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(bytes, 1)?;
        let mut text = || Some(str::from_utf8(row.bytes()?).ok()?.to_owned());
        Some(Self { cid: text()?, reason: text()?, by: text()?, time: UnixMillis(row.int()?) })
    }
}

/// Returns the key of a block in the tables: the double hash of the denylist format, so that followers get no list of such CIDs.
pub fn double_hash<const S: usize>(cid: &CidGeneric<S>) -> String {
    let digest = access::hash(Base::Base58Btc.encode(cid.hash().to_bytes()).as_bytes());
    Base::Base58Btc.encode([&[0x12, 32], &digest[..]].concat())
}

/// The denied blocks. Clones share them, and see them change.
#[derive(Debug, Clone, Default)]
pub struct Takedowns(Arc<RwLock<BTreeSet<String>>>);

impl Takedowns {
    /// Takes over the table [`Denied`].
    pub fn follow(&self, rows: &Rows) {
        *self.0.write() = rows.keys::<Denied>().collect();
    }

    /// Returns their double hashes.
    pub fn hashes(&self) -> BTreeSet<String> {
        self.0.read().clone()
    }

    /// Returns whether nothing is denied.
    pub fn is_empty(&self) -> bool {
        self.0.read().is_empty()
    }

    /// Returns whether a block is denied, under any version and codec of its CID.
    pub fn has<const S: usize>(&self, cid: &CidGeneric<S>) -> bool {
        let all = self.0.read();
        !all.is_empty() && all.contains(&double_hash(cid))
    }

    /// Checks that a block may be read, uploaded or pinned.
    ///
    /// # Errors
    /// If it is denied.
    pub fn check<const S: usize>(&self, cid: &CidGeneric<S>) -> Result<(), ApiError> {
        if self.has(cid) { Err(ApiError::Denied(cid.to_string())) } else { Ok(()) }
    }
}
