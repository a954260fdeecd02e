//! The queue of strongly consistent reads that will share the next read-index request to the leader (see `reading`).

use tokio::sync::{mpsc, oneshot};

/// Capacity of the queue. When it is full, a read waits for a free slot until its deadline.
pub(super) const WAITING: usize = 4096;

/// The read index obtained from the leader, or an error message.
pub(super) type Index = Result<u64, String>;
pub(super) type ReadReply = oneshot::Sender<Index>;

/// The queue of reads waiting for the next read-index request to the leader.
#[derive(Debug)]
pub(super) struct Rounds(mpsc::Sender<ReadReply>);

impl Rounds {
    pub(super) fn new() -> (Self, mpsc::Receiver<ReadReply>) {
        let (queue, reads) = mpsc::channel(WAITING);
        (Self(queue), reads)
    }

    /// Waits for the result of the next read-index request; `None` if this peer is shutting down.
    pub(super) async fn next(&self) -> Option<Index> {
        let (reply, answer) = oneshot::channel();
        self.0.send(reply).await.ok()?;
        answer.await.ok()
    }
}
