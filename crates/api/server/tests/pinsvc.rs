//! The Pinning Service API as clients see it: a server with a pinset in memory, and a client that sends raw bytes over
//! TCP.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

#[path = "pinsvc/endpoints.rs"]
mod endpoints;
#[path = "pinsvc/listing.rs"]
mod listing;
#[path = "pinsvc/pinset.rs"]
mod pinset;
#[allow(dead_code)]
#[path = "rest/raw_client.rs"]
mod raw_client;
#[path = "pinsvc/server.rs"]
mod server;
