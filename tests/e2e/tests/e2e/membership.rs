//! How peers find each other, and what untrusted and hostile members can do.

pub(crate) mod collaborative;
mod disagreement;
mod follower;
mod hostile;
mod mirrors;
mod names;
mod restriction;
mod rotation;
mod rpc_table;
mod stale_invitations;
mod untrusted;
mod visitors;
mod volunteers;
