//! Keeps a follower's garbage collection away from the volunteer's unpinned blocks (reference/followers.md#shares).
//!
//! `block/rm` cannot do this job: it walks all pins for each block, and removes blocks of MFS and those that are pinned under
//! another CID version. So `repo/gc` runs while *shields* are pinned: guard blocks that link to every block but the follower's
//! garbage.

use super::{
    batch::{is_shield, shield_of},
    records::Record,
};
use crate::kubo::Kubo;
use cid::Cid;
use cluster_core::{
    PinDepth, UnixMillis,
    ports::{BoxFuture, ipfs_connector::IpfsError},
};
use cluster_unixfs::{
    HashFunction, LongCid,
    cid_format::{RAW, lengthen},
    links::{links, may_link},
};
use std::collections::HashSet;

/// With the longest hashes, a shield then stays below 1 MiB.
const LINKS_PER_SHIELD: usize = 8192;

/// The blocks are listed again until none is new. A daemon that is never quiet must not prevent every collection.
const MAX_LISTINGS: usize = 4;

/// The start of a block's hash. A repository can have many millions of blocks.
type Fingerprint = u128;

fn fingerprint(cid: &LongCid) -> Fingerprint {
    cid.hash()
        .digest()
        .iter()
        .take(size_of::<Fingerprint>())
        .fold(0, |sum, byte| (sum << 8) | u128::from(*byte))
}

impl Kubo {
    /// See [`KeptBlocks::spare_foreign_blocks`](cluster_core::ports::KeptBlocks::spare_foreign_blocks).
    pub(super) fn shield_during<'a>(
        &'a self,
        collection: BoxFuture<'a, bool>,
    ) -> BoxFuture<'a, Result<(), IpfsError>> {
        Box::pin(async move {
            let (Some(given_up), Some(records)) = (&self.given_up, &self.kept) else {
                collection.await;
                return Ok(());
            };
            let noted = given_up.read().await?;
            let garbage = self.blocks_below(&noted.roots).await?;
            let record = records.begin();
            let collected = match self.shield_all_but(garbage, &record).await {
                Ok(()) => Ok(collection.await),
                Err(error) => Err(error),
            };
            // If this fails, the shields are released later, like the guards of an interrupted upload.
            if record.exists() {
                _ = self.release_guards(record.id()).await;
            }
            if collected? { given_up.forget(noted).await } else { Ok(()) }
        })
    }

    /// Finds the stored blocks below `roots`. Unlike `refs`, this goes on past the missing blocks of an aborted fetch.
    async fn blocks_below(&self, roots: &[(Cid, PinDepth)]) -> Result<HashSet<Fingerprint>, IpfsError> {
        let mut found = HashSet::new();
        // Apart from `found`, because a guard links to a block as raw, and a pin to the same block with its codec.
        let mut followed = HashSet::new();
        let mut to_visit = Vec::new();
        for (root, depth) in roots {
            found.insert(fingerprint(&lengthen(root)));
            if *depth != PinDepth::DIRECT {
                to_visit.push(lengthen(root));
            }
        }
        while let Some(cid) = to_visit.pop() {
            found.insert(fingerprint(&cid));
            if !may_link(&cid) || !followed.insert(fingerprint(&cid)) {
                continue;
            }
            // The shields of the last collection are garbage, but what they link to is not.
            if let Some(block) = self.read_block(cid).await?.filter(|block| !is_shield(block)) {
                to_visit.extend(links(&cid, &block).unwrap_or_default());
            }
        }
        Ok(found)
    }

    async fn shield_all_but(&self, garbage: HashSet<Fingerprint>, record: &Record) -> Result<(), IpfsError> {
        let mut known = garbage;
        for _ in 0..MAX_LISTINGS {
            let mut new = Vec::new();
            let note = |cid: LongCid| {
                // A pinned link with a shorter hash would fail the collection.
                if cid.hash().digest().len() >= HashFunction::SHORTEST && known.insert(fingerprint(&cid)) {
                    new.push(LongCid::new_v1(RAW, *cid.hash()).to_bytes());
                }
            };
            if !self.each_block(None, note).await? {
                return Err(self.rpc.bad_answer("refs/local", "it could not list all blocks"));
            }
            if new.is_empty() {
                break;
            }
            for blocks in new.chunks(LINKS_PER_SHIELD) {
                let shield =
                    shield_of(blocks.iter().filter_map(|cid| LongCid::try_from(&cid[..]).ok()).collect())?;
                known.insert(fingerprint(&shield.cid));
                record.note(shield.cid).await?;
                // As an upload of long ago, it is released soon after a crash.
                record.end(UnixMillis(0), &[]).await?;
                self.pin_guard(shield).await?;
            }
        }
        Ok(())
    }
}
