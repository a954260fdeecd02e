//! Deterministic simulations: the production code of many peers runs in virtual time, with random faults
//! (docs/internals/testing.md). The same seed gives the same run.

pub mod crdt;
pub mod defects;
pub mod operator;
pub mod planner;
pub mod raft;
pub mod seeds;
pub mod simulation;
