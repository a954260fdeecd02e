//! The rows of names that the cluster publishes or follows (ADR 0026): each name with its versions, the signed records that
//! every gateway serves, and the domains.

pub(crate) mod due;
pub mod index;
mod name;
pub mod read;
mod rows;

pub use name::{Ahead, Found, Life, Name, Secret, Settings, Version};
pub(crate) use rows::merge;
pub use rows::{Assignment, KeptRecord};
