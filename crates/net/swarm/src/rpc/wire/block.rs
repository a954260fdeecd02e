//! Reads and writes the messages of an upload. A block is Go's type `NodeWithMeta`.

use super::Wire;
use crate::rpc::{
    decoder::{DecodeError, Number, Raw, decode},
    encoder::Encoder,
};
use cluster_core::ports::content::{ContentBlock, UploadMessage};
use serde::{Deserialize, de::IgnoredAny};

/// The values of the field `root`.
const WHOLE: i64 = 1;
const PARTIAL: i64 = 2;

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct Fields<'a> {
    #[serde(borrow)]
    d: Raw<'a>,
    c: Raw<'a>,
    s: IgnoredAny,
    root: Number,
    total: Number,
}

impl Wire for UploadMessage {
    fn write(&self, to: &mut Encoder) {
        to.structure(|fields| match self {
            Self::Block(ContentBlock { cid, data }) => {
                if !data.is_empty() {
                    fields.value("d").raw(data);
                }
                fields.cid("c", Some(cid));
                fields.uint("s", data.len() as u64);
            }
            Self::Root { cid, is_partial } => {
                fields.cid("c", Some(cid));
                fields.int("root", if *is_partial { PARTIAL } else { WHOLE });
            }
            Self::Size(bytes) => fields.uint("total", *bytes),
        });
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let Fields { d, c, s: IgnoredAny, root: Number(root), total: Number(total) } = decode(value)?;
        Ok(match root {
            0 if total > 0 => Self::Size(u64::try_from(total).unwrap_or(u64::MAX)),
            0 => Self::Block(ContentBlock { cid: c.cid()?, data: d.bytes().to_vec().into() }),
            _ => Self::Root { cid: c.cid()?, is_partial: root == PARTIAL },
        })
    }
}
