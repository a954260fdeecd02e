//! Where copies are placed, how they are repaired, and that none is lost.

pub(crate) mod copies;
mod duties;
mod healing;
mod moving_pins;
mod ordinary_acts;
mod safety;
mod sites;
pub(crate) mod snapshots;
mod three_peers;
