//! The operator's pin is a row while its CID has other claims, and a plain pin otherwise. With the Merkle-CRDT, one peer can
//! turn the row into a plain pin while a user changes it on another. That step is no edit, so it must not win.

use super::Claim;
use crate::{Pin, PinKey, UnixSeconds};
use prost::Message;

/// The field that this step adds to an encoded pin (internals/wire-protocol.md#pins-as-values). A user's edit drops it.
#[derive(Message)]
struct FromRow {
    #[prost(uint64, optional, tag = "126")]
    edited: Option<u64>,
}

/// A version of a pin that is not derived.
pub(super) struct PlainPin {
    pub(super) pin: Pin,
    /// The time of the operator's last edit, if it was made from a row.
    row_edited: Option<UnixSeconds>,
}

impl PlainPin {
    /// Returns `None` for a derived pin.
    pub(super) fn decode(key: &PinKey, value: &[u8]) -> Option<Self> {
        let pin = Pin::decode_lossy(key, value);
        let row_edited = FromRow::decode(value).ok().and_then(|field| field.edited).map(UnixSeconds);
        (!pin.is_claimed).then_some(Self { pin, row_edited })
    }

    /// Notes in the `value` of a plain pin that it is made from `row`.
    pub(super) fn mark(value: &mut Vec<u8>, row: &Claim) {
        value.extend(FromRow { edited: row.pin.timestamp.map(|at| at.0) }.encode_to_vec());
    }

    /// Returns whether it is only a copy of `row`, or of an earlier version of that.
    pub(super) fn is_copy_of(&self, row: &Claim) -> bool {
        self.row_edited.is_some() && self.row_edited <= row.pin.timestamp
    }
}
