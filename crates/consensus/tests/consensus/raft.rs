//! Tests of in-process Raft clusters, including the `Consensus` conformance suite.

mod cluster;
mod conformance;
mod failing;
mod fault;
mod members;
mod reading;
mod recovery;
mod restarts;
mod wire;
