//! Options and paths for which the node's answer cannot be compared with Kubo's.

use cluster_e2e::kubo_rpc::{proxy_port, send};
use cluster_testkit::{
    http::Connection,
    peer::{Holder, TestPeer},
};
use std::{
    io::{Read, Write},
    net::TcpStream,
};

#[test]
fn what_is_asked_for_is_done_or_named() {
    let peer = TestPeer::start(Holder::Node, &[("IPFS_NS_MAP", "a.example:/ipfs/bafkqaaa")]).unwrap();
    let answer =
        |call: &str, file: Option<&[u8]>| send(&mut Connection::open(proxy_port(&peer)).unwrap(), call, file);
    let text = |call: &str, file: Option<&[u8]>| String::from_utf8(answer(call, file).body).unwrap();
    let put = text("block/put?cid-codec=dag-pb", Some(b"\x0a\x03abc"));
    let cid = put.split('"').nth(3).unwrap();
    for (call, expected) in [
        ("dag/get?arg=/ipld/CID/Data", "does not support `/ipld/"),
        ("dag/get?arg=CID/name", "does not support `/ipfs/"),
        ("routing/findprovs?arg=CID&offline", "`routing findprovs --offline`"),
        ("resolve?arg=/ipns/a.example&dhtt=0", "/ipfs/bafkqaaa"),
        ("resolve?arg=/ipns/a.example&dhtt=1ns", "deadline exceeded"),
        ("pin/add?arg=CID&timeout=1ns", "deadline exceeded"),
        ("repo/gc?timeout=1ns", "deadline exceeded"),
        ("pin/add?arg=CID&fast-provide-wait&timeout=1h", "Pins"),
        ("pin/ls?timeout=1h", cid),
    ] {
        let got = text(&call.replace("CID", cid), None);
        assert!(got.contains(expected), "{call}: {got}");
    }

    for (option, value, is_named) in [
        ("encoding", "text", true),
        ("offline", "true", false),
        ("progress", "true", true),
        ("timeout", "30", true),
        ("encoding", "json", false),
        ("offline", "false", false),
    ] {
        let got = answer(&format!("pin/add?arg={cid}&{option}={value}"), None);
        let warns = got.headers.iter().any(|(name, text)| name == "warning" && text.contains(option));
        assert_eq!((got.status, warns), (200, is_named), "{option}={value}");
    }

    // ECDSA on the curve P-256.
    let key = [
        &b"\x08\x03\x12\x33\x30\x31\x02\x01\x01\x04\x20"[..],
        &[7; 32],
        b"\xa0\x0a\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07",
    ]
    .concat();
    assert!(text("key/import?arg=odd", Some(&key)).contains("--allow-any-key-type"));
    assert_eq!(answer("key/import?arg=odd&allow-any-key-type", Some(&key)).status, 200);

    // On a busy machine, the time may be up before the response begins.
    let mut responses = (0..7).filter_map(|power| stalled_upload(&peer, 500 << power).ok());
    let begun = responses.find(|response| response.starts_with("HTTP/1.1 200")).unwrap();
    assert!(begun.contains(r#"{"Message":"context deadline exceeded""#), "{begun}");
}

/// Sends enough of a file for its progress to be reported, and never the rest.
fn stalled_upload(peer: &TestPeer, millis: u32) -> std::io::Result<String> {
    let mut socket = TcpStream::connect(("127.0.0.1", proxy_port(peer)))?;
    socket.set_read_timeout(Some(peer.limit))?;
    write!(
        socket,
        "POST /api/v0/add?timeout={millis}ms&progress HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\
         TE: trailers\r\nContent-Length: 90000000\r\nContent-Type: multipart/form-data; boundary=edge\r\n\r\n\
         --edge\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\n"
    )?;
    socket.write_all(&vec![0; 9 << 20])?;
    let mut response = String::new();
    socket.read_to_string(&mut response).map(|_| response)
}
