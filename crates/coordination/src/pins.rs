//! Pins: submitting and allocating them, holding them on the IPFS daemon, and expiring them.

pub(crate) mod audit_log;
pub(crate) mod block_reader;
pub(crate) mod copy_confirmer;
pub(crate) mod expiry;
pub(crate) mod requests;
pub(crate) mod service;
pub(crate) mod size_collector;
pub(crate) mod tracker_worker;
