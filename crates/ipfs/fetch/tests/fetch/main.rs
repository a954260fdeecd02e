//! Tests of reading and copying content.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod copying;
mod sessions;
mod world;
