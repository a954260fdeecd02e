//! Integration tests of the libp2p host, with real hosts on loopback. Timeouts and load are tested in tests/e2e.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod connecting;
mod gossip;
mod peers_file;
mod raft;
mod relaying;
