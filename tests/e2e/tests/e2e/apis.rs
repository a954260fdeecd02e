//! The HTTP APIs, the gateway, metrics and traces.

mod browse;
mod conformance;
mod dead_holder;
mod gateway;
mod ipfs_proxy;
mod metrics;
mod nginx;
mod node_rpc;
mod pinning_service;
mod rest_listener;
mod rest_over_libp2p;
mod traces;
mod web_pages;
mod websites;
