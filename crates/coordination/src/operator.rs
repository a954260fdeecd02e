//! The services for those who run a cluster: tokens, invitations, backups, the audit log, and getting pins and content back.

pub(crate) mod audit;
pub(crate) mod backup;
mod backup_ancestry;
mod backup_gaps;
pub(crate) mod content;
pub(crate) mod disks;
pub(crate) mod endpoints;
pub(crate) mod followers;
pub(crate) mod invitations;
pub(crate) mod opening;
pub(crate) mod peer_queries;
pub(crate) mod policies;
mod remote_tokens;
pub(crate) mod restore;
pub(crate) mod secrets;
pub(crate) mod settings;
pub(crate) mod takedowns;
mod token_uses;
pub(crate) mod tokens;
