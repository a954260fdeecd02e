//! The operations that clients requested from a recorded program, with the positions of requests and answers in the
//! recording.

use super::event::Position;

/// What an operation does to a key when it takes effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// The key gets this value.
    Put(String),
    /// The key is removed.
    Remove,
}

/// The program's response to a client operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    /// The program acknowledged the operation at this trace position.
    Done(Position),
    /// The program rejected the operation at this trace position, so it had no effect.
    Refused(Position),
    /// There was no response, or the response left the outcome unknown.
    Unknown,
}

/// A client's request to set or remove one key, and the program's response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// The operation's name in failure reports.
    pub label: String,
    /// The key.
    pub key: String,
    /// The operation's effect on `key`.
    pub effect: Effect,
    /// The trace position at which the program began receiving the request.
    pub requested: Position,
    /// The answer.
    pub answer: Answer,
    /// Byte strings to search for in the recorded writes, to verify that this operation was synced. The program must
    /// write each string contiguously to a single file.
    pub needles: Vec<Vec<u8>>,
}

impl Operation {
    /// Returns the trace position of the operation's acknowledgement, or `None` if there was none by position `cut`.
    pub fn acknowledged_by(&self, cut: Position) -> Option<Position> {
        match self.answer {
            Answer::Done(at) if at <= cut => Some(at),
            _ => None,
        }
    }
}
