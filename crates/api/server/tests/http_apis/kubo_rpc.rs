//! The Kubo RPC API, as a proxy in front of a fake IPFS daemon.

mod daemon;
mod forwarding;
mod pins;
mod server;
