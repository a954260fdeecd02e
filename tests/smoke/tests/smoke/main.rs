//! The main job from end to end, and checks of the repository's structure.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod architecture;
mod citations;
mod follow;
mod old_stores;
mod one_peer;
mod replication;
