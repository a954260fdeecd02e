//! Answers the wants of a peer, which are its requests for blocks.

use super::{
    answers::make_answers,
    dialect::Dialect,
    ledger::LedgerInput,
    out_stream::{OutStream, WriteError},
    session::Session,
    shared::Shared,
};
use cluster_core::Backoff;
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

/// How many times to try to open a stream for answers. If all attempts fail, the peer's wants are dropped.
const ATTEMPTS: u32 = 4;

/// Pauses between the attempts to open a stream.
const RETRIES: Backoff = Backoff { first: Duration::from_millis(100), max: Duration::from_millis(800) };

/// Answers a peer's wants until the future is dropped. To bound memory use, answers are built in small batches, each
/// only after the previous batch has been written.
pub(super) async fn write_answers(shared: Arc<Shared>, session: Arc<Session>) {
    let mut stream = OutStream::default();
    loop {
        tokio::select! {
            () = session.answers_ready.notified() => {}
            _ = stream.ended() => {}
        }
        while shared.with_ledger(&session, |ledger| ledger.has_due(&session.peer)) {
            if !write_due(&shared, &session, &mut stream).await {
                tracing::debug!(
                    target: "bitswap", peer = %session.peer,
                    "cannot send responses to a peer; dropping its pending block requests"
                );
                shared.update_ledger(&session, LedgerInput::Stuck(session.peer));
            }
        }
    }
}

/// Sends the pending offer, or else one batch of responses to the peer's wants. Returns `false` if sending failed.
async fn write_due(shared: &Arc<Shared>, session: &Arc<Session>, stream: &mut OutStream) -> bool {
    let Some(dialect) = open(shared, session, stream).await else { return false };
    let _turn = match &shared.strangers {
        Some(strangers) => Some(strangers.turns.acquire().await),
        None => None,
    };
    let frames = match shared.with_ledger(session, |ledger| ledger.take_offer(&session.peer)) {
        Some(offer) => vec![offer],
        None => read_answers(shared, session, dialect).await,
    };
    for frame in frames {
        if let Some(strangers) = &shared.strangers {
            strangers.pace(frame.len()).await;
        }
        let mut written = stream.write(&frame).await;
        // An idle stream may have broken unnoticed, so retry once on a new stream.
        if written == Err(WriteError::Broken) && open(shared, session, stream).await == Some(dialect) {
            written = stream.write(&frame).await;
        }
        if written.is_err() {
            return false;
        }
        shared.counters.answer_messages_sent.increase();
    }
    true
}

/// Builds one batch of responses on a thread that may block.
async fn read_answers(shared: &Arc<Shared>, session: &Arc<Session>, dialect: Dialect) -> Vec<Vec<u8>> {
    // This cannot fail, because nobody closes the semaphore.
    let _permit = shared.reads.acquire().await;
    let for_thread = Arc::clone(shared);
    let of_peer = Arc::clone(session);
    let made = tokio::task::spawn_blocking(move || make_answers(&for_thread, &of_peer, dialect)).await;
    made.unwrap_or_else(|_| {
        tracing::error!(
            target: "bitswap", peer = %session.peer,
            "cannot send the blocks that a peer requested: internal error (panic) while reading the datastore"
        );
        Vec::new()
    })
}

async fn open(shared: &Shared, session: &Session, stream: &mut OutStream) -> Option<Dialect> {
    for attempt in 1..=ATTEMPTS {
        match stream.open(&*shared.opener, session.peer).await {
            Ok(dialect) => return Some(dialect),
            Err(error) => {
                tracing::debug!(target: "bitswap", peer = %session.peer, %error, "could not open a stream to answer a peer's requests for blocks");
            }
        }
        sleep(RETRIES.after(attempt)).await;
    }
    None
}
