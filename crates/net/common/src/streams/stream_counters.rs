//! The trait through which a host learns about its streams.

use crate::counted_streams::ByteCounter;
use libp2p::StreamProtocol;
use std::{fmt::Debug, sync::Arc};

/// Counts the traffic of streams, and those that a limit has refused. `()` counts nothing.
pub trait StreamCounters: Debug + Send + Sync + 'static {
    /// Returns the byte counter for a protocol's streams.
    fn bytes_of(&self, _: &StreamProtocol) -> Arc<ByteCounter> {
        Arc::default()
    }

    /// An inbound stream was dropped.
    fn on_inbound_dropped(&self) {}

    /// An outbound stream was not opened.
    fn on_outbound_refused(&self) {}
}

impl StreamCounters for () {}
