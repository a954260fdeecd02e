//! Tests of the private swarm that need real timers, load or network namespaces.

mod abuse;
mod mdns;
mod names;
mod port_mapping;
mod raft_hostile;
mod raft_latency;
mod reachability;
mod relaying;
mod timers;
