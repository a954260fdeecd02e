//! Adding and pinning content, with Kubo and with the embedded node.

mod added_twice;
mod adding;
mod adding_during_gc;
mod adding_faults;
mod car_pieces;
mod data_path;
mod embedded;
mod foreign_pins;
mod full_node;
mod incremental;
mod kubo_connections;
mod kubo_trouble;
mod one_peer;
pub(crate) mod other_gateways;
mod reported;
mod shards;
