//! The test hooks that a backend must provide in addition to the `Consensus` trait.

use cluster_core::{
    Pin, PinKey,
    ports::{
        BoxFuture,
        consensus::{Consensus, Etag},
    },
};
use std::sync::Arc;

/// Controls the backend under test, and injects power cuts and disk failures.
pub trait Harness: Send {
    /// Returns the running backend.
    fn consensus(&self) -> Arc<dyn Consensus>;

    /// Reads a pin, as a client of this peer would.
    fn read(&self, key: &PinKey) -> Option<(Pin, Etag)>;

    /// Cuts the power of all replicas and restarts them. Waits until they accept operations.
    fn power_cut(&mut self) -> BoxFuture<'_, ()>;

    /// Injects a fault so that the next submission reports an unknown outcome. The operation is applied only if
    /// `survives` is true.
    fn break_next(&mut self, survives: bool);

    /// Waits until the backend accepts operations again after [`Harness::break_next`].
    fn wait_until_writable(&mut self) -> BoxFuture<'_, ()>;
}
