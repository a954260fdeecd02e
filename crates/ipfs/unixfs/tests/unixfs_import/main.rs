//! Tests the import of files and folders.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod known_cids;
mod memory;
