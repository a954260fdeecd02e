//! Uploads blocks to another peer, in the way that it understands (internals/wire-protocol.md#uploads).

use super::{ANSWER_LIMIT, Call, RemotePeer, unreachable};
use crate::rpc::{
    call_stream::CallStream,
    client::answers::{Answers, bad_answer},
    encoder::Encoder,
    method::Method,
    protocols::{GO_PROTOCOL, PROTOCOLS},
    wire::Wire,
};
use cluster_core::ports::{BoxStream, content::UploadMessage, rpc::CallError};
use futures_util::StreamExt;
use std::time::Duration;
use tokio::time::timeout;

/// How long to wait, after the last block was sent, until all blocks are stored.
pub(super) const STORED_LIMIT: Duration = Duration::from_secs(10 * 60);

/// What the other peer understands besides blocks.
#[derive(Clone, Copy)]
enum Dialect {
    Session,

    /// A Go peer.
    BlocksOnly,
}

impl RemotePeer {
    /// Sends all messages, then reads the reply. This cannot deadlock if the other peer fails early, because it still
    /// reads the remaining ones.
    pub(super) async fn send_upload(
        &self,
        mut messages: BoxStream<'static, UploadMessage>,
    ) -> Result<(), CallError> {
        let late = |method: Method, after| CallError::Timeout { method: method.full_name(), after };
        let begun = timeout(ANSWER_LIMIT, self.begin_upload()).await;
        let (mut answers, dialect) = begun.map_err(|_| late(Method::IpfsBlockStream, ANSWER_LIMIT))??;
        let mut argument = Encoder::default();
        let mut sent = Ok(());
        while sent.is_ok()
            && let Some(message) = messages.next().await
        {
            if matches!(dialect, Dialect::BlocksOnly) && !matches!(message, UploadMessage::Block(_)) {
                continue;
            }
            argument.clear();
            message.write(&mut argument);
            sent = answers.stream.send(argument.bytes()).await;
        }
        if sent.is_ok() {
            sent = answers.stream.close().await;
        }
        // Read the reply even if sending failed: before a peer breaks the stream, it may send the reason.
        let method = answers.method;
        match timeout(STORED_LIMIT, answers.next::<()>()).await.map_err(|_| late(method, STORED_LIMIT))?? {
            None => sent.map_err(unreachable),
            Some(()) => Err(bad_answer(method, "it holds a value, but this method returns none")),
        }
    }

    async fn begin_upload(&self) -> Result<(Answers, Dialect), CallError> {
        let (protocol, stream) = self.open(&PROTOCOLS).await?;
        if protocol == GO_PROTOCOL {
            return Ok((begin(stream, Method::IpfsBlockStream).await?, Dialect::BlocksOnly));
        }
        let mut answers = begin(stream, Method::UploadSession).await?;
        match answers.next::<()>().await? {
            Some(()) => Ok((answers, Dialect::Session)),
            None => Err(bad_answer(Method::UploadSession, "the stream ended without one")),
        }
    }
}

async fn begin(mut stream: CallStream, method: Method) -> Result<Answers, CallError> {
    let call = Call::without_argument(method);
    stream.send(&call.bytes).await.map_err(unreachable)?;
    Ok(Answers::new(stream, method, call.span))
}
