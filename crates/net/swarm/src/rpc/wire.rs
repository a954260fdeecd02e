//! The values that calls carry (internals/wire-protocol.md#fields-of-the-types). Fields are in the order of the Go
//! structs, and are named by their keys.

mod block;
mod confirmation;
mod holdings;
mod peer_info;
mod pin;
mod pin_info;
mod repo;

use super::{
    decoder::{DecodeError, List, Raw, decode},
    encoder::Encoder,
};
use cluster_core::{PeerId, PinKey};

/// A type that can be encoded as an RPC argument or reply.
pub(super) trait Wire: Sized {
    fn write(&self, to: &mut Encoder);

    /// Reads one value.
    ///
    /// # Errors
    /// When the value has another type, or a required field is missing.
    fn read(value: &[u8]) -> Result<Self, DecodeError>;
}

/// No value: written as a struct without fields. When it is read, any value is accepted.
impl Wire for () {
    fn write(&self, to: &mut Encoder) {
        to.structure(|_| ());
    }

    fn read(_: &[u8]) -> Result<Self, DecodeError> {
        Ok(())
    }
}

impl Wire for Vec<u8> {
    fn write(&self, to: &mut Encoder) {
        to.raw(self);
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        Ok(decode::<Raw<'_>>(value)?.bytes().to_vec())
    }
}

impl Wire for Vec<PeerId> {
    fn write(&self, to: &mut Encoder) {
        to.peers(self);
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        decode::<List<'_>>(value)?.peers()
    }
}

impl Wire for Vec<PinKey> {
    fn write(&self, to: &mut Encoder) {
        to.array(self.len());
        self.iter().for_each(|key| to.raw(key.as_bytes()));
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        Ok(decode::<List<'_>>(value)?.cids()?.iter().map(PinKey::from_cid).collect())
    }
}

#[cfg(test)]
mod tests;
