//! A queue of blocks to send to one peer, bounded by both total size and block count.

use cluster_core::ports::{BoxStream, content::UploadMessage};
use futures_util::{StreamExt, stream};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::timeout,
};

/// Maximum bytes queued for one peer. The queues share block data, so memory use does not grow with the number of
/// peers.
pub(super) const BYTES: usize = 8 << 20;
/// Maximum number of blocks queued for one peer.
pub(super) const BLOCKS: usize = 8192;

/// The sending half of one peer's block queue. Dropping it ends the stream to that peer.
#[derive(Debug)]
pub(super) struct Window {
    sender: mpsc::Sender<(UploadMessage, OwnedSemaphorePermit)>,
    room: Arc<Semaphore>,
}

/// The result of trying to queue a block.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Offered {
    /// The block was queued.
    Taken,
    /// The queue is full, or stayed full until the timeout.
    Full,
    /// The receiving peer has stopped accepting blocks.
    Closed,
}

impl Window {
    /// Creates an empty queue, and returns its sending half and its receiving stream.
    pub(super) fn open() -> (Self, BoxStream<'static, UploadMessage>) {
        // The channel bounds the block count and the semaphore bounds the total size. When either is exhausted, the
        // upload waits for the peer or gives up on it.
        let (sender, receiver) = mpsc::channel(BLOCKS);
        let messages = stream::unfold(receiver, async |mut receiver| {
            let (message, _room) = receiver.recv().await?;
            Some((message, receiver))
        });
        (Self { sender, room: Arc::new(Semaphore::new(BYTES)) }, messages.boxed())
    }

    /// Queues a block for the peer without waiting, unless the queue is full or closed.
    pub(super) fn offer(&self, message: &UploadMessage) -> Offered {
        if self.sender.is_closed() {
            return Offered::Closed;
        }
        let Ok(room) = self.room.clone().try_acquire_many_owned(size(message)) else { return Offered::Full };
        match self.sender.try_send((message.clone(), room)) {
            Ok(()) => Offered::Taken,
            Err(mpsc::error::TrySendError::Full(_)) => Offered::Full,
            Err(mpsc::error::TrySendError::Closed(_)) => Offered::Closed,
        }
    }

    /// Queues a block for the peer, waiting up to `limit` for space in the queue.
    pub(super) async fn wait(&self, message: &UploadMessage, limit: Duration) -> Offered {
        let put = async {
            let room = cluster_runtime::select! {
                () = self.sender.closed() => return Offered::Closed,
                room = self.room.clone().acquire_many_owned(size(message)) => room,
            };
            // This cannot fail, because nobody closes the semaphore.
            let Ok(room) = room else { return Offered::Closed };
            match self.sender.send((message.clone(), room)).await {
                Ok(()) => Offered::Taken,
                Err(_) => Offered::Closed,
            }
        };
        timeout(limit, put).await.unwrap_or(Offered::Full)
    }
}

fn size(message: &UploadMessage) -> u32 {
    message.size().clamp(1, BYTES) as u32
}
