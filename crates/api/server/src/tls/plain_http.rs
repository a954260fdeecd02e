//! Answers clients that send plain HTTP to an HTTPS port.

use cluster_api_types::{Error, json};
use http::StatusCode;
use std::{io, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

/// First byte of every TLS connection: the type of a handshake record.
const HANDSHAKE: u8 = 0x16;

const MESSAGE: &str =
    "this port speaks HTTPS, but the request was plain HTTP: use https (cluster-ctl --https)";

/// How long to keep draining a rejected request. Closing with unread data would reset the connection, and the client
/// could lose the response.
const LINGER: Duration = Duration::from_secs(1);
/// Maximum number of bytes to drain from a rejected request.
const LINGER_BYTES: u64 = 64 * 1024;

/// Peeks at the first byte and returns `stream` if it starts a TLS handshake. Otherwise sends an HTTP error response
/// and closes the connection.
pub(crate) async fn refuse_plain_http(stream: TcpStream) -> io::Result<Option<TcpStream>> {
    let mut first = [0];
    if stream.peek(&mut first).await? == 0 {
        return Ok(None);
    }
    if first[0] == HANDSHAKE {
        return Ok(Some(stream));
    }
    // Respond only if the data looks like HTTP, whose methods all start with an uppercase letter.
    if first[0].is_ascii_uppercase() {
        answer(stream).await?;
    }
    Ok(None)
}

async fn answer(mut stream: TcpStream) -> io::Result<()> {
    let status = StatusCode::BAD_REQUEST;
    let mut body = Vec::new();
    // Serializing this struct cannot fail.
    let _ = json::to_line(&Error::new(i32::from(status.as_u16()), MESSAGE.to_owned()), &mut body);
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: application/json\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    stream.write_all(&[head.as_bytes(), &body].concat()).await?;
    stream.shutdown().await?;
    let mut rest = stream.take(LINGER_BYTES);
    // Ignore errors: the response is sent already.
    let _ = timeout(LINGER, tokio::io::copy(&mut rest, &mut tokio::io::sink())).await;
    Ok(())
}

pub(crate) async fn is_plain_from_loopback(stream: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    Ok(stream.peer_addr()?.ip().to_canonical().is_loopback()
        && stream.peek(&mut first).await? > 0
        && first[0] != HANDSHAKE)
}
