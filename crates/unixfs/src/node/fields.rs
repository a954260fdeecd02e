//! Encodes and decodes the fields of protobuf messages.

use prost::encoding::{decode_varint, encode_varint, encoded_len_varint};

/// An error while decoding a DAG-PB node or its UnixFS data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("malformed node: {0}")]
pub struct Malformed(pub(crate) &'static str);

/// The value of a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Value<'a> {
    Number(u64),
    Bytes(&'a [u8]),
    Fixed32(u32),
    /// A wire type that dag-pb and UnixFS do not use.
    Fixed64,
}

impl<'a> Value<'a> {
    pub(crate) fn number(self) -> Result<u64, Malformed> {
        if let Value::Number(number) = self { Ok(number) } else { Err(Malformed("a field is not a number")) }
    }

    pub(crate) fn bytes(self) -> Result<&'a [u8], Malformed> {
        if let Value::Bytes(bytes) = self {
            Ok(bytes)
        } else {
            Err(Malformed("a field does not contain bytes"))
        }
    }
}

/// Decodes the next protobuf field and advances `input` past it. Returns `None` if `input` is empty.
pub(crate) fn next_field<'a>(input: &mut &'a [u8]) -> Result<Option<(u64, Value<'a>)>, Malformed> {
    if input.is_empty() {
        return Ok(None);
    }
    let key = varint(input)?;
    let value = match key & 7 {
        0 => Value::Number(varint(input)?),
        1 => take(input, 8).map(|_| Value::Fixed64)?,
        2 => {
            let length = usize::try_from(varint(input)?).map_err(|_| Malformed("a length is too large"))?;
            Value::Bytes(take(input, length)?)
        }
        5 => Value::Fixed32(take(input, 4)?.iter().rev().fold(0, |word, byte| word << 8 | u32::from(*byte))),
        _ => return Err(Malformed("a field has an unknown type")),
    };
    Ok(Some((key >> 3, value)))
}

fn varint(input: &mut &[u8]) -> Result<u64, Malformed> {
    decode_varint(input).map_err(|_| Malformed("it has an invalid number"))
}

fn take<'a>(input: &mut &'a [u8], count: usize) -> Result<&'a [u8], Malformed> {
    let (taken, rest) = input.split_at_checked(count).ok_or(Malformed("a field is cut off"))?;
    *input = rest;
    Ok(taken)
}

/// Appends a varint field.
pub(crate) fn put_varint(out: &mut Vec<u8>, field: u64, number: u64) {
    encode_varint(field << 3, out);
    encode_varint(number, out);
}

/// Appends the tag and length of a length-delimited field. The caller appends the content.
pub(crate) fn put_header(out: &mut Vec<u8>, field: u64, length: usize) {
    encode_varint(field << 3 | 2, out);
    encode_varint(length as u64, out);
}

/// Appends a bytes field.
pub(crate) fn put_bytes(out: &mut Vec<u8>, field: u64, bytes: &[u8]) {
    put_header(out, field, bytes.len());
    out.extend_from_slice(bytes);
}

/// Returns the encoded size of a varint field, including its tag.
pub(crate) fn varint_len(number: u64) -> usize {
    1 + encoded_len_varint(number)
}

/// Returns the encoded size of a field of `length` bytes, including its tag and length prefix.
pub(crate) fn bytes_len(length: usize) -> usize {
    varint_len(length as u64) + length
}
