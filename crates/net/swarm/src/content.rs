//! The protocol by which peers send each other blocks of content (internals/wire-protocol.md#content).

mod client;
pub(crate) mod frame;
mod scheduler;
mod server;
#[cfg(test)]
mod tests;

pub(crate) use client::ContentClient;
pub(crate) use server::ContentServer;
pub use server::Readers;

use std::time::Duration;

/// How long either side waits for the other to read or write anything.
const STALL_LIMIT: Duration = Duration::from_secs(20);

/// How long a client keeps a stream for its next request. The server waits twice as long.
const IDLE_LIMIT: Duration = Duration::from_secs(60);
