//! What all APIs share, tested through the REST API.

mod access_log;
mod auth;
mod connections;
mod cors;
mod http2;
mod stopping;
mod tls;
mod web_pages;
