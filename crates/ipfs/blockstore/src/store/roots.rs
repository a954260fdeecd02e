//! The roots of the file systems. They are not counted, as that would take a walk for each change: a collection walks them.

use super::{
    BlockStore, Cancel, Result, Upload, all_rows,
    marks::Marks,
    rows::{self, META, NodePin, VERSION},
    walk::Visit,
};
use cluster_core::{
    PinDepth,
    pinset::RowWriter,
    ports::{
        datastore::{Batch, Cursor, Durability},
        kept_roots::KeptRoot,
    },
};

/// The keys of their rows begin so.
const PREFIX: &[u8] = b"root/";

impl BlockStore {
    pub(crate) fn roots(&self) -> Result<Vec<(String, KeptRoot)>> {
        let decode = |(key, row): (Vec<u8>, Vec<u8>)| {
            let root = rows::decode(&row, |row| {
                Some(KeptRoot { cid: row.bytes()?.try_into().ok()?, note: row.bytes()?.to_vec() })
            })?;
            Ok((String::from_utf8_lossy(&key[PREFIX.len()..]).into_owned(), root))
        };
        all_rows(&*self.index, Cursor::prefix(META, PREFIX))?.into_iter().map(decode).collect()
    }

    /// Sets or removes a root, which takes over the protection of the blocks of `upload`.
    pub(crate) fn set_root(
        &self,
        upload: &Upload,
        name: &str,
        root: Option<KeptRoot>,
        durability: Durability,
    ) -> Result<()> {
        let (mut batch, key) = (Batch::new(), [PREFIX, name.as_bytes()].concat());
        match root {
            Some(KeptRoot { cid, note }) => {
                batch.put(META, key, RowWriter::new(VERSION).bytes(&cid.to_bytes()).bytes(&note).finish());
            }
            None => batch.delete(META, key),
        }
        self.hand_over(upload, batch, durability)
    }

    /// Passes the blocks of each to `found`. A running collection keeps them. Returns false if a failed disk hides some of their links.
    pub(super) fn walk_roots(&self, cancel: &Cancel, found: impl Fn(Marks) -> Result<()>) -> Result<bool> {
        let mut is_complete = true;
        for (_, root) in self.roots()? {
            self.walk(&NodePin::unfinished(root.cid, PinDepth::RECURSIVE), cancel, |visit| {
                is_complete &=
                    !matches!(visit, Visit::Missing { cid, may_link: true } if self.is_hidden(&cid)?);
                Ok(())
            })
            .and_then(&found)?;
        }
        Ok(is_complete)
    }
}
