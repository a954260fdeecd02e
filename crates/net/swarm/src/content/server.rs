//! Sends other peers the blocks of content that they ask for.

use super::{STALL_LIMIT, frame};
use crate::{
    BoxedStream, Counter, Trusted,
    stream_io::{within, write_all},
};
use cluster_core::{
    PeerId,
    ports::{ContentBlocks, content::MAX_BLOCK},
};
use futures_util::io::AsyncWriteExt;
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    io,
    sync::{Arc, OnceLock, Weak},
};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

/// How many requests are answered at once. Each holds one block in memory. Further requests wait.
const AT_ONCE: usize = 64;

/// How many of them may belong to one peer, so that a peer that reads slowly leaves room for the others.
const AT_ONCE_PER_PEER: usize = 8;

/// Small blocks are sent together, in writes of about this many bytes.
const WRITE_SIZE: usize = 64 * 1024;

/// Answers requests for content.
pub(crate) struct ContentServer {
    /// The blocks, and which peers may read them.
    served: OnceLock<(Arc<dyn ContentBlocks>, Trusted)>,
    turns: Semaphore,
    turns_of_peers: Mutex<HashMap<PeerId, Weak<Semaphore>>>,
    /// Counts the requests of peers that may not read.
    pub(crate) refused: Counter,
    stop: CancellationToken,
}

impl ContentServer {
    pub(crate) fn new(stop: CancellationToken) -> Self {
        Self {
            served: OnceLock::new(),
            turns: Semaphore::new(AT_ONCE),
            turns_of_peers: Mutex::default(),
            refused: Counter::default(),
            stop,
        }
    }

    /// Starts answering. Earlier requests are dropped, and their senders try again.
    pub(crate) fn serve(&self, blocks: Arc<dyn ContentBlocks>, may_read: Trusted) {
        _ = self.served.set((blocks, may_read));
    }

    /// Answers in a task of its own. The host limits each peer's streams, and so the number of tasks.
    pub(crate) fn on_stream(self: &Arc<Self>, peer: PeerId, stream: BoxedStream) {
        let Some((blocks, may_read)) = self.served.get().cloned() else { return };
        if !may_read(&peer) {
            return self.refused.increase();
        }
        let server = self.clone();
        tokio::spawn(async move {
            if let Some(Err(error)) =
                server.stop.run_until_cancelled(server.answer(peer, stream, &*blocks)).await
            {
                tracing::debug!(target: "swarm", %peer, %error, "cannot send content to a peer");
            }
        });
    }

    async fn answer(
        &self,
        peer: PeerId,
        mut stream: BoxedStream,
        blocks: &dyn ContentBlocks,
    ) -> io::Result<()> {
        let own_turns = self.turns_of(peer);
        let _own_turn = own_turns.acquire().await;
        let cids = frame::read_request(&mut stream).await?;
        let _turn = self.turns.acquire().await;
        let (mut unsent, mut bytes) = (Vec::new(), 0);
        for cid in cids {
            if bytes >= MAX_BLOCK {
                break;
            }
            let Ok(block) = blocks.get_block(cid).await else { break };
            unsent.extend(block.as_ref().map_or(frame::MISSING, |block| block.len() as u32).to_be_bytes());
            let block = block.unwrap_or_default();
            bytes += block.len();
            unsent.extend_from_slice(&block);
            if unsent.len() >= WRITE_SIZE {
                write_all(&mut stream, &unsent, STALL_LIMIT).await?;
                unsent.clear();
            }
        }
        unsent.extend(frame::END.to_be_bytes());
        write_all(&mut stream, &unsent, STALL_LIMIT).await?;
        within(STALL_LIMIT, stream.close()).await
    }

    fn turns_of(&self, peer: PeerId) -> Arc<Semaphore> {
        let mut all = self.turns_of_peers.lock();
        all.retain(|_, turns| turns.strong_count() > 0);
        all.get(&peer).and_then(Weak::upgrade).unwrap_or_else(|| {
            let turns = Arc::new(Semaphore::new(AT_ONCE_PER_PEER));
            all.insert(peer, Arc::downgrade(&turns));
            turns
        })
    }
}
