//! The blocks that were imported into the mock.

use cid::Cid;
use std::collections::HashMap;

/// Block sizes, keyed by multihash. Like Kubo, the mock ignores the CID's codec.
#[derive(Debug, Default)]
pub(crate) struct Blocks(HashMap<Vec<u8>, usize>);

impl Blocks {
    pub(crate) fn insert(&mut self, cid: &Cid, size: usize) {
        self.0.insert(cid.hash().to_bytes(), size);
    }

    pub(crate) fn size(&self, cid: &Cid) -> Option<usize> {
        self.0.get(&cid.hash().to_bytes()).copied()
    }
}
