//! Decides how many blocks are sent to a peer before it requests them. Only peers that run ipfs-cluster-rs get such
//! blocks.

use super::ordered_map::OrderedMap;
use cid::Cid;

/// Maximum number of unrequested blocks sent along with one requested block.
pub(super) const MAX_STRIDE: usize = 64;

/// Maximum total size of the unrequested blocks sent along with one requested block.
pub(super) const MAX_STRIDE_BYTES: usize = 256 * 1024;

/// Initial number of read-ahead blocks, used when a peer starts traversing the DAG.
const MIN_STRIDE: usize = 4;

/// Number of recently sent CIDs to remember, so that read-ahead does not send the same block twice.
const MAX_SENT: usize = 8192;

/// Maximum number of CIDs remembered as a peer's likely next requests. Only a request for a remembered CID triggers
/// read-ahead.
const MAX_EXPECTED: usize = 2048;

/// Which blocks a peer got, and which it will probably request next.
///
/// An up-to-date peer requests only new heads, so sending it extra blocks would be wasteful. A peer that is catching up
/// traverses the DAG, requesting the links of each block it receives. Only requests for such links trigger read-ahead,
/// which starts with a few blocks and doubles with each further request.
#[derive(Debug)]
pub(super) struct ReadAhead {
    sent: OrderedMap<Cid, ()>,
    expected: OrderedMap<Cid, ()>,
    stride: usize,
}

impl Default for ReadAhead {
    fn default() -> Self {
        Self { sent: OrderedMap::default(), expected: OrderedMap::default(), stride: MIN_STRIDE / 2 }
    }
}

impl ReadAhead {
    /// Records that a requested block is being sent. Returns how many additional, unrequested blocks to send with it.
    pub(super) fn on_answer(&mut self, cid: Cid) -> usize {
        let walks = self.expected.remove(&cid).is_some();
        self.on_sent(cid);
        if walks {
            self.stride = (self.stride * 2).min(MAX_STRIDE);
            self.stride
        } else {
            self.stride = (self.stride / 2).max(MIN_STRIDE / 2);
            0
        }
    }

    /// Returns whether the block was recently sent to the peer.
    pub(super) fn was_sent(&self, cid: &Cid) -> bool {
        self.sent.contains(cid)
    }

    /// Records that a block is sent to the peer.
    pub(super) fn on_sent(&mut self, cid: Cid) {
        self.sent.insert(cid, ());
        if self.sent.len() > MAX_SENT {
            self.sent.pop_oldest();
        }
    }

    /// Records blocks that the sent blocks link to. The peer will probably request them next.
    pub(super) fn expect(&mut self, links: impl IntoIterator<Item = Cid>) {
        for cid in links {
            if !self.sent.contains(&cid) {
                self.expected.insert(cid, ());
            }
            if self.expected.len() > MAX_EXPECTED {
                self.expected.pop_oldest();
            }
        }
    }
}

#[cfg(test)]
mod tests;
