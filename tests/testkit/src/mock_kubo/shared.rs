//! State shared by all connections to the mock.

use super::{Endpoint, Script, blocks::Blocks, pins::Pins};
use cluster_core::PeerId;
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};
use tokio::sync::Notify;

/// The state of the mock, and how many calls it got. `changed` is notified when a call begins or ends.
#[derive(Debug, Default)]
pub(crate) struct Shared {
    pub(super) state: Mutex<State>,
    counts: [Count; Endpoint::COUNT],
    pub(super) changed: Notify,
}

/// Call counters for one endpoint: total started, currently running, and peak concurrency.
#[derive(Debug, Default)]
pub(super) struct Count {
    pub(super) begun: AtomicU64,
    pub(super) open: AtomicU64,
    pub(super) peak: AtomicU64,
}

/// The mock daemon's data, such as its pins, and its scripted responses.
#[derive(Debug, Default)]
pub(crate) struct State {
    pub(crate) id: Id,
    pub(crate) pins: Pins,
    pub(crate) blocks: Blocks,
    pub(crate) config: Option<String>,
    pub(crate) paths: HashMap<String, String>,
    pub(crate) peers: Option<String>,
    pub(crate) garbage: String,
    pub(super) scripts: HashMap<Endpoint, Script>,
    pub(super) scripts_of: HashMap<(Endpoint, String), Script>,
    pub(super) record: bool,
    pub(super) log: Vec<(Endpoint, String)>,
}

/// The mock's peer ID. Each mock has its own, because peers whose daemons have the same ID count as one copy.
#[derive(Debug)]
pub(crate) struct Id(pub(crate) PeerId);

impl Default for Id {
    fn default() -> Self {
        Self(PeerId::random())
    }
}

impl Shared {
    pub(super) fn count(&self, endpoint: Endpoint) -> &Count {
        &self.counts[endpoint as usize]
    }

    /// Records the start of an RPC call and returns the [`Script`] for its response. The call counts as in flight until
    /// the returned [`OpenCall`] is dropped.
    pub(crate) fn begin(self: &Arc<Self>, endpoint: Endpoint, arg: &str) -> (Script, OpenCall) {
        let script = {
            let mut state = self.state.lock();
            if state.record {
                state.log.push((endpoint, arg.to_owned()));
            }
            let own = if state.scripts_of.is_empty() {
                None
            } else {
                state.scripts_of.get(&(endpoint, arg.to_owned()))
            };
            own.or_else(|| state.scripts.get(&endpoint)).cloned().unwrap_or_default()
        };
        let count = self.count(endpoint);
        let open = count.open.fetch_add(1, Ordering::SeqCst) + 1;
        count.peak.fetch_max(open, Ordering::SeqCst);
        count.begun.fetch_add(1, Ordering::SeqCst);
        self.changed.notify_waiters();
        (script, OpenCall { shared: self.clone(), endpoint })
    }
}

#[derive(Debug)]
pub(crate) struct OpenCall {
    shared: Arc<Shared>,
    endpoint: Endpoint,
}

impl Drop for OpenCall {
    fn drop(&mut self) {
        self.shared.count(self.endpoint).open.fetch_sub(1, Ordering::SeqCst);
        self.shared.changed.notify_waiters();
    }
}
