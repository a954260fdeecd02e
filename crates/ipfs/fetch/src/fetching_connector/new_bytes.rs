//! Estimates how much of a DAG is not stored, from its upper blocks and the sizes that their links state
//! (reference/copies.md#space).
//!
//! A stored block is taken to have all below it, and a link to state the truth. So whoever relies on the estimate must still
//! count what arrives.

use super::FetchingConnector;
use crate::{local_source::are_stored, missing::Missing};
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::content::{Priority, SMALL_PIN},
};
use cluster_unixfs::{
    LongCid,
    cid_format::{DAG_PB, inlined, lengthen},
    links::entries,
};
use std::{collections::BinaryHeap, time::Duration};
use tokio::time::{Instant, timeout_at};

/// After this time, or so many blocks, the rest counts as new.
const TIME_LIMIT: Duration = Duration::from_secs(5);
const MAX_READ: usize = 1024;

/// Unrelated content is given up after so many blocks in a row that link to nothing stored.
const MAX_VAIN: usize = 8;

impl FetchingConnector {
    async fn is_whole(&self, root: Cid) -> bool {
        let session = self.reader.session(Some(lengthen(&root))).uncached().only_local();
        let missing = Missing::new(root, PinDepth::RECURSIVE, self.inner.clone(), &session)
            .with_patience(Duration::ZERO);
        let unavailable = missing.unavailable();
        Box::pin(missing.fetch()).await.is_none() && unavailable.lock().is_none()
    }

    pub(super) async fn estimate_new_bytes(&self, short: Cid) -> Option<u64> {
        let root = lengthen(&short);
        let deadline = Instant::now() + TIME_LIMIT;
        // A stored root may be all that an earlier attempt has left, or that of a removed pin whose garbage is whole.
        if self.inner.has_block(root).await.ok()? {
            return timeout_at(deadline, self.is_whole(short)).await.ok()?.then_some(0);
        }
        if root.codec() != DAG_PB {
            return None;
        }
        let session = self.reader.session(Some(root)).background(Priority::Repair).only_remote();
        let mut open = BinaryHeap::from([(0, root)]);
        let mut new = 0_u64;
        let mut vain = 0;
        let mut shares = false;
        for _ in 0..MAX_READ {
            let Some(&(_, cid)) = open.peek().filter(|_| vain < MAX_VAIN) else { break };
            let read = async {
                let block = session.get(cid).await.ok()?;
                let links = Vec::from_iter(entries(&cid, &block).ok()?.into_iter().map(|entry| entry.link));
                let cids: Vec<LongCid> = links.iter().map(|link| link.cid).collect();
                Some((block.len() as u64, links, are_stored(&*self.inner, &cids).await.ok()?))
            };
            let Ok(Some((length, links, stored))) = timeout_at(deadline, read).await else { break };
            open.pop();
            new = new.saturating_add(length);
            vain += 1;
            for (link, is_stored) in links.into_iter().zip(stored) {
                if is_stored && inlined(&link.cid).is_none() {
                    vain = 0;
                    shares = true;
                } else if link.cid.codec() == DAG_PB && link.cumulative_size > SMALL_PIN {
                    open.push((link.cumulative_size, link.cid));
                } else {
                    // It may be a leaf, and reading that would cost as much as fetching it.
                    new = new.saturating_add(link.cumulative_size);
                }
            }
        }
        shares.then(|| open.iter().fold(new, |new, (size, _)| new.saturating_add(*size)))
    }
}
