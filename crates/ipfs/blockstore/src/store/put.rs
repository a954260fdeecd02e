//! Stores one batch of an upload.

use super::{BlockStore, Result, ledger::Use, pack_file, rows, space::Need, uploads::Upload};
use cluster_core::ports::{
    content::{ContentBlock, MAX_BLOCK},
    datastore::{Batch, Durability},
    ipfs_connector::IpfsError,
};
use cluster_unixfs::{LongCid, cid_format};
use std::collections::HashSet;

impl BlockStore {
    /// Verifies and stores `blocks`, and protects them as part of `upload`. They are durable once the upload has ended.
    /// With `last_root`, it ends now. If there is no room for them, stores nothing, and returns what they need.
    pub(crate) fn put(
        &self,
        upload: &Upload,
        blocks: &[ContentBlock],
        last_root: Option<&LongCid>,
    ) -> Result<Option<Need>> {
        verify(blocks)?;
        self.check_folder()?;
        self.check_size(upload.forecast())?;
        let mut seen = HashSet::new();
        let stored = blocks
            .iter()
            .filter(|block| cid_format::inlined(&block.cid).is_none() && seen.insert(*block.cid.hash()));
        let keyed: Vec<_> = stored.map(|block| (rows::key_of(&block.cid), &block.data)).collect();
        let mut records = Vec::with_capacity(keyed.len());
        for (key, data) in &keyed {
            self.drop_if_damaged(key)?;
            records.push((key, pack_file::head(key, data), data));
        }

        let mut packs = self.packs()?;
        if last_root.is_some() {
            self.check_batches(upload)?;
        }
        let mut new = Vec::with_capacity(records.len());
        for record in records {
            if self.locate_and_keep(record.0)?.is_none() {
                new.push(record);
            }
        }
        let bytes = new.iter().map(|(_, head, data)| (head.len() + data.len()) as u64).sum();
        let given = blocks.iter().map(|block| block.data.len() as u64).sum();
        let need = Need { blocks: keyed.len() as u64, bytes, given };
        if self.space.shortfall(&*self.index, need)? > 0 {
            // A full node must still get back what it has lost: until then it may not be able to collect garbage.
            let is_repair =
                !new.is_empty() && new.iter().all(|(key, ..)| matches!(self.lost(key), Ok(Some(_))));
            if !is_repair {
                return Ok(Some(need));
            }
        }
        upload.forecast.lock().add(need);
        // The upload's row lists the stored blocks too.
        self.space.add_index_rows(keyed.len() - new.len());
        let mut batch = Batch::new();
        upload.add_rows(keyed.iter().map(|(key, _)| key.as_slice()), &mut batch);
        for (key, head, data) in new {
            packs.append(key, &head, data, Use::Held, &mut batch)?;
        }
        match last_root {
            Some(root) => upload.commit_last(&mut packs, batch, root)?,
            None => packs.commit(batch, Durability::Lazy)?,
        }
        Ok(None)
    }
}

pub(super) fn verify(blocks: &[ContentBlock]) -> Result<()> {
    let matches = cid_format::match_each(blocks.iter().map(|block| (&block.cid, &block.data[..])));
    for (ContentBlock { cid, data }, matches) in blocks.iter().zip(matches) {
        let cause = match matches {
            false => format!(
                "the data of the block {cid} does not match its CID, or its hash function is not allowed"
            ),
            true if data.len() > MAX_BLOCK => format!("the block {cid} has more than {MAX_BLOCK} bytes"),
            true => continue,
        };
        return Err(IpfsError::BadContent { cause });
    }
    Ok(())
}
