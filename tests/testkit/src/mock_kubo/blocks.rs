//! The blocks that were imported into the mock.

use cid::{Cid, CidGeneric};
use std::collections::HashMap;

/// Blocks, keyed by multihash. Like Kubo, the mock ignores the CID's codec.
#[derive(Debug, Default)]
pub(crate) struct Blocks(HashMap<Vec<u8>, Vec<u8>>);

impl Blocks {
    pub(crate) fn insert<const S: usize>(&mut self, cid: &CidGeneric<S>, data: &[u8]) {
        self.0.insert(cid.hash().to_bytes(), data.to_vec());
    }

    pub(crate) fn get(&self, cid: &Cid) -> Option<&[u8]> {
        self.0.get(&cid.hash().to_bytes()).map(Vec::as_slice)
    }
}
