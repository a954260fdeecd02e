//! Mixed clusters: Go peers and ours together, with real Kubos. Each peer runs in its own network namespace, called its
//! machine here. The Go programs are in the folder that `CLUSTER_GO_BIN` names.

mod cluster;
mod peer;
mod plan;
mod text;
mod usage;

pub use cluster::{LIMIT, MixedCluster};
pub use peer::{Family, MixedPeer};
pub use plan::Plan;
pub use text::{same_json, same_text};
pub use usage::Usage;
