//! Implementations of the [`Datastore`](cluster_core::ports::datastore::Datastore) trait, their folder layout, and a
//! conformance test suite.
//!
//! * [`FjallStore`]: a log-structured engine on disk, the default.
//! * [`SledStore`]: an optional engine on disk, a log-structured B-tree. It is slower than fjall, and its files are
//!   larger.
//! * [`MemoryStore`]: rows in memory, with simulated power cuts and failed writes, for tests and the simulator.
//! * [`Generations`]: the folder `store/` with its generations and the file `CURRENT`.
//! * [`conformance`]: the test suite of the port.

pub mod conformance;
mod durable_file;
mod engine_kind;
mod engine_marker;
mod fjall_store;
mod folder_lock;
mod gate;
mod generations;
mod memory_store;
mod open_error;
mod sled_store;
mod store_options;
mod stored_key;
mod sync_failure;
mod views;

pub use engine_kind::{EngineKind, UnknownEngine};
pub use fjall_store::{FjallStore, MemoryBudget};
pub use generations::{BuildPurpose, Building, Generations};
pub use memory_store::{FailMode, MemoryStore};
pub use open_error::OpenError;
pub use sled_store::SledStore;
pub use store_options::{DEFAULT_MEMORY_BUDGET, StoreOptions};
