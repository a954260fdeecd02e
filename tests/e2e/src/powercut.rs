//! Tests real peers with simulated power cuts and `kill -9`. A toy store with deliberate bugs shows that the simulation
//! detects such bugs.

mod cluster_workload;
mod content;
mod drains;
mod kills;
mod load;
mod peer;
mod program;
mod service_workload;
mod talk;
mod toy;
mod toy_workload;

pub use cluster_workload::ClusterWorkload;
pub use kills::{KillOptions, KillSummary, kill_often};
pub use peer::{Engine, PeerProgram, Variant};
pub use program::main;
pub use service_workload::ServiceWorkload;
pub use toy::Fault;
pub use toy_workload::ToyWorkload;
