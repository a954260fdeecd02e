//! IPNS: the names that the cluster publishes or follows, and the records that all peers serve.

pub(crate) mod names;
pub(crate) mod records;
