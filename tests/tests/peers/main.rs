//! Tests of whole peers, most with real IPFS daemons. They share one test binary so that their waits overlap.
//! `cargo test --test peers -- raft::` runs the tests of one file.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout)]

mod add_speed;
mod adding;
mod adding_faults;
mod backup;
mod bad_disk;
mod bad_input;
mod browse;
mod clients;
mod conformance;
mod copies;
mod dead_holder;
mod disagreement;
mod duties;
mod embedded;
mod follow;
mod follow_kubo;
mod follower;
mod foreign_pins;
mod gateway;
mod hostile;
mod install;
mod ipfs_proxy;
mod kill9;
mod kubo_connections;
mod kubo_trouble;
mod live_go;
mod metrics;
mod migrating;
mod names;
mod node_speed;
mod old_stores;
mod one_peer;
mod ordinary_acts;
mod partition;
mod pinning_service;
mod powercut;
mod raft;
mod raft_peers;
mod raft_storm;
mod raft_trouble;
mod replayed;
mod reported;
mod rest_listener;
mod rest_over_libp2p;
mod restored_content;
mod rpc_table;
mod service_commands;

mod source;
mod ten_peers;
mod three_peers;
mod traces;
mod untrusted;
mod web_pages;
