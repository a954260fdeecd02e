//! The shutdown signal for connections and endpoints.

use tokio::sync::watch;

/// The receiving half of the shutdown signal. Endpoints that stream indefinitely get it as a request extension.
#[derive(Debug, Clone)]
pub(crate) struct Stopping(watch::Receiver<bool>);

/// The sending half of the shutdown signal. Dropping it also notifies every [`Stopping`].
#[derive(Debug)]
pub(crate) struct Stop(watch::Sender<bool>);

impl Stop {
    pub(crate) fn begin(&self) {
        self.0.send_replace(true);
    }
}

impl Stopping {
    /// Creates a `Stop`, and a `Stopping` that it notifies.
    pub(crate) fn new() -> (Stop, Self) {
        let (stop, stopping) = watch::channel(false);
        (Stop(stop), Self(stopping))
    }

    /// Waits until the server stops.
    ///
    /// # Cancel safety
    /// Nothing is lost when the future is dropped.
    pub(crate) async fn begun(&mut self) {
        // An error means that the sender (`Stop`) was dropped, which also counts as shutdown.
        let _ = self.0.wait_for(|stops| *stops).await;
    }
}
