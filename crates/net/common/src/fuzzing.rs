//! What the fuzz targets of the hosts share.

pub mod stream;

pub use crate::bitswap::fuzzing::messages as bitswap;
