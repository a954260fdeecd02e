//! Runs the multiplexer of a connection in a task of its own.
//!
//! libp2p would run it in the connection's task, which polls the handler of every protocol whenever it wakes up. For a
//! small message, that costs as much as sending it.

use futures_util::{AsyncRead, AsyncWrite, FutureExt as _, future::poll_fn};
use libp2p::core::muxing::{StreamMuxer, StreamMuxerEvent, StreamMuxerExt as _};
use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::sync::{mpsc, oneshot};
use tokio_util::{sync::PollSender, task::AbortOnDropHandle};

/// A multiplexer whose socket is read and written by another task. Dropping it ends that task and drops the socket.
pub(super) struct DrivenMuxer<S> {
    inbound: mpsc::Receiver<S>,
    /// Asks the task for an outbound stream. `None` tells it to close the connection.
    requests: Option<mpsc::Sender<oneshot::Sender<S>>>,
    /// The outbound stream that was asked for. There is one request at a time.
    opening: Option<oneshot::Receiver<S>>,
    /// `None` once its result is taken.
    task: Option<AbortOnDropHandle<io::Result<()>>>,
}

impl<S: Send + 'static> DrivenMuxer<S> {
    pub(super) fn spawn<M>(muxer: M) -> Self
    where
        M: StreamMuxer<Substream = S, Error: Send + Sync> + Send + Unpin + 'static,
    {
        let (accepted, inbound) = mpsc::channel(1);
        let (requests, requested) = mpsc::channel(1);
        let driving = drive(muxer, PollSender::new(accepted), requested);
        let task = tokio::spawn(driving.map(|result| result.map_err(io::Error::other)));
        Self { inbound, requests: Some(requests), opening: None, task: Some(AbortOnDropHandle::new(task)) }
    }
}

impl<S> DrivenMuxer<S> {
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

/// Runs `muxer` until it fails, or closes it once `requested` has no sender.
async fn drive<M: StreamMuxer<Substream: Send> + Unpin>(
    mut muxer: M,
    mut accepted: PollSender<M::Substream>,
    mut requested: mpsc::Receiver<oneshot::Sender<M::Substream>>,
) -> Result<(), M::Error> {
    let mut reply = None;
    let running = poll_fn(|cx| {
        loop {
            match requested.poll_recv(cx) {
                Poll::Ready(None) => return Poll::Ready(Ok(())),
                Poll::Ready(request) => reply = request,
                Poll::Pending => {}
            }
            if reply.is_some()
                && let Poll::Ready(stream) = muxer.poll_outbound_unpin(cx)?
            {
                reply.take().map(|reply| reply.send(stream));
            } else if let Poll::Ready(Ok(())) = accepted.poll_reserve(cx) {
                // This also reads and writes the open streams.
                let _ = accepted.send_item(ready!(muxer.poll_inbound_unpin(cx))?);
            } else {
                // The multiplexer now holds back new streams, up to its limit. Its only event is a change of address,
                // which a TCP connection does not have.
                ready!(muxer.poll_unpin(cx))?;
            }
        }
    });
    running.await?;
    muxer.close().await
}

impl<S: AsyncRead + AsyncWrite> StreamMuxer for DrivenMuxer<S> {
    type Substream = S;
    type Error = io::Error;

    fn poll_inbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<S>> {
        match ready!(self.inbound.poll_recv(cx)) {
            Some(stream) => Poll::Ready(Ok(stream)),
            None => self.poll_failure(cx),
        }
    }

    fn poll_outbound(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<S>> {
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

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::{AsyncReadExt as _, AsyncWriteExt as _};
    use libp2p::{
        core::upgrade::{InboundConnectionUpgrade as _, OutboundConnectionUpgrade as _},
        yamux,
    };
    use tokio_util::compat::TokioAsyncReadCompatExt as _;

    type End = DrivenMuxer<yamux::Stream>;

    async fn connected() -> (End, End) {
        let (near, far) = tokio::io::duplex(1024);
        let near = yamux::Config::default().upgrade_outbound(near.compat(), "").await.unwrap();
        let far = yamux::Config::default().upgrade_inbound(far.compat(), "").await.unwrap();
        (DrivenMuxer::spawn(near), DrivenMuxer::spawn(far))
    }

    async fn open(end: &mut End, first_byte: u8) -> yamux::Stream {
        let mut stream = poll_fn(|cx| end.poll_outbound_unpin(cx)).await.unwrap();
        stream.write_all(&[first_byte]).await.unwrap();
        stream
    }

    async fn next_byte(stream: &mut yamux::Stream) -> u8 {
        let mut byte = [0];
        stream.read_exact(&mut byte).await.unwrap();
        byte[0]
    }

    #[tokio::test]
    async fn open_streams_carry_data_while_new_ones_wait_to_be_accepted() {
        let (mut near, mut far) = connected().await;
        let mut opened = Vec::new();
        for number in 0..20 {
            opened.push(open(&mut near, number).await);
        }
        for (number, opened) in (0..).zip(&mut opened) {
            let mut accepted = poll_fn(|cx| far.poll_inbound_unpin(cx)).await.unwrap();
            assert_eq!(next_byte(&mut accepted).await, number);
            // Neither end is polled meanwhile.
            opened.write_all(&[100]).await.unwrap();
            assert_eq!(next_byte(&mut accepted).await, 100);
            accepted.write_all(&[200]).await.unwrap();
            assert_eq!(next_byte(opened).await, 200);
        }
    }

    #[tokio::test]
    async fn the_other_end_fails_when_one_end_is_closed_or_dropped() {
        for closes in [true, false] {
            let (mut near, mut far) = connected().await;
            let mut stream = open(&mut far, 1).await;
            if closes {
                poll_fn(|cx| near.poll_close_unpin(cx)).await.unwrap();
            } else {
                drop(near);
            }
            assert!(poll_fn(|cx| far.poll_unpin(cx)).await.is_err());
            assert!(poll_fn(|cx| far.poll_outbound_unpin(cx)).await.is_err());
            assert!(poll_fn(|cx| far.poll_inbound_unpin(cx)).await.is_err());
            assert_eq!(stream.read(&mut [0]).await.unwrap(), 0);
        }
    }
}
