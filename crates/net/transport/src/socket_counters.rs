//! Counts the bytes of each connection below Noise. Above it, nothing shows until a frame of up to 64 KiB is complete, so a
//! slow link would look silent.

use cluster_core::Multiaddr;
use cluster_net_common::counted_streams::{ByteCounter, Counted};
use parking_lot::Mutex;
use std::sync::{Arc, Weak};

/// The open sockets and circuits, by remote address: libp2p tells a transport no connection ID.
#[derive(Debug, Default)]
pub struct SocketCounters(Mutex<Vec<(Multiaddr, Weak<ByteCounter>)>>);

impl SocketCounters {
    pub(crate) fn count<S>(&self, socket: S, remote: &Multiaddr) -> Counted<S> {
        let mut open = self.0.lock();
        let counter = Arc::default();
        open.retain(|(_, counter)| counter.strong_count() > 0);
        open.push((remote.clone(), Arc::downgrade(&counter)));
        Counted::new(socket, counter, ())
    }

    /// Returns the counter for a connection that was just established. It includes the other open sockets to that address,
    /// but no later ones, so a replacement does not make this connection look alive.
    pub fn of(&self, remote: &Multiaddr) -> Received {
        Received(
            self.0.lock().iter().filter(|(at, _)| at == remote).map(|(_, counter)| counter.clone()).collect(),
        )
    }
}

/// Counts what one connection has received.
pub struct Received(Vec<Weak<ByteCounter>>);

impl Received {
    /// Returns the bytes so far.
    pub fn bytes(&self) -> u64 {
        self.0.iter().filter_map(Weak::upgrade).map(|counter| counter.totals()[0]).sum()
    }
}
