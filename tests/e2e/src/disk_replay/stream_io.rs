//! The recorded communication of a program with its clients.

use super::event::Position;

/// The direction of a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// The program read the bytes.
    Read,
    /// The program wrote the bytes.
    Written,
}

/// One read or write by the traced program on a pipe or socket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamIo {
    /// The trace position at which the call started. Written bytes may reach the client at any later time.
    pub start: Position,
    /// The trace position at which the call returned; `None` if the recording ended first.
    pub end: Option<Position>,
    /// The pipe or socket, as the kernel names it (`socket:[4711]`). The name is unique while it is open.
    pub channel: String,
    /// Number of the descriptor in the program.
    pub descriptor: i64,
    /// The direction.
    pub direction: Direction,
    /// The bytes.
    pub data: Vec<u8>,
}
