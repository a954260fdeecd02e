//! Lets a user's change win over a repair that was made without knowing of it
//! (reference/copies.md#a-repair-never-beats-a-user).
//!
//! A *repair* is a version of a pin that a peer wrote by itself, to change the allocations. It names its *base*: the
//! block that added the user's version.

use super::{
    BlockId, CrdtBackend,
    pending::elements,
    rows::{ElementRow, PendingRow},
};
use cluster_core::{
    Pin, PinKey,
    pinset::{
        Staged,
        backend::Accepted,
        mutation::{Before, Mutation},
    },
    ports::datastore::{StoreError, Tree},
};
use prost::Message;

/// The field that a repair adds to an encoded pin (reference/wire-protocol.md#pins-as-values). Whoever encodes the pin
/// anew drops it, so a user's edit is no repair, whichever program receives it.
#[derive(Clone, PartialEq, Message)]
struct BaseField {
    #[prost(bytes = "vec", tag = "100")]
    block: Vec<u8>,
}

/// Returns the base of an encoded pin; `None` if it is a user's version.
pub(super) fn base_of(value: &[u8]) -> Option<BlockId> {
    BlockId::from_slice(&BaseField::decode(value).ok()?.block)
}

fn append_base(value: &mut Vec<u8>, base: BlockId) {
    value.extend(BaseField { block: base.0.to_vec() }.encode_to_vec());
}

/// Makes `value` a repair of `previous`, the present version of the pin.
pub(super) fn mark(
    staged: &Staged,
    key: &PinKey,
    previous: &[u8],
    value: &mut Vec<u8>,
) -> Result<(), StoreError> {
    // A version that is in no block yet has no element. The repair replaces it, and so becomes the user's version.
    let shown = elements(staged, key)?.into_iter().find(|(_, row)| row.value.is_none());
    if let Some(base) = base_of(previous).or(shown.map(|(block, _)| block)) {
        append_base(value, base);
    }
    Ok(())
}

impl CrdtBackend {
    /// Takes back the repair that is the present version of the pin, if its `base` was removed or replaced.
    ///
    /// What this writes is a repair too. So it does no harm to act while blocks are missing: they overrule it in turn.
    pub(super) fn overrule_repair(
        &mut self,
        mutation: &mut Mutation<'_>,
        key: &PinKey,
        base: BlockId,
    ) -> Result<(), StoreError> {
        let (unpinned, heads) = match self.pending(mutation.staged, key)? {
            Some(PendingRow::Remove { observed, heads, .. }) => (observed, heads),
            Some(PendingRow::Add { .. }) | None => Default::default(),
        };
        let live = elements(mutation.staged, key)?;
        let is_removed = unpinned.contains(&base)
            || mutation.staged.has(Tree::Tombstones, &ElementRow::key(key, &base))?;
        if !is_removed && !live.iter().any(|(block, _)| *block == base) {
            // The base is still to be fetched, and may be newer than every version here.
            return Ok(());
        }
        let newest_of_users = (live.into_iter().filter(|(block, _)| !unpinned.contains(block)))
            .filter_map(|(block, row)| Some((row.priority, row.value?, block)))
            .filter(|(_, value, _)| base_of(value).is_none())
            .max();
        let Some(repair) = Before::read(mutation.staged, key)? else { return Ok(()) };
        let previous = Some(repair.value());
        match newest_of_users {
            Some((_, _, block)) if block == base => Ok(()),
            // A tombstone for the repair would have the same result here, but make Go peers unpin the content.
            Some((_, mut value, block)) => {
                append_base(&mut value, block);
                self.add_pending(mutation, Accepted { key, value: Some(&value), previous })?;
                mutation.put_pin(key, &Pin::decode_lossy(key, &value), &value, Some(&repair))
            }
            None => {
                self.add_pending(mutation, Accepted { key, value: None, previous })?;
                // Unlike a user's unpin, this one must not extend to versions that are fetched later.
                if let Some(PendingRow::Remove { since, observed, .. }) =
                    self.pending(mutation.staged, key)?
                {
                    self.set_pending(mutation, key, Some(PendingRow::Remove { since, observed, heads }))?;
                }
                mutation.remove_pin(key, &repair)
            }
        }
    }
}
