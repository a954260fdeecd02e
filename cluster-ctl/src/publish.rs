//! Turns a file or folder into a CAR file of the blocks that the cluster lacks.

mod changes;
mod importer;
mod known_blocks;

pub(crate) use changes::{Outcome, changes};
pub(crate) use known_blocks::KnownBlocks;
