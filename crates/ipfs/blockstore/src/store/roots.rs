//! The roots of the file systems. They are not counted, as that would take a walk for each change: a collection walks them.

use super::{
    BlockStore, Cancel, Result, Upload, all_rows,
    counts::MissingBlocks,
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
        let mut batch = Batch::new();
        let key = [PREFIX, name.as_bytes()].concat();
        match &root {
            Some(KeptRoot { cid, note }) => {
                batch.put(META, key, RowWriter::new(VERSION).bytes(&cid.to_bytes()).bytes(note).finish());
            }
            None => {
                self.remove_copy_of_root(name)?;
                batch.delete(META, key);
            }
        }
        self.hand_over(upload, batch, durability)?;
        root.inspect(|root| self.copy_root(name, root));
        Ok(())
    }

    /// Passes the blocks of each to `found`. A running collection keeps them.
    pub(super) fn walk_roots(
        &self,
        cancel: &Cancel,
        found: impl Fn(Marks) -> Result<()>,
    ) -> Result<MissingBlocks> {
        let mut missing = MissingBlocks::Nothing;
        for (_, root) in self.roots()? {
            let blocks = self.walk(&NodePin::unfinished(root.cid, PinDepth::RECURSIVE), cancel, |visit| {
                if let Visit::Missing { cid, may_link } = visit
                    && self.last_location(&rows::key_of(&cid))?.is_some()
                {
                    missing.add(root.cid, cid, may_link);
                }
                Ok(())
            })?;
            found(blocks)?;
        }
        Ok(missing)
    }
}
