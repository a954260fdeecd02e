//! Peers agree on the pinset and the tables, with the Merkle-CRDT and with Raft.

mod history;
mod partition;
mod raft;
mod raft_record;
mod raft_storm;
mod raft_trouble;
mod tables;
mod ten_peers;
