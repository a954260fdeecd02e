//! API operations that undo an unpin (reference/copies.md#restoring-pins).

use super::cluster_api::{Answer, Pages};
use crate::{Pin, PinKey, access::Caller, claims::Owner, pinset::removed::Removed};
use serde::{Deserialize, Serialize};

/// How much of a pin's content the running peers still have, pinned or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Presence {
    /// Nobody has its root.
    Gone,
    /// Each peer lacks some of its blocks.
    Partial,
    /// A peer that may have it has not said so, or has not looked at all blocks in time.
    Unknown,
    /// A peer has all its blocks.
    Whole,
}

/// Lists and restores removed pins.
pub trait RestoreApi: Send + Sync + 'static {
    /// Streams the pins that can be restored, of the operator or of a tenant.
    fn removed(&self, tenant: Option<Owner>) -> Pages<Removed>;

    /// Pins a removed pin again, as it was.
    fn restore(&self, key: PinKey, by: Caller) -> Answer<'_, Pin>;

    /// Looks for the blocks of these pins, which may be removed ones. Answers in the same order.
    fn presence(&self, keys: Vec<PinKey>) -> Answer<'_, Vec<Presence>>;
}
