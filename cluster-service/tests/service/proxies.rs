//! The connector and the IPFS proxy reach a daemon that only the machine's proxy knows.

use crate::{
    commands::{ANY_PORTS, new_base, run},
    program::{PROGRAM, command},
};
use cluster_testkit::{
    ports::{free_ports, loopback},
    process::KillOnDrop,
};
use std::{
    io::{self, BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

/// Plays a proxy until the head of the first request has come. Returns all that it has read.
fn receive(mut stream: TcpStream, is_socks: bool) -> io::Result<String> {
    let mut seen = Vec::new();
    // The method, the login and the destination (RFC 1928, RFC 1929).
    let handshake: [(u64, &[u8]); 3] = [(3, &[5, 2]), (10, &[1, 0]), (19, &[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])];
    for (length, reply) in handshake.into_iter().filter(|_| is_socks) {
        (&stream).take(length).read_to_end(&mut seen)?;
        stream.write_all(reply)?;
    }
    let mut lines = BufReader::new(stream);
    while lines.read_until(b'\n', &mut seen)? > 2 {}
    Ok(String::from_utf8_lossy(&seen).into_owned())
}

#[test]
fn calls_and_forwarded_requests_go_through_the_proxy() {
    for (variable, scheme, tls, expected) in [
        (
            "HTTP_PROXY",
            "",
            "",
            ["POST http://kubo.invalid:5001/api/v0/", "POST http://node.invalid:5001/api/v0/swarm/peers"],
        ),
        ("http_proxy", "socks5://", "", ["\x0ckubo.invalid", "\x0cnode.invalid"]),
        ("HTTPS_PROXY", "http://", "/https", ["CONNECT kubo.invalid:5001", "CONNECT node.invalid:5001"]),
    ] {
        let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
        let (sender, requests) = mpsc::channel();
        let url = format!("{scheme}ann:word@{}", proxy.local_addr().unwrap());
        let is_socks = scheme == "socks5://";
        thread::spawn(move || {
            proxy
                .incoming()
                .flat_map(|stream| receive(stream?, is_socks))
                .try_for_each(|seen| sender.send(seen))
        });

        let (_parent, base) = new_base();
        let [port] = free_ports().unwrap();
        assert!(run(&base, &["init"], ANY_PORTS, "").status.success());
        let variables = [
            (variable, &*url),
            ("NO_PROXY", "invalid:80,*.kubo.invalid"),
            ("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", &format!("/dns4/kubo.invalid/tcp/5001{tls}")),
            ("CLUSTER_IPFSPROXY_NODEMULTIADDRESS", &format!("/dns4/node.invalid/tcp/5001{tls}")),
            ("CLUSTER_IPFSPROXY_LISTENMULTIADDRESS", &loopback(port)),
            ("CLUSTER_MDNSINTERVAL", "0s"),
            ("CLUSTER_ENABLEPORTMAPPING", "false"),
        ];
        let mut peer = KillOnDrop(
            command(PROGRAM.as_ref(), &variables).arg("-c").arg(&base).arg("daemon").spawn().unwrap(),
        );
        let mut log = BufReader::new(peer.0.stderr.take().unwrap()).lines();
        assert!(log.any(|line| line.unwrap().contains("peer started")));
        let mut client = TcpStream::connect(("127.0.0.1", port)).unwrap();
        client.write_all(b"POST /api/v0/swarm/peers HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n").unwrap();

        let mut missing = expected.to_vec();
        let deadline = Instant::now() + Duration::from_secs(120);
        while !missing.is_empty() {
            let seen =
                requests.recv_timeout(deadline - Instant::now()).unwrap_or_else(|_| panic!("{missing:?}"));
            let has_login = seen.contains(if is_socks { "\x03ann\x04word" } else { "Basic YW5uOndvcmQ=" });
            missing.retain(|part| !(has_login && seen.contains(part)));
        }
    }
}
