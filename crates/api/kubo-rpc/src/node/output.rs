//! What a call answers with: one object, lines of them, or content.

use super::error::CallError;
use crate::answer::{line, streamed};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::reply::Reply;
use cluster_core::ports::BoxStream;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{HeaderValue, header};
use serde::Serialize;
use std::future::ready;
use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};

/// The media type that Kubo gives to files and documents.
pub(super) const PLAIN: &str = "text/plain";

/// How many pieces a call may be ahead of its client. Then it waits.
const PIECES_AHEAD: usize = 2;

pub(crate) type Pieces = BoxStream<'static, Result<Bytes, CallError>>;

pub(super) enum Output {
    Whole(Reply),
    Lines(Pieces),
    /// `size` is for the client's progress bar.
    Content {
        media_type: &'static str,
        size: Option<u64>,
        pieces: Pieces,
    },
}

impl Output {
    pub(super) fn object(object: &impl Serialize) -> Self {
        Self::Whole(Reply::new(line(object).into()))
    }

    pub(super) fn lines(lines: Vec<Bytes>) -> Self {
        Self::Lines(stream::iter(lines).map(Ok).boxed())
    }

    pub(super) fn bytes(media_type: &'static str, bytes: Bytes) -> Self {
        Self::Whole(content_reply(media_type, bytes.into()))
    }

    pub(super) async fn into_reply(self, deadline: Option<Instant>) -> Result<Reply, CallError> {
        match self {
            Self::Whole(reply) => Ok(reply),
            Self::Lines(lines) => {
                Ok(streamed(begun(lines, deadline).await?.map_err(|error| error.to_string())).await)
            }
            Self::Content { media_type, size, pieces } => {
                // A failure cuts the connection. Most clients do not read Kubo's trailer, and would take a part for the whole.
                let pieces = begun(pieces, deadline).await?.inspect_err(|error| {
                    tracing::info!(target: "ipfsproxy", %error, "cannot send the rest of a response");
                });
                let mut reply = content_reply(media_type, Body::from_stream(pieces));
                size.inspect(|size| _ = reply.headers_mut().insert("x-content-length", (*size).into()));
                Ok(reply)
            }
        }
    }
}

fn content_reply(media_type: &'static str, body: Body) -> Reply {
    let mut reply = Reply::new(body);
    let headers = reply.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert("x-stream-output", HeaderValue::from_static("1"));
    reply
}

/// Waits for the first piece, so that an early failure gets its status.
async fn begun(pieces: Pieces, deadline: Option<Instant>) -> Result<Pieces, CallError> {
    let timely = stream::try_unfold(pieces, move |mut pieces| async move {
        Ok::<_, CallError>(within(deadline, pieces.try_next()).await?.map(|piece| (piece, pieces)))
    });
    let mut rest = timely.boxed().fuse();
    Ok(stream::iter(rest.try_next().await?.map(Ok)).chain(rest).boxed())
}

/// Carries out the option `timeout`.
pub(super) async fn within<T>(
    deadline: Option<Instant>,
    work: impl Future<Output = Result<T, CallError>>,
) -> Result<T, CallError> {
    match deadline {
        // Work that is always ready would never time out.
        Some(deadline) if deadline <= Instant::now() => Err(CallError::Late),
        Some(deadline) => timeout_at(deadline, work).await.unwrap_or(Err(CallError::Late)),
        None => work.await,
    }
}

/// Takes the pieces of a response.
pub(super) struct Sink(mpsc::Sender<Result<Bytes, CallError>>);

impl Sink {
    pub(super) async fn send(&self, piece: Bytes) {
        // The receiver is dropped only together with the work.
        _ = self.0.send(Ok(piece)).await;
    }
}

/// Streams what `work` sends, and then its error. It runs only while the stream is read.
pub(super) fn produced<F>(work: impl FnOnce(Sink) -> F) -> Pieces
where
    F: Future<Output = Result<(), CallError>> + Send + 'static,
{
    let (sender, mut pieces) = mpsc::channel(PIECES_AHEAD);
    let work = Box::pin(work(Sink(sender.clone())));
    let ended = stream::once(async move {
        if let Err(error) = work.await {
            _ = sender.send(Err(error)).await;
        }
    });
    stream::select(
        stream::poll_fn(move |context| pieces.poll_recv(context)),
        ended.filter_map(|()| ready(None)),
    )
    .boxed()
}
