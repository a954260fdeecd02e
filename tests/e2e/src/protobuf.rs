//! A minimal protobuf encoder for gossip, head announcements and block requests, independent of the code under test.

/// Encodes a number as a varint.
pub fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

/// Prefixes a message with its length, for sending on a stream.
pub fn framed(message: &[u8]) -> Vec<u8> {
    [&varint(message.len() as u64)[..], message].concat()
}

/// Encodes a length-delimited field: bytes, a string or a message.
pub fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2][..], &framed(bytes)].concat()
}

/// Returns the binary CID of a nonexistent DAG block.
pub fn missing_block(number: u64) -> Vec<u8> {
    [&[1, 0x70, 0x12, 32][..], &number.to_be_bytes(), &[0xdd; 24]].concat()
}
