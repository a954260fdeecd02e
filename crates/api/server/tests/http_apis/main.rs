//! The HTTP APIs as clients see them: a server with a fake peer behind it, and a client that sends raw bytes.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

mod kubo_rpc;
mod logs;
mod pinsvc;
mod raw_client;
mod rest;
mod server;
mod test_server;
