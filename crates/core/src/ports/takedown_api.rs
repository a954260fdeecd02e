//! API operations that take content down (reference/takedowns.md).

use super::{cluster_api::Answer, content::LongCid};
use crate::{
    access::Caller,
    takedown::{Takedown, Takedowns},
};

/// Denies blocks on all peers.
pub trait TakedownApi: Send + Sync + 'static {
    /// Denies a block on all peers, or with `None` for a reason allows it again. Returns warnings about peers that may still serve it.
    fn deny(&self, cid: LongCid, reason: Option<String>, by: Caller) -> Answer<'_, Vec<String>>;

    /// Lists what is denied, the oldest first.
    fn list(&self) -> Vec<Takedown>;

    /// Returns the denied blocks.
    fn denied(&self) -> &Takedowns;
}
