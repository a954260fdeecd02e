//! Where the peers of a cluster run.

use crate::two_sides::TwoSides;
use std::{net::Ipv4Addr, sync::Arc};

/// The network of a cluster. A topology only has to say which [`Namespace`] each peer gets.
#[derive(Debug, Clone)]
pub enum Network {
    /// All peers listen on free loopback ports.
    Loopback,
    /// Each peer runs, with its Kubo, on the machine that has its number. This needs root.
    Namespaces(Arc<TwoSides>),
}

/// The network namespace of one peer.
#[derive(Debug)]
pub struct Namespace {
    /// The wrapper command that runs a program in it.
    pub launcher: [String; 4],
    /// Its address for the other peers.
    pub address: Ipv4Addr,
    /// Its address for the test, also during a partition.
    pub control: Ipv4Addr,
    /// The address at which it reaches the test.
    pub host: Ipv4Addr,
}

impl Network {
    /// Returns the namespace of peer `number`, unless it runs in that of the test.
    pub fn namespace(&self, number: u8) -> Option<Namespace> {
        match self {
            Self::Loopback => None,
            Self::Namespaces(machines) => Some(Namespace {
                launcher: machines.launcher(number),
                address: machines.address(number),
                control: machines.control_address(number),
                host: machines.host_address(),
            }),
        }
    }
}

impl From<TwoSides> for Network {
    fn from(machines: TwoSides) -> Self {
        Self::Namespaces(Arc::new(machines))
    }
}
