//! Runs the `cluster-service` binary.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod commands;
mod go_folder;
mod overwriting;
mod program;
mod proxies;
mod settings;
mod state;
