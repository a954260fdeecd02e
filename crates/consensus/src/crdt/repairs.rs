//! Lets a user's change win over a repair that was made without knowing of it
//! (reference/copies.md#a-repair-never-beats-a-user).
//!
//! A *repair* is a version of a pin that a peer wrote by itself, to change the allocations. It names its *base*: the
//! block that added the user's version.

use super::{
    BlockId, CrdtBackend,
    pending::elements,
    rows::{ElementRow, PendingRow, Stamp},
};
use cluster_core::{
    Pin, PinKey, UnixMillis,
    pinset::{
        Staged,
        backend::Accepted,
        mutation::{Before, Mutation},
    },
    ports::datastore::{StoreError, Tree},
};
use prost::Message;

/// The fields that a repair adds to an encoded pin (internals/wire-protocol.md#pins-as-values). Whoever encodes the pin
/// anew drops them, so a user's edit is no repair, whichever program receives it.
#[derive(Clone, PartialEq, Message)]
struct BaseFields {
    #[prost(bytes = "vec", tag = "100")]
    block: Vec<u8>,
    #[prost(fixed64, optional, tag = "120")]
    run: Option<u64>,
    #[prost(uint64, tag = "121")]
    priority: u64,
}

/// Overrides the expiry of the encoded pin to which it is appended, and leaves all its other fields as they are.
#[derive(Clone, PartialEq, Message)]
struct ExpiryOverride {
    #[prost(message, optional, tag = "6")]
    options: Option<ExpiryField>,
}

#[derive(Clone, PartialEq, Message)]
struct ExpiryField {
    #[prost(uint64, optional, tag = "8")]
    expire_at: Option<u64>,
}

/// A restore postpones an expiry by a `repair` of the restored `base`. That stands against the `winner` if it has the same old
/// expiry or one that has passed too, as the pin from another restore does.
fn keep_postponement(repair: &Pin, base: &Pin, winner: &mut Vec<u8>, now: UnixMillis) {
    let pin = Pin::decode_lossy(&repair.key(), winner);
    let is_postponed = repair.options.expire_at != base.options.expire_at;
    if is_postponed && (pin.options.expire_at == base.options.expire_at || pin.is_expired_at(now)) {
        let expire_at = Some(repair.options.expire_at.map_or(0, |at| at.0));
        winner.extend(ExpiryOverride { options: Some(ExpiryField { expire_at }) }.encode_to_vec());
    }
}

/// The base of a repair. Its stamp tells a base that was removed and pruned from one that has not arrived.
#[derive(Clone, Copy)]
pub(super) struct Base {
    pub(super) block: BlockId,
    stamp: Stamp,
}

impl Base {
    /// Returns the base of an encoded pin; `None` if it is a user's version.
    pub(super) fn of(value: &[u8]) -> Option<Self> {
        let BaseFields { block, run, priority } = BaseFields::decode(value).ok()?;
        Some(Self { block: BlockId::from_slice(&block)?, stamp: Stamp { priority, run } })
    }

    fn append_to(self, value: &mut Vec<u8>) {
        let run = self.stamp.run;
        let priority = self.stamp.run.map_or(0, |_| self.stamp.priority);
        value.extend(BaseFields { block: self.block.0.to_vec(), run, priority }.encode_to_vec());
    }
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
    if let Some(base) = Base::of(previous).or(shown.map(|(block, row)| Base { block, stamp: row.stamp })) {
        base.append_to(value);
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
        Base { block: base, stamp }: Base,
    ) -> Result<(), StoreError> {
        let (unpinned, heads) = match self.pending(mutation.staged, key)? {
            Some(PendingRow::Remove { observed, heads, .. }) => (observed, heads),
            Some(PendingRow::Add { .. }) | None => Default::default(),
        };
        let live = elements(mutation.staged, key)?;
        let has_arrived = live.iter().any(|(block, _)| *block == base)
            || mutation.staged.has(Tree::Tombstones, &ElementRow::key(key, &base))?
            || self.has_seen(mutation.staged, base, stamp)?;
        if !has_arrived {
            // The base is still to be fetched, and may be newer than every version here.
            return Ok(());
        }
        let of_base = live.iter().find(|(block, _)| *block == base);
        let base_pin = of_base.and_then(|(_, row)| Pin::decode(key, row.value.as_deref()?).ok());
        let newest_of_users = (live.into_iter().filter(|(block, _)| !unpinned.contains(block)))
            .filter_map(|(block, row)| Some((row.stamp.priority, row.value?, block, row.stamp.run)))
            .filter(|(_, value, ..)| Base::of(value).is_none())
            .max();
        let Some(repair) = Before::read(mutation.staged, key)? else { return Ok(()) };
        let previous = Some(repair.value());
        match newest_of_users {
            Some((_, _, block, _)) if block == base => Ok(()),
            // A tombstone for the repair would have the same result here, but make Go peers unpin the content.
            Some((priority, mut value, block, run)) => {
                if let Some(base_pin) = &base_pin {
                    keep_postponement(&repair.pin, base_pin, &mut value, mutation.now);
                }
                Base { block, stamp: Stamp { priority, run } }.append_to(&mut value);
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
