//! Collaborative clusters (reference/followers.md): the share that a follower keeps, and what trusted peers know of it.

mod own_report;
mod published_config;
mod root_coverage;
mod sample;
mod seeding;
mod share_keeper;
mod share_scan;
mod share_storage;
mod shared_blocks;
mod sizes;
mod spot_check;
mod spot_checker;
mod stored_share;

pub use published_config::follower_config;
pub(crate) use root_coverage::add_root_coverage;
pub(crate) use sample::Sampler;
pub use share_keeper::ShareKeeper;
pub use spot_checker::SpotChecker;
pub(crate) use stored_share::StoredShare;
