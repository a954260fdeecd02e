//! The header of a CAR file.

use crate::LongCid;
use prost::encoding::encode_varint;
use serde::{Deserialize, Serialize};

/// The header's content, encoded as DAG-CBOR.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Header {
    #[serde(default)]
    pub(super) roots: Vec<LongCid>,
    pub(super) version: u64,
}

/// The error returned if allocation fails while encoding a CAR header.
pub type CarHeaderError = serde_ipld_dagcbor::EncodeError<std::collections::TryReserveError>;

/// Encodes a CARv1 header. `roots` may be empty.
///
/// # Errors
/// If there is not enough memory.
pub fn car_header(roots: &[LongCid]) -> Result<Vec<u8>, CarHeaderError> {
    let header = serde_ipld_dagcbor::to_vec(&Header { roots: roots.to_vec(), version: 1 })?;
    let mut bytes = Vec::with_capacity(header.len() + 5);
    encode_varint(header.len() as u64, &mut bytes);
    bytes.extend(header);
    Ok(bytes)
}
