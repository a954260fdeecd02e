//! The embedded IPFS node: it stores blocks, keeps the pinned ones, and collects the rest
//! (reference/embedded-node.md, `docs/internals/adr/0013-pack-file-blockstore.md`).
//!
//! [`Node`] implements the same ports as the connector to Kubo. It never uses a network: the crate `fetch` fetches what a
//! pin lacks. The module `store` does the work, and blocks on the disk; `Node` runs it on other threads.

mod config;
mod node;
pub mod node_pins;
pub mod pin_adoption;
mod public_host;
mod store;
pub mod upkeep_job;

use cluster_core::disk::NodeDisk;
pub use config::NodeConfig;
pub use node::Node;
pub use public_host::PublicHost;
pub use store::CheckedCopy;
pub use store::{FoundDisks, NodeFigures, back_up, check_format, find_disks};
