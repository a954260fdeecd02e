//! The embedded node on the public IPFS network (reference/public-network.md).
//!
//! This crate knows neither the cluster secret nor the pinset, so it cannot give them away.

mod announcer;
mod config;
mod dht;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod holdings;
mod host;
mod joining;
mod network;
mod provider;
mod router;
mod routing;
mod session;

#[cfg(any(test, feature = "simulation"))]
#[doc(hidden)]
pub use announcer::simulation;
pub use announcer::{AnnouncedKeys, Backlog};
pub use config::{PublicConfig, PublicError, public_key};
pub use dht::DhtRecords;
pub use holdings::Holdings;
pub use network::{PublicFigures, PublicNetwork, PublicParts};
