//! Reads the messages of one inbound stream.

use super::{
    asks::Place,
    frame::{FrameError, FrameReader},
    ledger::LedgerInput,
    message::{Malformed, Message, any_cid},
    session::Session,
    shared::Shared,
    want_list::WantInput,
};
use crate::open_streams::BoxedStream;
use bytes::Bytes;
use futures_util::io::AsyncWriteExt;
use std::{cmp::Reverse, sync::Arc, time::Duration};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, timeout},
};

/// Messages of up to this many bytes are decoded and hashed by the task that reads them. Longer ones are decoded on
/// another thread, and count towards the limits on the memory for inbound messages.
const SMALL: usize = 64 * 1024;

/// How long it may take to close our side of a stream that the peer has closed.
const CLOSE_DEADLINE: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
enum InboundError {
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Malformed(#[from] Malformed),
}

/// Reads messages until the peer closes the stream or breaks the protocol.
pub(super) async fn read_stream(
    shared: Arc<Shared>,
    session: Arc<Session>,
    stream: BoxedStream,
    permit: OwnedSemaphorePermit,
) {
    let mut reader = FrameReader::new(stream);
    let mut place = None;
    match read_messages(&shared, &session, &mut reader, &mut place).await {
        Ok(()) => {
            let _ = timeout(CLOSE_DEADLINE, reader.into_inner().close()).await;
        }
        Err(error) => {
            match error {
                InboundError::Frame(FrameError::Slow) => shared.counters.streams_slow.increase(),
                InboundError::Frame(FrameError::TooLong) | InboundError::Malformed(_) => {
                    shared.counters.streams_garbage.increase();
                }
                InboundError::Frame(FrameError::Broken(_)) => {}
            }
            tracing::debug!(target: "bitswap", peer = %session.peer, %error, "closing a peer's bitswap stream after an error");
        }
    }
    drop(permit);
}

async fn read_messages(
    shared: &Shared,
    session: &Session,
    reader: &mut FrameReader<BoxedStream>,
    place: &mut Place,
) -> Result<(), InboundError> {
    while let Some((frame, _room)) = reader.next(|length| room(shared, session, length)).await? {
        let decode: fn(Bytes) -> _ = match shared.strangers {
            None => |frame| Message::decode(&frame),
            Some(_) if session.asks.lock().is_used => |frame| Message::decode_with(frame, any_cid),
            // Blocks that nobody has asked for are not worth hashing.
            Some(_) => |frame| Message::decode_with(frame, |_, _| None),
        };
        let message = if frame.len() <= SMALL {
            decode(frame.into())?
        } else {
            let decoded = tokio::task::spawn_blocking(move || decode(frame.into())).await;
            decoded.unwrap_or(Err(Malformed("decoding panicked")))?
        };
        on_message(shared, session, message, place);
        // The stream may never run dry, and other tasks share the thread.
        tokio::task::consume_budget().await;
    }
    Ok(())
}

/// Reserves memory for a large message, first from the per-peer budget and then from the global one, waiting if
/// necessary. Small messages are exempt.
async fn room(
    shared: &Shared,
    session: &Session,
    length: usize,
) -> Option<(OwnedSemaphorePermit, OwnedSemaphorePermit)> {
    let length = u32::try_from(length).ok().filter(|length| *length as usize > SMALL)?;
    let of = |semaphore: &Arc<Semaphore>| Arc::clone(semaphore).acquire_many_owned(length);
    let of_peer = of(&session.bytes).await.ok()?;
    let all = match &shared.strangers {
        Some(strangers) if !session.asks.lock().is_used => &strangers.unasked_bytes,
        _ => &shared.inbound_bytes,
    };
    Some((of_peer, of(all).await.ok()?))
}

fn on_message(shared: &Shared, session: &Session, mut message: Message, place: &mut Place) {
    let peer = session.peer;
    shared.counters.blocks_foreign.add(message.foreign);
    shared.counters.entries_skipped.add(message.skipped);
    if shared.strangers.is_some() {
        message.wants.sort_by_key(|want| Reverse(want.priority));
        on_answers_of_stranger(shared, session, &mut message, place);
    }
    shared.update_want_list(session, WantInput::MessageReceived(peer));
    if !message.blocks.is_empty() {
        shared.on_blocks(session, message.blocks);
    }
    // After the blocks, so that an announced block is in the cache when it is fetched.
    if let Some(listener) = shared.listener.get().filter(|_| !message.announcement.is_empty()) {
        listener.on_direct_heads(peer, &message.announcement);
    }
    for (cid, have) in message.presences {
        shared.update_want_list(session, WantInput::Presence { peer, cid, have });
    }
    if message.full || !message.wants.is_empty() {
        let wants = LedgerInput::Wants { peer, full: message.full, wants: &message.wants };
        shared.update_ledger(session, wants);
    }
}

/// Takes the blocks and presences out of `message`.
fn on_answers_of_stranger(shared: &Shared, session: &Session, message: &mut Message, place: &mut Place) {
    let mut asks = session.asks.lock();
    for (cid, data) in message.blocks.drain(..) {
        if asks.on_block(&cid, data.into(), place) {
            shared.counters.blocks_received.increase();
            *session.last_block.lock() = Some(Instant::now());
        } else {
            shared.counters.blocks_unwanted.increase();
        }
    }
    message.presences.drain(..).for_each(|(cid, has)| asks.on_presence(&cid, has, place));
    if !asks.outgoing.is_empty() {
        session.wants_ready.notify_one();
    }
}
