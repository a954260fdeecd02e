//! The operator's pin is a row while its CID has other claims, and a plain pin otherwise. With the Merkle-CRDT, one peer can
//! turn the row into a plain pin while a user changes it on another. That step is no edit, so it must not win.

use super::Claim;
use crate::{Pin, PinKey, UnixSeconds};
use prost::Message;

/// The fields that say what has made an encoded pin (internals/wire-protocol.md#pins-as-values). A user's edit drops them.
#[derive(Message)]
struct MadeBy {
    /// An upload, to the peer whose ID ends so.
    #[prost(fixed32, optional, tag = "125")]
    uploader: Option<u32>,
    /// This step.
    #[prost(uint64, optional, tag = "126")]
    edited: Option<u64>,
}

/// A version of a pin that is not derived.
pub(super) struct PlainPin {
    pub(super) pin: Pin,
    /// The time of the operator's last edit, if it was made from a row.
    row_edited: Option<UnixSeconds>,
    is_of_upload: bool,
}

impl PlainPin {
    /// Returns `None` for a derived pin.
    pub(super) fn decode(key: &PinKey, value: &[u8]) -> Option<Self> {
        let pin = Pin::decode_lossy(key, value);
        let MadeBy { uploader, edited } = MadeBy::decode(value).unwrap_or_default();
        (!pin.is_claimed).then_some(Self {
            pin,
            row_edited: edited.map(UnixSeconds),
            is_of_upload: uploader.is_some(),
        })
    }

    /// Notes in the `value` of a plain pin that it is made from `row`.
    pub(super) fn mark(value: &mut Vec<u8>, row: &Claim) {
        value.extend(MadeBy { uploader: None, edited: row.pin.timestamp.map(|at| at.0) }.encode_to_vec());
    }

    /// Returns the pin that replaces the one in `row`. An upload that has not seen the row does not weaken it.
    pub(super) fn in_place_of(&self, row: Option<&Claim>) -> Pin {
        match row.filter(|row| self.is_of_upload && row.is_live() && row.pin.is_weakened_by(&self.pin)) {
            Some(row) => row.pin.strengthened_by(&self.pin),
            None => self.pin.clone(),
        }
    }

    /// Returns whether it is only a copy of `row`, or of an earlier version of that.
    pub(super) fn is_copy_of(&self, row: &Claim) -> bool {
        self.row_edited.is_some() && self.row_edited <= row.pin.timestamp
    }
}
