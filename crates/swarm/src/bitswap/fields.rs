//! Reads and writes the fields of protobuf messages, as far as bitswap and dag-pb use them.

use prost::encoding::{decode_varint, encode_varint, encoded_len_varint};

/// The bytes are not a valid protobuf message of the expected type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("malformed message: {0}")]
pub(super) struct Malformed(pub(super) &'static str);

/// The value of a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Value<'a> {
    /// An integer, a bool or an enum.
    Number(u64),
    /// Bytes or a nested message.
    Bytes(&'a [u8]),
    /// A fixed-size number. Its value is skipped, because neither bitswap nor dag-pb has such fields.
    Fixed,
}

impl<'a> Value<'a> {
    /// Returns the number.
    ///
    /// # Errors
    /// When the field holds something else.
    pub(super) fn number(self) -> Result<u64, Malformed> {
        match self {
            Value::Number(number) => Ok(number),
            Value::Bytes(_) | Value::Fixed => Err(Malformed("a field is not a number")),
        }
    }

    /// Returns the bytes.
    ///
    /// # Errors
    /// When the field holds something else.
    pub(super) fn bytes(self) -> Result<&'a [u8], Malformed> {
        match self {
            Value::Bytes(bytes) => Ok(bytes),
            Value::Number(_) | Value::Fixed => {
                Err(Malformed("a field holds a number where bytes are expected"))
            }
        }
    }
}

/// Removes the next field from the input and returns it; `None` at the end.
///
/// # Errors
/// When the input does not begin with a valid field.
pub(super) fn next_field<'a>(input: &mut &'a [u8]) -> Result<Option<(u64, Value<'a>)>, Malformed> {
    if input.is_empty() {
        return Ok(None);
    }
    let key = varint(input)?;
    let value = match key & 7 {
        0 => Value::Number(varint(input)?),
        1 => take(input, 8).map(|_| Value::Fixed)?,
        2 => {
            let length = usize::try_from(varint(input)?).map_err(|_| Malformed("a length is too large"))?;
            Value::Bytes(take(input, length)?)
        }
        5 => take(input, 4).map(|_| Value::Fixed)?,
        _ => return Err(Malformed("a field has an unknown wire type")),
    };
    Ok(Some((key >> 3, value)))
}

/// Removes a varint from the input and returns it.
///
/// # Errors
/// When the input does not begin with a valid varint.
pub(super) fn varint(input: &mut &[u8]) -> Result<u64, Malformed> {
    decode_varint(input).map_err(|_| Malformed("a number is not a valid varint"))
}

fn take<'a>(input: &mut &'a [u8], count: usize) -> Result<&'a [u8], Malformed> {
    let (taken, rest) = input.split_at_checked(count).ok_or(Malformed("a field is cut off"))?;
    *input = rest;
    Ok(taken)
}

/// Appends a number. Zero is left out, as in proto3.
pub(super) fn put_number(out: &mut Vec<u8>, field: u64, number: u64) {
    if number != 0 {
        encode_varint(field << 3, out);
        encode_varint(number, out);
    }
}

/// Appends a bytes field, even if it is empty.
pub(super) fn put_bytes(out: &mut Vec<u8>, field: u64, bytes: &[u8]) {
    put_header(out, field, bytes.len());
    out.extend_from_slice(bytes);
}

/// Appends the key and length of a bytes field or nested message.
pub(super) fn put_header(out: &mut Vec<u8>, field: u64, length: usize) {
    encode_varint(field << 3 | 2, out);
    encode_varint(length as u64, out);
}

/// Returns the encoded size of a protobuf field holding `length` bytes, assuming a one-byte tag (field number below
/// 16).
pub(super) fn bytes_len(length: usize) -> usize {
    1 + encoded_len_varint(length as u64) + length
}
