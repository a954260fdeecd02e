//! Reads and writes the messages of an upload. A block is Go's type `NodeWithMeta`.

use super::Wire;
use crate::rpc::{
    decoder::{DecodeError, Number, Raw, decode},
    encoder::Encoder,
};
use cluster_core::ports::content::{ContentBlock, UploadMessage};
use cluster_core::ports::rpc::CallError;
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
        decode::<Fields<'_>>(value)?.try_into()
    }
}

impl TryFrom<Fields<'_>> for UploadMessage {
    type Error = DecodeError;

    fn try_from(fields: Fields<'_>) -> Result<Self, DecodeError> {
        let Fields { d, c, s: IgnoredAny, root: Number(root), total: Number(total) } = fields;
        Ok(match root {
            0 if total > 0 => Self::Size(u64::try_from(total).unwrap_or(u64::MAX)),
            0 => Self::Block(ContentBlock { cid: c.cid()?, data: d.bytes().to_vec().into() }),
            _ => Self::Root { cid: c.cid()?, is_partial: root == PARTIAL },
        })
    }
}

/// Several whole uploads.
impl Wire for Vec<Vec<UploadMessage>> {
    fn write(&self, to: &mut Encoder) {
        to.array(self.len());
        for upload in self {
            to.array(upload.len());
            upload.iter().for_each(|message| message.write(to));
        }
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let uploads: Vec<Vec<Fields<'_>>> = decode(value)?;
        uploads.into_iter().map(|upload| upload.into_iter().map(TryInto::try_into).collect()).collect()
    }
}

/// Their results. An empty text means success.
impl Wire for Vec<Result<(), CallError>> {
    fn write(&self, to: &mut Encoder) {
        to.array(self.len());
        for result in self {
            to.raw(result.as_ref().err().map(ToString::to_string).unwrap_or_default().as_bytes());
        }
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let result =
            |message: String| if message.is_empty() { Ok(()) } else { Err(CallError::Failed { message }) };
        Ok(decode::<Vec<Raw<'_>>>(value)?.into_iter().map(Raw::text).map(result).collect())
    }
}
