//! The pinset's writer with the Merkle-CRDT, on an in-memory store.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod captured;
mod damage;
mod orswot;
mod own_blocks;
mod replica;
mod visibility;
