//! Receives the blocks that another peer uploads (internals/wire-protocol.md#uploads).

use super::{RpcServer, write_call_error};
use crate::rpc::{
    call_stream::{CallStream, ReadError},
    encoder::Encoder,
    limits::Limits,
    method::Method,
    response::{ErrorType, write_failure, write_success},
    wire::Wire,
};
use cluster_core::ports::{content::UploadMessage, rpc::CallError};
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
    /// Passes the messages to the local peer. On success, the stream ends without a further reply.
    pub(super) async fn take_upload(&self, method: Method, stream: &mut CallStream) -> io::Result<()> {
        let id = method.service_id();
        let mut answer = Encoder::default();
        if method == Method::UploadSession {
            write_success(&mut answer, &id);
            ().write(&mut answer);
            stream.send(answer.bytes()).await?;
            answer.clear();
        }
        {
            let (sender, receiver) = mpsc::channel(MAX_WAITING);
            let messages = stream::unfold(receiver, async |mut receiver| {
                receiver.recv().await.map(|message| (message, receiver))
            });
            let put = self.calls.upload(messages.boxed());
            let read = pin!(read_messages(stream, sender));
            let outcome = match select(put, read).await {
                Either::Left((outcome, _)) => Ok(outcome),
                Either::Right((Ok(()), put)) => timeout(BLOCK_LIMIT, put).await.map_err(|_| End::Late),
                Either::Right((Err(end), _)) => Err(end),
            };
            match outcome {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(error)) => write_call_error(&mut answer, method, &error),
                Err(End::Bad(text)) => write_failure(&mut answer, Some(&id), &text, ErrorType::Server),
                Err(End::Late) => {
                    let late = CallError::Timeout { method: method.full_name(), after: BLOCK_LIMIT };
                    write_call_error(&mut answer, method, &late);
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

/// Reads messages until the caller closes its side, or until the local peer accepts no more.
async fn read_messages(stream: &mut CallStream, sender: mpsc::Sender<UploadMessage>) -> Result<(), End> {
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
        let message = UploadMessage::read(value).map_err(|error| End::Bad(error.to_string()))?;

        match timeout(BLOCK_LIMIT, sender.send(message)).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => return Ok(()),
            Err(_) => return Err(End::Late),
        }
    }
}
