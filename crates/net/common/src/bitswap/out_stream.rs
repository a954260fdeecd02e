//! An outbound stream of messages to a peer. It is opened when there is something to write.

use super::dialect::{Dialect, PROTOCOLS};
use crate::open_streams::{BoxedStream, OpenError, OpenStreams};
use cluster_core::PeerId;
use futures_util::io::{AsyncReadExt, AsyncWriteExt};
use std::time::Duration;
use tokio::time::timeout;

/// How long opening a stream may take.
const OPEN_DEADLINE: Duration = Duration::from_secs(10);

/// How long a peer may take to read one message.
pub(super) const WRITE_DEADLINE: Duration = Duration::from_secs(30);

/// Why a message was not written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum WriteError {
    /// The stream broke.
    #[error("the stream broke")]
    Broken,
    /// The write timed out because the peer is not reading.
    #[error("sending a message to the remote peer timed out after {} s", WRITE_DEADLINE.as_secs())]
    Stuck,
}

/// How a peer has ended its half of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    /// Helia does this at once, and reads on.
    Closed,
    Reset,
}

/// A lazily opened outbound Bitswap stream to one peer.
#[derive(Default)]
pub(super) struct OutStream {
    open: Option<(Dialect, BoxedStream)>,
}

impl OutStream {
    /// Opens the stream unless it is open already.
    ///
    /// # Errors
    /// When the peer cannot be reached or does not speak bitswap.
    pub(super) async fn open(
        &mut self,
        opener: &dyn OpenStreams,
        peer: PeerId,
    ) -> Result<Dialect, OpenError> {
        if let Some((dialect, _)) = &self.open {
            return Ok(*dialect);
        }
        let (protocol, stream) = timeout(OPEN_DEADLINE, opener.open(peer, &PROTOCOLS))
            .await
            .unwrap_or_else(|_| Err(OpenError::Refused("the peer did not answer in time".into())))?;
        let dialect = Dialect::of(&protocol);
        self.open = Some((dialect, stream));
        Ok(dialect)
    }

    /// Writes a message that is already length-prefixed. Drops the stream on error.
    ///
    /// # Errors
    /// When writing failed. The peer may have received the message nevertheless.
    pub(super) async fn write(&mut self, frame: &[u8]) -> Result<(), WriteError> {
        let Some((_, stream)) = &mut self.open else { return Err(WriteError::Broken) };
        let written = timeout(WRITE_DEADLINE, async {
            stream.write_all(frame).await?;
            stream.flush().await
        });
        let result = match written.await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(_)) => Err(WriteError::Broken),
            Err(_) => Err(WriteError::Stuck),
        };
        self.open = None;
        result
    }

    /// Waits until the peer ends its half of the stream, then gives the stream up. Waits forever if there is none. Answers
    /// do not come on this stream, so whatever the peer writes is ignored.
    ///
    /// # Cancel safety
    /// Nothing is lost when the future is dropped.
    pub(super) async fn ended(&mut self) -> End {
        let Some((_, stream)) = &mut self.open else { return std::future::pending().await };
        let mut waste = [0; 64];
        let end = loop {
            match stream.read(&mut waste).await {
                Ok(1..) => {}
                Ok(0) => break End::Closed,
                Err(_) => break End::Reset,
            }
        };
        // Dropping it would reset it, and the peer would lose what it has not read yet.
        if let Some((_, mut stream)) = self.open.take().filter(|_| end == End::Closed) {
            tokio::spawn(async move { timeout(WRITE_DEADLINE, stream.close()).await });
        }
        end
    }
}
