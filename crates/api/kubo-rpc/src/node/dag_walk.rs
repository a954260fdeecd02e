//! Visits each block of a DAG once, in limited memory.

use super::error::CallError;
use cluster_gateway::seen::Seen;
use cluster_unixfs::{LongCid, Walk, links::entries};
use std::hash::Hash;

/// The most blocks that a call tells apart. That takes 70 MB, and suffices for 900 GB in blocks of the usual size.
pub(super) const MAX_DISTINCT: usize = 3_600_000;

/// The most links that may wait to be followed. Each takes about 200 bytes.
const MAX_WAITING: usize = 500_000;

/// Goes depth first. As Kubo does, it also visits the blocks that are inlined in their links.
pub(super) struct DagWalk {
    walk: Walk,
    seen: Seen,
}

impl DagWalk {
    pub(super) fn new(root: LongCid) -> Self {
        Self { walk: Walk::new(root, true).repeating(), seen: Seen::up_to(MAX_DISTINCT) }
    }

    /// Fails once there are too many blocks to tell whether one is new.
    pub(super) fn next_new(&mut self) -> Result<Option<LongCid>, CallError> {
        check_room(&self.seen).map(|()| self.next_or_again())
    }

    /// Blocks beyond the first [`MAX_DISTINCT`] may come again.
    pub(super) fn next_or_again(&mut self) -> Option<LongCid> {
        self.walk.find(|cid| self.seen.is_new(cid))
    }

    pub(super) fn follow(&mut self, cid: &LongCid, block: &[u8]) -> Result<(), CallError> {
        self.walk.visit_next(entries(cid, block)?.iter().map(|entry| entry.link.cid).collect());
        check_waiting(self.walk.ahead().len())
    }
}

/// Like [`Seen::is_new`], but fails instead of forgetting.
pub(super) fn is_new(seen: &mut Seen, item: &impl Hash) -> Result<bool, CallError> {
    check_room(seen).map(|()| seen.is_new(item))
}

fn check_room(seen: &Seen) -> Result<(), CallError> {
    if seen.is_full() {
        Err(CallError::Limit { limit: MAX_DISTINCT, what: "distinct blocks" })
    } else {
        Ok(())
    }
}

pub(super) fn check_waiting(links: usize) -> Result<(), CallError> {
    CallError::check_limit(links, MAX_WAITING, "links wait to be followed")
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_unixfs::cid_format::DAG_CBOR;

    #[test]
    fn a_dag_that_is_both_deep_and_wide_is_refused() {
        let cid = LongCid::new_v1(DAG_CBOR, Default::default());
        let block = [vec![0x99, 0xff, 0xff], b"\xd8\x2a\x45\x00\x01\x55\x00\x00".repeat(0xffff)].concat();
        let mut walk = DagWalk::new(cid);
        assert_eq!((0..20).position(|_| walk.follow(&cid, &block).is_err()), Some(MAX_WAITING / 0xffff));
    }

    #[test]
    fn a_count_fails_before_it_is_wrong() {
        let mut seen = Seen::up_to(2);
        assert_eq!(
            [1, 1, 2, 3].map(|item| is_new(&mut seen, &item).ok()),
            [Some(true), Some(false), Some(true), None]
        );
    }
}
