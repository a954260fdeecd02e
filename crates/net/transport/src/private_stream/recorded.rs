//! Decrypts a recorded connection between Go peers.

use super::*;
use futures_util::io::Cursor;
use serde_json::Value;

/// A socket that returns recorded bytes and discards what is written to it.
struct Recorded(Cursor<Vec<u8>>);

impl AsyncRead for Recorded {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Recorded {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

#[tokio::test]
async fn the_secret_decrypts_both_directions_of_a_go_connection() {
    let recording: Value =
        serde_json::from_str(include_str!("../../../../../tests/fixtures/vectors/pnet.json")).unwrap();
    let handshake = &recording["vectors"][0]["decoded"];
    let bytes = |value: &Value| hex::decode(value.as_str().unwrap()).unwrap();
    let secret = ClusterSecret::parse_hex(handshake["psk"].as_str().unwrap()).unwrap();
    for side in ["client", "server"] {
        let sent = Recorded(Cursor::new(bytes(&handshake[format!("{side}_sent")])));
        let secrets = [ClusterSecret::from_bytes([0; 32]), secret.clone()];
        let (mut opened, _) = PrivateStream::open(sent, &secrets).await.unwrap();
        let mut plain = Vec::new();
        opened.read_to_end(&mut plain).await.unwrap();
        assert_eq!(plain, bytes(&handshake[format!("{side}_plain")]), "{side}");
    }
}
