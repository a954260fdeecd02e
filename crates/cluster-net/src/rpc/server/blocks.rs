//! Receives blocks that another peer streams to our IPFS daemon (`IPFSConnector.BlockStream`,
//! reference/wire-protocol.md#ends-of-calls).

use super::{RpcServer, write_call_error};
use crate::rpc::{
    call_stream::{CallStream, ReadError},
    encoder::Encoder,
    limits::Limits,
    method::Method,
    response::{ErrorType, write_failure},
    wire::Wire,
};
use cluster_core::ports::{ipfs_connector::ContentBlock, rpc::CallError};
use futures_util::{
    StreamExt,
    future::{Either, select},
    stream,
};
use std::{io, pin::pin, time::Duration};
use tokio::{sync::mpsc, time::timeout};

/// How long the next block may take to arrive or to be stored. The peer that adds content may be slow, and so may the
/// IPFS daemon.
const BLOCK_LIMIT: Duration = Duration::from_secs(10 * 60);

/// Number of blocks buffered per call for the IPFS daemon. Reading from the stream pauses while the buffer is full.
const MAX_WAITING: usize = 1;

/// Why reading blocks ended early.
enum End {
    /// The caller disconnected, or the stream broke: no reply can be sent.
    Broken(io::Error),
    /// The caller sent something invalid: the reply is this error text.
    Bad(String),
    /// The local peer did not take or store the blocks in time: the reply is a timeout.
    Late,
}

impl RpcServer {
    /// Passes the blocks to the local peer. On success, the stream ends without a reply.
    pub(super) async fn take_blocks(&self, stream: &mut CallStream) -> io::Result<()> {
        let mut answer = Encoder::default();
        {
            let (sender, receiver) = mpsc::channel(MAX_WAITING);
            let blocks = stream::unfold(receiver, async |mut receiver| {
                receiver.recv().await.map(|block| (block, receiver))
            });
            let put = self.calls.put_blocks(blocks.boxed());
            let read = pin!(read_blocks(stream, sender));
            let outcome = match select(put, read).await {
                Either::Left((outcome, _)) => Ok(outcome),
                Either::Right((Ok(()), put)) => timeout(BLOCK_LIMIT, put).await.map_err(|_| End::Late),
                Either::Right((Err(end), _)) => Err(end),
            };
            let id = Method::IpfsBlockStream.service_id();
            match outcome {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(error)) => write_call_error(&mut answer, Method::IpfsBlockStream, &error),
                Err(End::Bad(text)) => write_failure(&mut answer, Some(&id), &text, ErrorType::Server),
                Err(End::Late) => {
                    let method = Method::IpfsBlockStream.full_name();
                    let late = CallError::Timeout { method, after: BLOCK_LIMIT };
                    write_call_error(&mut answer, Method::IpfsBlockStream, &late);
                }
                Err(End::Broken(error)) => return Err(error),
            }
        }
        stream.send(answer.bytes()).await?;
        // Drain the stream until the caller closes it, even after a failure: a Go peer blocks until everything it sends
        // has been read.
        timeout(BLOCK_LIMIT, stream.input_end()).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
    }
}

/// Reads blocks until the caller closes its side, or until the local peer accepts no more.
async fn read_blocks(stream: &mut CallStream, sender: mpsc::Sender<ContentBlock>) -> Result<(), End> {
    loop {
        let read = timeout(BLOCK_LIMIT, stream.read_value(Limits::BLOCK));
        let read = read.await.map_err(|_| End::Broken(io::ErrorKind::TimedOut.into()))?;
        let value = match read {
            Ok(Some(value)) => value,
            // The blocks of an aborted upload must not be kept as if a pin would follow.
            Ok(None) => return stream.check_not_reset().await.map_err(End::Broken),
            Err(ReadError::Broken(error)) => return Err(End::Broken(error)),
            Err(error) => return Err(End::Bad(error.to_string())),
        };
        let block = ContentBlock::read(value).map_err(|error| End::Bad(error.to_string()))?;
        match timeout(BLOCK_LIMIT, sender.send(block)).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => return Ok(()),
            Err(_) => return Err(End::Late),
        }
    }
}
