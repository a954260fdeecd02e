//! Raft over the swarm: real hosts on loopback, peers that break the protocol, and a cluster of three.

mod calls;
mod cluster;
mod harness;
mod hostile;
