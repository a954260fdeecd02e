//! The values that calls carry (reference/wire-protocol.md#fields-of-the-types). Fields are in the order of the Go
//! structs.

mod block;
mod confirmation;
mod peer_info;
mod pin;
mod pin_info;
mod repo;

use super::{
    decoder::{DecodeError, Decoder},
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
    fn read(from: &mut Decoder<'_>) -> Result<Self, DecodeError>;
}

/// No value: written as a struct without fields. When it is read, any value is accepted.
impl Wire for () {
    fn write(&self, to: &mut Encoder) {
        to.structure(|_| ());
    }

    fn read(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        from.skip()
    }
}

impl Wire for Vec<u8> {
    fn write(&self, to: &mut Encoder) {
        to.raw(self);
    }

    fn read(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(from.raw()?.to_vec())
    }
}

impl Wire for Vec<PeerId> {
    fn write(&self, to: &mut Encoder) {
        to.peers(self);
    }

    fn read(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        from.peers()
    }
}

impl Wire for Vec<PinKey> {
    fn write(&self, to: &mut Encoder) {
        to.array(self.len());
        self.iter().for_each(|key| to.raw(key.as_bytes()));
    }

    fn read(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let mut keys = Vec::new();
        from.array(|element| {
            keys.push(PinKey::from_cid(&element.cid()?.ok_or(DecodeError::Missing { what: "cid" })?));
            Ok(())
        })?;
        Ok(keys)
    }
}

#[cfg(test)]
mod tests;
