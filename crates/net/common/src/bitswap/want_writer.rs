//! Writes wants (requests for blocks) and cancels of earlier wants to a peer.

use super::{
    message::{Message, Want, WantKind},
    out_stream::{End, OutStream},
    session::Session,
    shared::Shared,
    want_list::WantInput,
};
use crate::open_streams::OpenError;
use std::sync::Arc;

/// Limit on the entries of one message. The rest goes into the next message.
const MAX_ENTRIES: usize = 1024;

/// Writes wants and cancels to a peer until the future is dropped.
pub(super) async fn write_wants(shared: Arc<Shared>, session: Arc<Session>) {
    let mut stream = OutStream::default();
    loop {
        tokio::select! {
            () = session.wants_ready.notified() => {}
            // No peer of a cluster reads on after it has closed its half.
            end = stream.ended() => if end == End::Reset || shared.strangers.is_none() {
                shared.on_wants_lost(&session, WantInput::StreamLost(session.peer));
            },
        }
        while shared.has_outgoing_wants(&session) {
            write_next(&shared, &session, &mut stream).await;
        }
    }
}

async fn write_next(shared: &Shared, session: &Session, stream: &mut OutStream) {
    let dialect = match stream.open(&*shared.opener, session.peer).await {
        Ok(dialect) => dialect,
        Err(OpenError::Unsupported(_)) => {
            return shared.on_wants_lost(session, WantInput::Unsupported(session.peer));
        }
        Err(error) => {
            tracing::debug!(target: "bitswap", peer = %session.peer, %error, "could not open a stream to request blocks from a peer");
            return shared.on_wants_lost(session, WantInput::Unreachable(session.peer));
        }
    };
    let wants = shared.take_outgoing_wants(session, MAX_ENTRIES);
    let priorities = (1..=i32::MAX).rev();
    let wants = wants.into_iter().zip(priorities).map(|((cid, kind), priority)| match kind {
        WantKind::Cancel => Want { cid, kind, priority: 0, dont_have: false },
        WantKind::Block | WantKind::Have => Want { cid, kind, priority, dont_have: true },
    });
    let message = Message { wants: wants.collect(), ..Message::default() };
    match stream.write(&message.encode(dialect)).await {
        Ok(()) => shared.counters.want_messages_sent.increase(),
        Err(error) => {
            tracing::debug!(target: "bitswap", peer = %session.peer, %error, "could not send requests for blocks to a peer");
            shared.on_wants_lost(session, WantInput::StreamLost(session.peer));
        }
    }
}
