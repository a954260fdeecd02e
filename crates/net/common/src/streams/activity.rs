//! Which streams are open on one connection.

use libp2p::{StreamProtocol, core::Endpoint};
use parking_lot::Mutex;
use std::sync::Arc;

/// The open streams of a connection, each with its protocol and this peer's role in it.
#[derive(Debug, Default)]
pub struct Activity {
    open: Mutex<Vec<(StreamProtocol, Endpoint)>>,
}

impl Activity {
    /// Returns whether an open stream passes `test`.
    pub fn has_stream(&self, test: impl Fn(&StreamProtocol, Endpoint) -> bool) -> bool {
        self.open.lock().iter().any(|(protocol, role)| test(protocol, *role))
    }

    pub(super) fn track(self: &Arc<Self>, kind: (StreamProtocol, Endpoint)) -> OpenStream {
        self.open.lock().push(kind.clone());
        OpenStream { activity: self.clone(), kind }
    }
}

/// Lists a stream as open until it is dropped.
pub(super) struct OpenStream {
    activity: Arc<Activity>,
    kind: (StreamProtocol, Endpoint),
}

impl Drop for OpenStream {
    fn drop(&mut self) {
        let mut open = self.activity.open.lock();
        if let Some(index) = open.iter().rposition(|kind| *kind == self.kind) {
            open.swap_remove(index);
        }
    }
}
