//! Counts the bytes of each connection below Noise. Above it, nothing shows until a frame of up to 64 KiB is complete, so a
//! slow link would look silent.

use super::counted_streams::{ByteCounter, Counted};
use cluster_core::Multiaddr;
use parking_lot::Mutex;
use std::sync::{Arc, Weak};

/// The open sockets and circuits, by remote address: libp2p tells a transport no connection ID.
#[derive(Debug, Default)]
pub(super) struct SocketCounters(Mutex<Vec<(Multiaddr, Weak<ByteCounter>)>>);

impl SocketCounters {
    pub(super) fn count<S>(&self, socket: S, remote: &Multiaddr) -> Counted<S> {
        let mut open = self.0.lock();
        let counter = Arc::default();
        open.retain(|(_, counter)| counter.strong_count() > 0);
        open.push((remote.clone(), Arc::downgrade(&counter)));
        Counted::new(socket, counter, ())
    }

    /// Returns the counter for a connection that was just established. It includes the other open sockets to that address,
    /// but no later ones, so a replacement does not make this connection look alive.
    pub(super) fn of(&self, remote: &Multiaddr) -> Received {
        Received(
            self.0.lock().iter().filter(|(at, _)| at == remote).map(|(_, counter)| counter.clone()).collect(),
        )
    }
}

pub(super) struct Received(Vec<Weak<ByteCounter>>);

impl Received {
    pub(super) fn bytes(&self) -> u64 {
        self.0.iter().filter_map(Weak::upgrade).map(|counter| counter.totals()[0]).sum()
    }
}
