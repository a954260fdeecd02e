//! The protocol by which peers send each other blocks of content (reference/wire-protocol.md#content).

mod client;
pub(crate) mod frame;
mod server;

pub(crate) use client::ContentClient;
pub(crate) use server::ContentServer;

use std::time::Duration;

/// How long either side waits for the other to read or write anything.
const STALL_LIMIT: Duration = Duration::from_secs(20);
