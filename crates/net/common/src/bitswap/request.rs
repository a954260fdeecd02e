//! Asks one peer for blocks, and gives its answers as they come.

use super::{
    asks::{Answer, MAX_ASKED, Waiter},
    message::WantKind,
    session::Session,
};
use cid::Cid;
use std::sync::Arc;
use tokio::sync::mpsc;

/// The answers to one request. Dropping it cancels the wants that are still open.
#[derive(Debug)]
pub struct Answers {
    session: Arc<Session>,
    cids: Vec<Cid>,
    arrived: mpsc::Receiver<(usize, Answer)>,
}

impl Answers {
    /// Asks the peer of `session` for the first [`MAX_ASKED`] of `cids`, once it has room for them.
    pub(super) async fn ask(session: Arc<Session>, cids: &[Cid], kind: WantKind) -> Option<Self> {
        let cids = cids[..cids.len().min(MAX_ASKED)].to_vec();
        let mut places = session.open_wants.clone().acquire_many_owned(cids.len() as u32).await.ok()?;
        let (answers, arrived) = mpsc::channel(cids.len().max(1));
        let bytes = Arc::default();
        let mut asks = session.asks.lock();
        asks.is_used = true;
        for (index, cid) in cids.iter().enumerate() {
            let answers = answers.clone();
            let bytes = Arc::clone(&bytes);
            let waiters = asks.waiting.entry(*cid.hash()).or_default();
            waiters.push(Waiter { index, kind, answers, bytes, place: places.split(1) });
            let wants_block = waiters.iter().any(|waiter| waiter.kind == WantKind::Block);
            asks.outgoing.insert(*cid, if wants_block { WantKind::Block } else { kind });
        }
        drop(asks);
        session.wants_ready.notify_one();
        Some(Self { session, cids, arrived })
    }

    /// Returns the next answer, with the place of its block in the request. `None` if no more will come.
    pub async fn next(&mut self) -> Option<(usize, Answer)> {
        tokio::select! {
            biased;
            answer = self.arrived.recv() => answer,
            () = self.session.gone.cancelled() => None,
        }
    }
}

impl Drop for Answers {
    fn drop(&mut self) {
        self.arrived.close();
        let mut asks = self.session.asks.lock();
        for cid in &self.cids {
            let Some(waiters) = asks.waiting.get_mut(cid.hash()) else { continue };
            waiters.retain(|waiter| !waiter.answers.is_closed());
            if waiters.is_empty() {
                asks.waiting.remove(cid.hash());
                // A want that was never written needs no cancel, so nothing piles up for a peer that does not read.
                if asks.outgoing.remove(cid).is_none() {
                    asks.outgoing.insert(*cid, WantKind::Cancel);
                    self.session.wants_ready.notify_one();
                }
            }
        }
    }
}
