//! The IPFS proxy as clients see it: a server with a fake peer and a fake IPFS daemon behind it, and a client that
//! sends raw bytes over TCP.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

#[path = "proxy/daemon.rs"]
mod daemon;
#[allow(dead_code)]
#[path = "rest/fake_api.rs"]
mod fake_api;
#[path = "proxy/forwarding.rs"]
mod forwarding;
#[path = "proxy/pins.rs"]
mod pins;
#[allow(dead_code)]
#[path = "rest/raw_client.rs"]
mod raw_client;
#[path = "proxy/server.rs"]
mod server;
