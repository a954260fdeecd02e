//! Runs the multiplexer of a connection in a task of its own.
//!
//! libp2p would run it in the connection's task, which polls the handler of every protocol whenever it wakes up. That
//! costs more than sending a small message: in a test build, 3,000 Raft requests and their answers take 2.3 s of
//! processor time with libp2p's own upgrade, and 0.85 s with this one.

use super::stream_ends::{Stream, StreamEnds};
use futures_util::{AsyncRead, AsyncWrite, FutureExt as _, future::poll_fn};
use libp2p::core::muxing::{StreamMuxer, StreamMuxerEvent};
use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::sync::{mpsc, oneshot};
use tokio_util::task::AbortOnDropHandle;
use yamux::{Connection, ConnectionError};

/// Limit on the inbound streams that wait to be accepted. Further ones are reset.
const MAX_WAITING: usize = 256;

/// A dead connection with a full send buffer would never finish closing, and its peer would stay listed as connected.
const CLOSE_LIMIT: std::time::Duration = std::time::Duration::from_secs(5);

/// A multiplexer whose socket is read and written by another task. Dropping it ends that task and drops the socket.
pub struct DrivenMuxer {
    inbound: mpsc::Receiver<Stream>,
    /// Asks the task for an outbound stream. `None` tells it to close the connection.
    requests: Option<mpsc::Sender<oneshot::Sender<Stream>>>,
    /// The outbound stream that was asked for. There is one request at a time.
    opening: Option<oneshot::Receiver<Stream>>,
    /// `None` once its result is taken.
    task: Option<AbortOnDropHandle<io::Result<()>>>,
}

impl DrivenMuxer {
    pub(super) fn spawn<S>(connection: Connection<S>, ends: StreamEnds) -> Self
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let (accepted, inbound) = mpsc::channel(MAX_WAITING);
        let (requests, requested) = mpsc::channel(1);
        let driving = drive(connection, ends, accepted, requested);
        let task = tokio::spawn(driving.map(|result| result.map_err(io::Error::other)));
        Self { inbound, requests: Some(requests), opening: None, task: Some(AbortOnDropHandle::new(task)) }
    }

    fn poll_ended(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Some(task) = &mut self.task else { return Poll::Ready(Ok(())) };
        let ended = ready!(task.poll_unpin(cx));
        self.task = None;
        Poll::Ready(ended?)
    }

    /// Waits until the task has ended, and returns the reason as an error.
    fn poll_failure<T>(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<T>> {
        self.poll_ended(cx).map(|ended| ended.and(Err(io::ErrorKind::NotConnected.into())))
    }
}

/// Runs `connection` until it fails, or closes it once `requested` has no sender.
async fn drive<S: AsyncRead + AsyncWrite + Unpin>(
    mut connection: Connection<S>,
    ends: StreamEnds,
    accepted: mpsc::Sender<Stream>,
    mut requested: mpsc::Receiver<oneshot::Sender<Stream>>,
) -> yamux::Result<()> {
    let mut reply = None;
    let running = poll_fn(|cx| -> Poll<yamux::Result<()>> {
        loop {
            match requested.poll_recv(cx) {
                Poll::Ready(None) => return Poll::Ready(Ok(())),
                Poll::Ready(request) => reply = request,
                Poll::Pending => {}
            }
            if reply.is_some()
                && let Poll::Ready(stream) = connection.poll_new_outbound(cx)?
            {
                reply.take().map(|reply| reply.send(ends.track(stream)));
            } else {
                // This also reads and writes the open streams.
                let stream = ready!(connection.poll_next_inbound(cx)).ok_or(ConnectionError::Closed)??;
                let _ = accepted.try_send(ends.track(stream));
            }
        }
    });
    running.await?;
    let closing = poll_fn(|cx| {
        // From the first call on, the streams fail.
        let closed = connection.poll_close(cx);
        ends.wake_readers();
        closed
    });
    tokio::time::timeout(CLOSE_LIMIT, closing).await.unwrap_or(Err(ConnectionError::Closed))
}

impl StreamMuxer for DrivenMuxer {
    type Substream = Stream;
    type Error = io::Error;

    fn poll_inbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<Stream>> {
        match ready!(self.inbound.poll_recv(cx)) {
            Some(stream) => Poll::Ready(Ok(stream)),
            None => self.poll_failure(cx),
        }
    }

    fn poll_outbound(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<Stream>> {
        let this = self.get_mut();
        let opening = this.opening.get_or_insert_with(|| {
            let (reply, opening) = oneshot::channel();
            // If the task has ended, `reply` is dropped, which `opening` reports.
            this.requests.as_ref().map(|requests| requests.try_send(reply));
            opening
        });
        let opened = ready!(opening.poll_unpin(cx));
        this.opening = None;
        opened.map_or_else(|_| this.poll_failure(cx), |stream| Poll::Ready(Ok(stream)))
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.requests = None;
        self.poll_ended(cx)
    }

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<StreamMuxerEvent>> {
        self.poll_failure(cx)
    }
}
