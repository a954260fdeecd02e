//! The client's end of a stream: writes requests and reads answers.

use super::{
    FRAME_LIMIT, STALL_LIMIT,
    frame::{FrameError, FrameReader, Header, Kind},
    lane::Lane,
    protocol_of,
};
use crate::{
    open_streams::{OpenError, OpenStreams},
    stream_io::write_all,
};
use cluster_core::{
    PeerId,
    ports::raft::{RaftCallError, RaftLane, RaftRefusal},
};
use futures_util::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use std::{io, sync::Arc};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

/// The capacity that the write buffer shrinks back to after a large request.
const KEPT_CAPACITY: usize = 256 * 1024;

/// Why a stream ended or could not be opened.
#[derive(Debug, thiserror::Error)]
pub(super) enum StreamEnd {
    #[error(transparent)]
    NotOpened(#[from] OpenError),
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error("the stream broke: {0}")]
    Broken(io::Error),
    #[error("sending timed out: the remote peer accepted no data for {} s", STALL_LIMIT.as_secs())]
    Stalled,
    #[error("an answer took longer than {} s to arrive", FRAME_LIMIT.as_secs())]
    Slow,
    #[error("the connection to the peer ended")]
    Gone,
    #[error("the peer closed the stream")]
    Closed,
    #[error("the remote peer sent a response that matches no pending request")]
    Unrequested,
    #[error("the peer's networking is shutting down")]
    Stopping,
}

/// Opens the stream of a lane, then sends requests and reads answers until the stream ends.
pub(super) async fn run(
    opener: Arc<dyn OpenStreams>,
    peer: PeerId,
    of: RaftLane,
    lane: Arc<Lane>,
    stop: CancellationToken,
) {
    // Box the future because it is large. This costs only one allocation per stream.
    let using = Box::pin(use_stream(&*opener, peer, of, &lane));
    let end = match stop.run_until_cancelled(using).await {
        Some(Err(end)) => end,
        Some(Ok(never)) => match never {},
        None => StreamEnd::Stopping,
    };
    tracing::debug!(target: "raft", %peer, lane = ?of, %end, "a stream to another member ended or could not be opened");
    lane.ended(end.to_string(), Instant::now());
}

async fn use_stream(
    opener: &dyn OpenStreams,
    peer: PeerId,
    of: RaftLane,
    lane: &Lane,
) -> Result<std::convert::Infallible, StreamEnd> {
    // Subscribe to disconnect notifications first, so that a disconnect while the stream is opening is not missed.
    let gone = lane.gone.notified();
    let (_, stream) = opener.open(peer, protocol_of(of)).await?;
    let (read, write) = stream.split();
    tokio::select! {
        end = write_requests(lane, write) => Err(end),
        end = read_answers(lane, read) => Err(end),
        () = gone => Err(StreamEnd::Gone),
    }
}

/// Writes requests until writing fails.
async fn write_requests(lane: &Lane, mut stream: impl AsyncWrite + Unpin) -> StreamEnd {
    let mut frames = Vec::new();
    loop {
        lane.fill(&mut frames);
        if frames.is_empty() {
            lane.sendable.notified().await;
            continue;
        }
        match write_all(&mut stream, &frames, STALL_LIMIT).await {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::TimedOut => return StreamEnd::Stalled,
            Err(error) => return StreamEnd::Broken(error),
        }
        frames.clear();
        frames.shrink_to(KEPT_CAPACITY);
    }
}

/// Reads answers until reading fails.
pub(super) async fn read_answers(lane: &Lane, stream: impl AsyncRead + Unpin) -> StreamEnd {
    let mut frames = FrameReader::new(stream);
    loop {
        match frames.header().await {
            Ok(Some(header)) => {
                if let Err(end) = read_answer(lane, &mut frames, header).await {
                    return end;
                }
            }
            Ok(None) => return StreamEnd::Closed,
            Err(error) => return error.into(),
        }
    }
}

async fn read_answer<S: AsyncRead + Unpin>(
    lane: &Lane,
    frames: &mut FrameReader<S>,
    Header { length, number, kind }: Header,
) -> Result<(), StreamEnd> {
    // Check the header before reading the body, so that a peer cannot make us read an answer that we did not request.
    if kind == Kind::Request || !lane.has(number) {
        return Err(StreamEnd::Unrequested);
    }
    let body = timeout(FRAME_LIMIT, frames.body(length)).await.map_err(|_| StreamEnd::Slow)??;
    let result = match kind {
        Kind::NotMember => Err(RaftCallError::Refused(RaftRefusal::NotMember)),
        Kind::Request | Kind::Answer => Ok(body),
    };
    if lane.answer(number, result) { Ok(()) } else { Err(StreamEnd::Unrequested) }
}
