//! Stores batches of uploads.

use super::packs::Packs;
use super::{
    BlockStore, Result,
    ledger::{Source, Use},
    pack_file, rows,
    space::Need,
    uploads::Upload,
};
use bytes::Bytes;
use cluster_core::ports::{
    content::{ContentBlock, MAX_BLOCK},
    datastore::Batch,
    ipfs_connector::IpfsError,
};
use cluster_unixfs::{LongCid, cid_format};
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A batch of an upload.
#[derive(Clone)]
pub(crate) struct Put {
    pub(crate) upload: Arc<Upload>,
    pub(crate) blocks: Arc<[ContentBlock]>,
    /// With this, the upload ends now.
    pub(crate) last_root: Option<LongCid>,
    /// Whether the blocks are known to match their CIDs.
    pub(crate) is_verified: bool,
}

/// The key of a block, the head of its record, and its data.
type Record<'a> = (Vec<u8>, Vec<u8>, &'a Bytes);

impl BlockStore {
    /// Verifies and stores the blocks of each put, and protects them as part of its upload. They are durable once that has
    /// ended. If there is no room for a put, stores nothing of it, and returns what it needs. All share the syncs of the disk.
    pub(crate) fn put(&self, puts: &[Put]) -> Result<Vec<Result<Option<Need>>>> {
        let prepared = Vec::from_iter(puts.iter().map(|put| self.prepare(put)));
        let mut packs = self.packs()?;
        let before = Vec::from_iter(puts.iter().map(|put| put.upload.batches.load(Relaxed)));
        self.put_prepared(puts, &prepared, &mut packs).or_else(|error| {
            // The disk or the pack that has failed is not chosen again. After a failure of the index, a second attempt is in vain.
            if packs.has_commit_failed || packs.recover().is_err() {
                return Err(error);
            }
            puts.iter().zip(before).for_each(|(put, batches)| put.upload.batches.store(batches, Relaxed));
            self.put_prepared(puts, &prepared, &mut packs)
        })
    }

    fn put_prepared(
        &self,
        puts: &[Put],
        prepared: &[Result<Vec<Record<'_>>>],
        packs: &mut Packs,
    ) -> Result<Vec<Result<Option<Need>>>> {
        let mut batch = Batch::new();
        let mut appended = HashSet::new();
        let mut results = Vec::new();
        let mut ending = Vec::new();
        for (Put { upload, blocks, last_root, .. }, records) in puts.iter().zip(prepared) {
            let result = match last_root
                .map_or(Ok(()), |_| self.check_batches(upload))
                .and(records.as_ref().map_err(Clone::clone))
            {
                Ok(records) => Ok(self.stage(upload, blocks, records, packs, (&mut batch, &mut appended))?),
                Err(error) => Err(error),
            };
            ending.extend(
                last_root.as_ref().filter(|_| matches!(result, Ok(None))).map(|root| (&**upload, root)),
            );
            results.push(result);
        }
        Upload::commit_ends(&ending, packs, batch).map(|()| results)
    }

    /// Does what needs no lock.
    fn prepare<'a>(&self, Put { upload, blocks, is_verified, .. }: &'a Put) -> Result<Vec<Record<'a>>> {
        if !is_verified || blocks.iter().any(|block| block.data.len() > MAX_BLOCK) {
            verify(blocks)?;
        }
        self.check_folder()?;
        self.check_size(upload.forecast())?;
        let mut seen = HashSet::new();
        let stored = blocks
            .iter()
            .filter(|block| cid_format::inlined(&block.cid).is_none() && seen.insert(*block.cid.hash()));
        let record = |ContentBlock { cid, data }: &'a ContentBlock| {
            let key = rows::key_of(cid);
            self.drop_if_damaged(&key)?;
            let head = pack_file::head(&key, data);
            Ok((key, head, data))
        };
        stored.map(record).collect()
    }

    /// Appends the new blocks, and adds their rows to `batch`. `appended` has the keys that only `batch` knows so far.
    fn stage(
        &self,
        upload: &Upload,
        blocks: &[ContentBlock],
        records: &[Record<'_>],
        packs: &mut Packs,
        (batch, appended): (&mut Batch, &mut HashSet<Vec<u8>>),
    ) -> Result<Option<Need>> {
        let mut new = Vec::with_capacity(records.len());
        if upload.batches.load(Relaxed) == 0 {
            upload.outages.store(self.disks.outages(), Relaxed);
        }
        for record in records {
            if !appended.contains(&record.0) && self.locate_and_keep(&record.0)?.is_none() {
                new.push(record);
            }
        }
        let bytes = new.iter().map(|(_, head, data)| (head.len() + data.len()) as u64).sum();
        let given = blocks.iter().map(|block| block.data.len() as u64).sum();
        let need = Need { blocks: records.len() as u64, bytes, given };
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
        self.space.add_index_rows(records.len() - new.len());
        upload.add_rows(records.iter().map(|(key, ..)| key.as_slice()), batch);
        for (key, head, data) in new {
            packs.append(
                (key, head.clone(), data),
                (Use::Held, Source::Stored),
                &mut upload.disk.lock(),
                batch,
            )?;
            appended.insert(key.clone());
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
