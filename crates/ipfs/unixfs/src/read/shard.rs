//! Helpers for reading the HAMT shards of large folders.

use super::ReadError;
use crate::{
    Fanout, LongCid, hamt,
    node::{DagNode, UnixFs},
};

/// The position of a shard in a folder's HAMT.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Position {
    pub(super) depth: u32,
    /// The hash prefix shared by all names under this shard.
    pub(super) hash: u64,
    /// The fanout of this shard's ancestors; `None` for the root.
    pub(super) fanout: Option<Fanout>,
}

impl Position {
    pub(super) const ROOT: Self = Self { depth: 0, hash: 0, fanout: None };

    /// Returns the position of the child shard in `slot`.
    pub(super) fn below(self, slot: usize, fanout: Fanout) -> Self {
        Self { depth: self.depth + 1, hash: self.hash << fanout.bits() | slot as u64, fanout: Some(fanout) }
    }

    /// Returns whether `name` hashes to `slot` of this shard. Without this check, a malicious DAG could make a few
    /// blocks look like a huge folder by linking to the same shard from many slots.
    pub(super) fn is_place_of(self, name: &[u8], slot: usize, fanout: Fanout) -> bool {
        let bits = (self.depth + 1) * fanout.bits();
        hamt::name_hash(name) >> (64 - bits) == self.below(slot, fanout).hash
    }
}

/// Checks a shard and returns its fanout.
pub(super) fn check_shard(
    cid: &LongCid,
    node: &DagNode<'_>,
    message: &UnixFs,
    position: Position,
) -> Result<Fanout, ReadError> {
    let malformed = |cause| Err(ReadError::malformed(cid, cause));
    if message.hash_type != Some(hamt::HASH_TYPE) {
        return malformed("names are hashed with an unknown function");
    }
    let fanout = message.fanout.and_then(|fanout| Fanout::new(usize::try_from(fanout).ok()?).ok());
    let Some(fanout) = fanout.filter(|fanout| position.fanout.is_none_or(|above| above == *fanout)) else {
        return malformed("a shard has an invalid fanout");
    };
    let taken = message.data.as_deref().unwrap_or_default();
    let links: u32 = taken.iter().map(|byte| byte.count_ones()).sum();
    if taken.len() * 8 > fanout.get() || links as usize != node.links.len() {
        return malformed("a shard does not have the number of links that it states");
    }
    if position.depth > 0 && node.links.is_empty() {
        return malformed("a shard is empty");
    }
    if (position.depth + 1) * fanout.bits() > 64 {
        return Err(ReadError::TooDeep((*cid).into()));
    }
    Ok(fanout)
}

/// Splits a shard's link name into the slot number and the entry name. The entry name is empty for a link to a child
/// shard.
pub(super) fn split_name<'a>(
    cid: &LongCid,
    name: &'a [u8],
    fanout: Fanout,
) -> Result<(usize, &'a [u8]), ReadError> {
    let slot = name.split_at_checked(fanout.digits()).and_then(|(digits, rest)| {
        let slot = usize::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()?;
        (slot < fanout.get()).then_some((slot, rest))
    });
    slot.ok_or_else(|| ReadError::malformed(cid, "a link of a shard has no valid slot"))
}
