//! The Merkle-CRDT: an add-wins observed-remove set of pins whose changes are the blocks of a DAG
//! (internals/wire-protocol.md#the-pinset-as-a-merkle-crdt).
//!
//! Changes of other peers: `broadcast` reads the announced heads, `engine` fetches the missing blocks, and `merge`
//! turns their elements into pins. Changes of this peer: `pending` records them and `pack` writes them as a block.
//!
//! A peer that is far behind takes the state instead of the blocks (`reconcile`). Then no peer needs the old blocks:
//! `floor` says which are pruned, and `cleaning` deletes them.

mod applying;
mod backend;
mod block;
mod block_id;
mod broadcast;
pub mod check;
mod cleaning;
mod cleanup;
mod commands;
mod delivering;
mod dot;
pub mod engine;
mod floor;
mod health;
mod mark;
mod merge;
mod pack;
mod pending;
mod pin_history;
pub mod reconcile;
mod repairs;
pub mod rows;
mod sealed_rows;
mod undelivered;
mod upgrade;
mod uploads;
mod walks;

pub use backend::CrdtBackend;
pub use block::{Block, BlockError, Delta, Element, MAX_BLOCK, MAX_DELTA, MAX_PRIORITY, Tombstone};
pub use block_id::{BlockId, BlockIdError};
pub use broadcast::{Broadcast, BroadcastError};
pub use commands::{CrdtInput, CrdtOutput, Packing};
pub use dot::draw;
pub use engine::{Batching, CrdtEngine, EngineConfig, EngineInput, EngineOutput};
pub use floor::{Cut, Floor};
pub use health::{WalkProgress, read_health, read_past, read_progress};
pub use mark::Mark;
pub use pin_history::PinHistory;
pub use rows::MAX_OPEN_WALKS;
pub use undelivered::UNDELIVERED_KEY;
pub(crate) use undelivered::Undelivered;
pub use upgrade::upgrade;
