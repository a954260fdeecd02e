//! Keeps an upload from weakening a pin that its peer did not know yet, because it was behind or cut off
//! (reference/behaviour.md#if-pinned-content-is-added-again).
//!
//! The merge rule cannot change, because Go peers must reach the same pinset. So the peer that took the upload repairs the pin
//! when the other version arrives. No other peer may do that: it could have the upload before the unpin or edit that preceded it.

use super::{
    BlockId, CrdtBackend,
    pending::elements,
    repairs::{self, Base},
    rows::ElementRow,
};
use cluster_core::{
    PeerId, Pin, PinKey, PinKind,
    pinset::{
        backend::Accepted,
        mutation::{Before, Mutation},
    },
    ports::datastore::StoreError,
};
use prost::Message;

/// The field that an upload adds to an encoded pin (internals/wire-protocol.md#pins-as-values).
#[derive(Clone, PartialEq, Message)]
struct UploadField {
    #[prost(fixed32, optional, tag = "125")]
    peer: Option<u32>,
}

/// Returns the last four bytes of a peer's ID.
fn short_id(peer: &PeerId) -> u32 {
    peer.to_bytes().last_chunk().copied().map_or(0, u32::from_be_bytes)
}

/// Returns the [`short_id`] of the peer whose upload has made an encoded pin.
fn uploader(value: &[u8]) -> Option<u32> {
    UploadField::decode(value).ok()?.peer
}

/// Notes in an encoded pin that an upload to `local` has made it.
pub(super) fn mark(local: &PeerId, value: &mut Vec<u8>) {
    value.extend(UploadField { peer: Some(short_id(local)) }.encode_to_vec());
}

/// Returns whether an upload to `local` has made any of these encoded pins.
pub(super) fn has_own<'a>(local: &PeerId, values: impl IntoIterator<Item = &'a [u8]>) -> bool {
    values.into_iter().filter_map(uploader).any(|peer| peer == short_id(local))
}

impl CrdtBackend {
    /// Gives the pin back what it has lost, if the newest version by a user is that of an upload to this peer.
    pub(super) fn undo_weakening(
        &mut self,
        mutation: &mut Mutation<'_>,
        key: &PinKey,
    ) -> Result<(), StoreError> {
        let Some(shown) = Before::read(mutation.staged, key)? else { return Ok(()) };
        let versions = users_versions(shown.value(), elements(mutation.staged, key)?);
        if shown.pin.is_claimed || !has_own(&mutation.local, versions.first().map(Vec::as_slice)) {
            return Ok(());
        }
        let mut pin = shown.pin.clone();
        for value in &versions {
            let earlier = Pin::decode_lossy(key, value);
            if earlier.kind == PinKind::Data && !earlier.is_claimed && earlier.is_weakened_by(&pin) {
                let mut restored = earlier.strengthened_by(&pin);
                restored.fill_allocations(pin.allocations);
                restored.created = earlier.inherited_creation();
                restored.timestamp = pin.timestamp;
                pin = restored;
            }
            // A request that names the CID overrules all that came before it.
            if uploader(value).is_none() {
                break;
            }
        }
        if pin == shown.pin {
            return Ok(());
        }
        let mut value = pin.encode();
        repairs::mark(mutation.staged, key, shown.value(), &mut value)?;
        self.add_pending(mutation, Accepted { key, value: Some(&value), previous: Some(shown.value()) })?;
        mutation.put_pin(key, &pin, &value, Some(&shown))
    }
}

/// Lists the encoded versions that are no repairs, the newest first. `shown` has no value among the `live` elements.
fn users_versions(shown: &[u8], live: Vec<(BlockId, ElementRow)>) -> Vec<Vec<u8>> {
    let mut hidden =
        Vec::from_iter(live.into_iter().filter_map(|(_, row)| Some((row.stamp.priority, row.value?))));
    hidden.sort_unstable();
    let all = std::iter::once(shown.to_vec()).chain(hidden.into_iter().rev().map(|(_, value)| value));
    all.filter(|value| Base::of(value).is_none()).collect()
}
