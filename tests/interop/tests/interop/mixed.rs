//! Mixed clusters: Go peers and ours together, with real Kubos. Each peer runs in its own network namespace, called its
//! machine here. The Go programs are in the folder that `CLUSTER_GO_BIN` names.

mod cluster;
mod peer;
mod plan;
mod text;
mod usage;

pub(crate) use cluster::{LIMIT, MixedCluster};
pub(crate) use peer::{Family, MixedPeer};
pub(crate) use plan::Plan;
pub(crate) use text::{same_json, same_text};
pub(crate) use usage::Usage;
