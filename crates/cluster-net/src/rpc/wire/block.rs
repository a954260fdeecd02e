//! Reads and writes a block of content, which is Go's type `NodeWithMeta`.

use super::Wire;
use crate::rpc::{
    decoder::{DecodeError, Raw, decode},
    encoder::Encoder,
};
use cluster_core::ports::ipfs_connector::ContentBlock;
use serde::{Deserialize, de::IgnoredAny};

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct Fields<'a> {
    #[serde(borrow)]
    d: Raw<'a>,
    c: Raw<'a>,
    s: IgnoredAny,
}

impl Wire for ContentBlock {
    fn write(&self, to: &mut Encoder) {
        to.structure(|fields| {
            if !self.data.is_empty() {
                fields.value("d").raw(&self.data);
            }
            fields.cid("c", Some(&self.cid));
            fields.uint("s", self.data.len() as u64);
        });
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let Fields { d, c, s: IgnoredAny } = decode(value)?;
        Ok(Self { cid: c.cid()?, data: d.bytes().to_vec().into() })
    }
}
