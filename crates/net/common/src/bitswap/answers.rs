//! Builds the messages that answer a peer's wants, which are its requests for blocks. This reads the store, so it must
//! run on a thread that may block.

use super::{
    dag_links::dag_links,
    dialect::Dialect,
    ledger::{Due, LedgerInput},
    message::{MAX_BLOCK, Message},
    read_ahead::MAX_STRIDE_BYTES,
    session::Session,
    shared::Shared,
};
use cid::Cid;
use std::collections::VecDeque;

/// Blocks up to this size are sent in full in reply to a WANT_HAVE. For larger blocks, the reply is HAVE.
const MAX_BLOCK_FOR_HAVE: usize = 1024;

/// Maximum block bytes per message; a larger block gets a message of its own. Also the flush threshold: once the
/// pending messages hold this much in total, they are written before more wants are answered.
const MAX_ANSWER: usize = 512 * 1024;

/// Maximum number of wants answered in one batch of response messages.
const MAX_ANSWERED: usize = 1024;

/// Pending messages are flushed after this many bytes have been read from the store. [`MAX_ANSWER`] alone does not
/// bound reads, because a HAVE reply reads a block without sending it.
const MAX_READ: usize = 4 * 1024 * 1024;

/// The messages being built. They hold at most [`MAX_ANSWER`] bytes, plus one more block and the blocks that
/// `send_ahead` adds.
#[derive(Default)]
struct Answers {
    messages: Vec<Message>,
    /// Size of the blocks in the last message, in bytes.
    last: usize,
    /// Size of the blocks in all messages, in bytes.
    bytes: usize,
    /// Size of the blocks that were read from the store to answer wants, in bytes. Some of them are not sent, because
    /// the answer is only HAVE.
    read: usize,
}

impl Answers {
    fn current(&mut self) -> &mut Message {
        if self.messages.is_empty() {
            self.messages.push(Message::default());
        }
        let last = self.messages.len() - 1;
        &mut self.messages[last]
    }

    fn put_block(&mut self, cid: Cid, data: Vec<u8>) {
        let length = Message::block_len(&data);
        if self.last > 0 && self.last + length > MAX_ANSWER {
            self.messages.push(Message::default());
            self.last = 0;
        }
        self.last += length;
        self.bytes += length;
        self.current().blocks.push((cid, data));
    }
}

/// Answers a peer's pending wants, up to `MAX_ANSWER`, `MAX_ANSWERED` or `MAX_READ`. Returns the encoded messages.
pub(super) fn make_answers(shared: &Shared, session: &Session, dialect: Dialect) -> Vec<Vec<u8>> {
    let mut answers = Answers::default();
    for _ in 0..MAX_ANSWERED {
        if answers.bytes >= MAX_ANSWER || answers.read >= MAX_READ {
            break;
        }
        let next = shared.with_ledger(session, |ledger| ledger.next(&session.peer));
        let Some((cid, due)) = next else { break };
        answer(shared, session, dialect, cid, due, &mut answers);
    }
    shared.update_ledger(session, LedgerInput::Answered(session.peer));
    answers.messages.into_iter().map(|message| message.encode(dialect)).collect()
}

fn answer(shared: &Shared, session: &Session, dialect: Dialect, cid: Cid, due: Due, answers: &mut Answers) {
    let Some(data) = shared.source.block(&cid).filter(|data| data.len() <= MAX_BLOCK) else {
        if due.dont_have && dialect == Dialect::Current {
            answers.current().presences.push((cid, false));
        }
        return;
    };
    answers.read += data.len();
    if !due.block && data.len() > MAX_BLOCK_FOR_HAVE {
        shared.with_ledger(session, |ledger| ledger.on_had(&session.peer, &cid));
        if dialect == Dialect::Current {
            answers.current().presences.push((cid, true));
        }
        return;
    }
    shared.with_ledger(session, |ledger| ledger.on_found(&session.peer, &cid));
    let links = if session.is_rust_peer() { dag_links(&data) } else { Vec::new() };
    answers.put_block(cid, data);
    shared.counters.blocks_sent.increase();
    *session.last_block.lock() = Some(tokio::time::Instant::now());
    if session.is_rust_peer() {
        send_ahead(shared, session, cid, links, answers);
    }
}

/// Adds blocks that a peer has not requested yet, but will request next if it walks down the DAG. They are added
/// breadth first, in the order in which the peer would request them.
fn send_ahead(shared: &Shared, session: &Session, cid: Cid, links: Vec<Cid>, answers: &mut Answers) {
    let mut blocks = shared.read_ahead(session, |ahead| ahead.on_answer(cid));
    let mut bytes = MAX_STRIDE_BYTES;
    let mut frontier = VecDeque::from(links);
    while blocks > 0
        && let Some(link) = frontier.pop_front()
    {
        if shared.read_ahead(session, |ahead| ahead.was_sent(&link)) {
            continue;
        }
        let Some(data) = shared.source.block(&link) else { continue };
        let length = Message::block_len(&data);
        if length > bytes {
            frontier.push_front(link);
            break;
        }
        bytes -= length;
        blocks -= 1;
        shared.read_ahead(session, |ahead| ahead.on_sent(link));
        frontier.extend(dag_links(&data));
        answers.put_block(link, data);
        shared.counters.blocks_sent_ahead.increase();
    }
    shared.read_ahead(session, |ahead| ahead.expect(frontier));
}
