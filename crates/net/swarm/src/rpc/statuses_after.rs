//! The argument of `PinTracker.StatusAllAfter`, a method that only peers of ipfs-cluster-rs have.

use super::{
    decoder::{DecodeError, Number, Raw, decode},
    encoder::Encoder,
    wire::Wire,
};
use cluster_core::Cid;
use serde::Deserialize;

/// Requests the statuses that match `filter`, for pins whose key sorts after `after`. Encoded as a struct with the
/// fields `f` (filter bits) and `a` (CID).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StatusesAfter {
    pub(super) filter: i64,
    pub(super) after: Cid,
}

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct Fields<'a> {
    f: Number,
    #[serde(borrow)]
    a: Raw<'a>,
}

impl Wire for StatusesAfter {
    fn write(&self, to: &mut Encoder) {
        to.structure(|fields| {
            fields.int("f", self.filter);
            fields.cid("a", Some(&self.after));
        });
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let Fields { f, a } = decode(value)?;
        Ok(Self { filter: f.0, after: a.cid()? })
    }
}
