//! Tests of the JSON that the APIs read and write.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod health;
mod pins;
mod pinsvc;
mod samples;
mod status;
