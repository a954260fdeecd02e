//! As much HTTP as the demonstration needs.

use crate::Result;
use std::{
    io::{Read, Write},
    net::TcpStream,
};

/// Returns the body of a successful response. A gateway may answer only with what its own peer stores.
pub(crate) fn request(method: &str, address: &str, path: &str) -> Result<Vec<u8>> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(super::STEP_LIMIT))?;
    // With HTTP/1.0, the body is not sent in chunks, and ends with the connection.
    let head =
        format!("{method} {path} HTTP/1.0\r\nHost: {address}\r\nCache-Control: only-if-cached\r\n\r\n");
    stream.write_all(head.as_bytes())?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response)?;
    match response.windows(4).position(|four| four == b"\r\n\r\n") {
        Some(end) if response.get("HTTP/1.0 ".len()) == Some(&b'2') => Ok(response.split_off(end + 4)),
        _ => Err(format!("{method} {path}: {}", String::from_utf8_lossy(&response)).into()),
    }
}
