//! The service and method names that identify an RPC on the wire.

use super::{
    decoder::{DecodeError, Raw, decode},
    encoder::Encoder,
};
use serde::Deserialize;
use std::borrow::Cow;

/// The first value of every call, and part of every reply header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ServiceId<'a> {
    pub(super) name: Cow<'a, str>,
    pub(super) method: Cow<'a, str>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase", expecting = "a map")]
struct Fields<'a> {
    #[serde(borrow)]
    name: Raw<'a>,
    method: Raw<'a>,
}

impl ServiceId<'_> {
    pub(super) fn write(&self, to: &mut Encoder) {
        to.structure(|fields| {
            fields.text("Name", &self.name);
            fields.text("Method", &self.method);
        });
    }

    pub(super) fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let Fields { name, method } = decode(value)?;
        Ok(Self { name: name.text().into(), method: method.text().into() })
    }
}
