//! Records what a live Go peer and this crate send to each other. The tests of each protocol replay these recordings.

mod bitswap_oracle;
mod live;
mod live_peer;
mod replay;
mod tape;
mod taped_stream;
mod vectors;
