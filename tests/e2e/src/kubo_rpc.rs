//! Calls Kubo's RPC API, on a Kubo or on the IPFS proxy of a peer.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use cluster_testkit::{
    http::{Connection, Response},
    kubo::{Kubo, KuboBinary},
    peer::{Holder, TestPeer, port_in},
};
use serde_json::Value;

/// Returns the port of the IPFS proxy.
pub fn proxy_port(peer: &TestPeer) -> u16 {
    port_in(&peer.peer, "CLUSTER_IPFSPROXY_LISTENMULTIADDRESS").unwrap()
}

/// Returns a function of bash that runs Kubo's command line against the proxy, with `$CLUSTER_TOKEN` if that is set.
pub fn ipfs_function(peer: &TestPeer) -> String {
    format!(
        r#"ipfs() {{ IPFS_PATH=nowhere {:?} --api /ip4/127.0.0.1/tcp/{} ${{CLUSTER_TOKEN:+--api-auth=bearer:$CLUSTER_TOKEN}} "$@"; }}"#,
        KuboBinary::find_or_build(None).unwrap().path(),
        proxy_port(peer)
    )
}

/// Makes a call, perhaps with a file.
pub fn send(connection: &mut Connection, call: &str, file: Option<&[u8]>) -> Response {
    const HEAD: &[u8] =
        b"--edge-of-the-file\r\nContent-Disposition: form-data; name=\"file\"; filename=\"x\"\r\n\r\n";
    let headers = file.map(|_| ("Content-Type", "multipart/form-data; boundary=edge-of-the-file".to_owned()));
    let body = file.map(|file| [HEAD, file, b"\r\n--edge-of-the-file--\r\n"].concat()).unwrap_or_default();
    connection.request_with_headers("POST", &format!("/api/v0/{call}"), headers.as_slice(), &body).unwrap()
}

/// A Kubo and an embedded node that do not know each other.
pub struct Pair {
    /// Kubo's, and the node's.
    pub ports: [u16; 2],
    /// The oracle.
    pub kubo: Kubo,
    /// The peer with the node.
    pub peer: TestPeer,
}

impl Pair {
    /// Starts both.
    pub fn start() -> Self {
        let kubo = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
        let peer = TestPeer::start(Holder::Node, &[]).unwrap();
        Self {
            ports: [kubo.api().rsplit('/').next().unwrap().parse().unwrap(), proxy_port(&peer)],
            kubo,
            peer,
        }
    }

    /// Returns what both answer; `None` if both fail.
    pub fn both(&self, call: &str, file: Option<&[u8]>) -> Option<Value> {
        println!("{call:.160} {:?}", file.map(<[u8]>::len));
        let answers = self.ports.map(|port| send(&mut Connection::open(port).unwrap(), call, file));
        let [kubo, node] = answers.each_ref().map(|answer| {
            (answer.status == 200 && answer.stream_error.as_ref().is_none_or(String::is_empty))
                .then_some(&answer.body)
        });
        let [of_kubo, of_node] = answers.each_ref().map(|answer| String::from_utf8_lossy(&answer.body));
        assert!(kubo == node, "Kubo: {of_kubo:.500}\nnode: {of_node:.500}");
        node.map(|body| serde_json::from_slice(body).unwrap_or_default())
    }

    /// Makes a call of MFS on both.
    pub fn files(&self, call: &str) -> Option<Value> {
        self.both(&format!("files/{call}"), None)
    }
}
