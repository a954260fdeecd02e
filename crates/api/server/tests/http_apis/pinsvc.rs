//! The Pinning Service API, with a pinset in memory.

mod endpoints;
mod listing;
mod server;
