//! Keeps this peer's pinset and tables in sync with the other peers, where the consensus does not.

pub(crate) mod go_repair;
pub(crate) mod history_pruner;
pub(crate) mod status;
pub(crate) mod tables;
