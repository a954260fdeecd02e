//! The pinset's writer and the worker with the Merkle-CRDT.

mod captured;
mod conformance;
mod damage;
mod exported;
mod history;
mod orswot;
mod own_blocks;
mod repairs;
mod replica;
mod visibility;
mod worker;
