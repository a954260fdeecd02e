//! Short keys for sets of CIDs, each of which takes 200 bytes in memory.

use cluster_unixfs::LongCid;
use std::hash::{BuildHasher, RandomState};

pub(crate) type Fingerprint = (u64, u64);

/// Its keys are random, so no content can be made to collide.
#[derive(Debug, Default)]
pub(crate) struct Fingerprints([RandomState; 2]);

impl Fingerprints {
    /// The codec counts, because it decides about the links. The CID's version does not.
    pub(crate) fn of(&self, cid: &LongCid) -> Fingerprint {
        self.0.each_ref().map(|keys| keys.hash_one((cid.codec(), cid.hash()))).into()
    }
}
