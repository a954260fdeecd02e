//! The server's end of a stream: reads requests and writes answers.

use super::{
    FRAME_LIMIT, MAX_IN_FLIGHT, STALL_LIMIT,
    drops::RaftDrops,
    frame::{FrameError, FrameReader, Header, Kind},
    max_in_flight_bytes,
    outbox::Outbox,
};
use crate::open_streams::BoxedStream;
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, RaftAnswers,
        raft::{MAX_RAFT_MESSAGE, RaftLane, RaftRefusal},
    },
};
use futures_util::{
    StreamExt,
    io::{AsyncRead, AsyncReadExt, AsyncWrite},
    stream::FuturesUnordered,
};
use std::{io, sync::Arc, task::Poll};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::timeout,
};

/// Why a stream is no longer served.
#[derive(Debug, thiserror::Error)]
pub(super) enum ServeError {
    /// The bytes are not a request.
    #[error(transparent)]
    Garbage(FrameError),
    /// A request's sequence number is not greater than that of the previous request.
    #[error("the peer sent its requests out of order")]
    OutOfOrder,
    #[error("a request took longer than {} s to arrive", FRAME_LIMIT.as_secs())]
    Slow,
    #[error("sending a response timed out: the remote peer accepted no data for {} s", STALL_LIMIT.as_secs())]
    Stalled,
    #[error("the stream broke: {0}")]
    Broken(io::Error),
    /// This peer made an answer that is too long to be sent.
    #[error("the Raft response is too large to send: {bytes} bytes, but the limit is {MAX_RAFT_MESSAGE}")]
    TooLong {
        /// The length of the answer.
        bytes: usize,
    },
}

impl From<FrameError> for ServeError {
    fn from(error: FrameError) -> Self {
        match error {
            FrameError::Broken(error) => Self::Broken(error),
            garbage => Self::Garbage(garbage),
        }
    }
}

impl From<io::Error> for ServeError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::TimedOut { Self::Stalled } else { Self::Broken(error) }
    }
}

/// A request's permits from the in-flight limits (count and bytes). Dropped once the answer has been written.
#[derive(Debug)]
struct Room {
    _place: OwnedSemaphorePermit,
    _bytes: Option<OwnedSemaphorePermit>,
}

/// A handled request whose response is ready to be written.
struct Done {
    number: u64,
    answer: Result<Vec<u8>, RaftRefusal>,
    room: Room,
}

/// A request whose handler future has been polled once, which is often enough to complete it.
enum Job<'a> {
    Done(Done),
    Running(BoxFuture<'a, Done>),
}

/// Answers the requests of a stream until the peer closes it. Answers that are not written by then are dropped, because
/// the peer no longer waits for them.
///
/// # Cancel safety
/// Dropping the future resets the stream and drops the answers being made.
pub(super) async fn serve(
    answers: &dyn RaftAnswers,
    from: PeerId,
    lane: RaftLane,
    stream: BoxedStream,
    drops: &RaftDrops,
) -> Result<(), ServeError> {
    let (read, write) = stream.split();
    // The channel cannot overflow, because each job holds one of `MAX_IN_FLIGHT` permits.
    let (jobs, accepted) = mpsc::channel(MAX_IN_FLIGHT);
    let bytes = Arc::new(Semaphore::new(max_in_flight_bytes(lane)));
    let reading = read_requests(answers, from, bytes, read, jobs, drops);
    tokio::select! {
        end = reading => end,
        end = write_answers(accepted, write) => end,
    }
}

/// Reads requests and starts their handlers in order, waiting whenever the in-flight limits are reached.
async fn read_requests<'a>(
    answers: &'a dyn RaftAnswers,
    from: PeerId,
    bytes: Arc<Semaphore>,
    stream: impl AsyncRead + Unpin,
    jobs: mpsc::Sender<Job<'a>>,
    drops: &RaftDrops,
) -> Result<(), ServeError> {
    let places = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
    let mut frames = FrameReader::new(stream);
    let mut last = 0;
    while let Some(Header { length, number, kind }) = frames.header().await? {
        if kind != Kind::Request {
            return Err(ServeError::Garbage(FrameError::UnknownKind));
        }
        if number <= last {
            return Err(ServeError::OutOfOrder);
        }
        last = number;
        let Some(place) = take(&places, 1).await else { return Ok(()) };
        let job = match answers.admit(&from) {
            Ok(()) => {
                let Some(bytes) = take(&bytes, length).await else { return Ok(()) };
                let room = Room { _place: place, _bytes: Some(bytes) };
                let request = in_time(frames.body(length)).await?;
                let mut answering: BoxFuture<'a, Done> = Box::pin(async move {
                    Done { number, answer: Ok(answers.answer(from, request).await), room }
                });
                match futures_util::poll!(answering.as_mut()) {
                    Poll::Ready(done) => Job::Done(done),
                    Poll::Pending => Job::Running(answering),
                }
            }
            Err(refusal) => {
                drops.refused.increase();
                in_time(frames.skip(length)).await?;
                let room = Room { _place: place, _bytes: None };
                Job::Done(Done { number, answer: Err(refusal), room })
            }
        };
        if jobs.send(job).await.is_err() {
            // `write_answers` has exited and reports its own error.
            return Ok(());
        }
    }
    Ok(())
}

async fn take(of: &Arc<Semaphore>, count: usize) -> Option<OwnedSemaphorePermit> {
    // This never returns `None`: `count` always fits in a `u32`, and the semaphore is never closed.
    of.clone().acquire_many_owned(u32::try_from(count).ok()?).await.ok()
}

async fn in_time<T>(work: impl Future<Output = Result<T, FrameError>>) -> Result<T, ServeError> {
    Ok(timeout(FRAME_LIMIT, work).await.map_err(|_| ServeError::Slow)??)
}

/// Writes responses as they become ready. If the peer stops reading, they are buffered until the `Outbox` is full.
async fn write_answers(
    mut jobs: mpsc::Receiver<Job<'_>>,
    mut stream: impl AsyncWrite + Unpin,
) -> Result<(), ServeError> {
    let mut running = FuturesUnordered::new();
    let mut outbox = Outbox::new();
    loop {
        tokio::select! {
            biased;
            Some(done) = running.next(), if outbox.has_room() => push(&mut outbox, done)?,
            job = jobs.recv(), if outbox.has_room() => match job {
                Some(Job::Done(done)) => push(&mut outbox, done)?,
                Some(Job::Running(answering)) => running.push(answering),
                // `read_requests` has exited and reports its own result.
                None => return Ok(()),
            },
            moved = outbox.advance(&mut stream), if !outbox.is_idle() => moved?,
        }
    }
}

fn push(outbox: &mut Outbox<Room>, Done { number, answer, room }: Done) -> Result<(), ServeError> {
    match answer {
        Ok(answer) if answer.len() > MAX_RAFT_MESSAGE => {
            tracing::error!(
                target: "raft", bytes = answer.len(),
                "a reply to another member is too long to be sent; closing the stream. This is a bug: please report it"
            );
            return Err(ServeError::TooLong { bytes: answer.len() });
        }
        Ok(answer) => outbox.push(number, Kind::Answer, &answer, room),
        Err(RaftRefusal::NotMember) => outbox.push(number, Kind::NotMember, &[], room),
    }
    Ok(())
}
