//! Integration tests of the libp2p host, with real hosts on loopback and misbehaving peers.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod abuse;
mod connecting;
mod discovery;
mod go_peer;
mod gossip;
mod harness;
mod names;
mod namespaces;
mod peers_file;
mod port_mapping;
mod raft;
mod relaying;
