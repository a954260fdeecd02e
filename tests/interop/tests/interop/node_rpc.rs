//! The proxy of a peer with an embedded node, beside a real Kubo (reference/ipfs-proxy.md#with-an-embedded-node).

mod files;
mod manual;

use cluster_e2e::kubo_rpc::proxy_port;
use cluster_testkit::{
    kubo::{Kubo, KuboBinary},
    peer::{Holder, TestPeer},
};
use std::{fs, path::Path, process::Command, thread};

/// Runs each line of its input by itself, and prints it with its output and its status.
const RUNNER: &str = r#"
set -o pipefail
ipfs() { timeout 60 "$IPFS" --api "$API" "$@"; }
rpc() { curl -sS -m 60 --noproxy '*' -X POST "http://127.0.0.1:${API##*/}/api/v0/$1" "${@:2}"; }
while read -r line; do printf '\n$ %s\n' "$line"; eval "$line" </dev/null 2>&1; printf '\nstatus %s' $?; done
"#;

fn transcript(binary: &KuboBinary, api: &str, folder: &Path) -> String {
    fs::create_dir(folder).unwrap();
    let commands = fs::File::open(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/interop/node_rpc/commands.sh"));
    let mut bash = Command::new("bash");
    bash.args(["-c", RUNNER]).current_dir(folder).stdin(commands.unwrap());
    bash.env("IPFS", binary.path()).env("API", api).env("IPFS_PATH", "nowhere").env("TZ", "UTC");
    String::from_utf8_lossy(&bash.output().unwrap().stdout).into_owned()
}

#[test]
#[ignore = "needs curl"]
fn kubos_command_line_prints_the_same_and_the_manual_lists_what_is_refused() {
    let binary = KuboBinary::find_or_build(None).unwrap();
    let kubo = Kubo::start(&binary).unwrap();
    let peer = TestPeer::start(Holder::Node, &[]).unwrap();
    let (of_kubo, of_node) = thread::scope(|scope| {
        let of_kubo = scope.spawn(|| transcript(&binary, kubo.api(), &peer.path("with-kubo")));
        let of_node = transcript(
            &binary,
            &format!("/ip4/127.0.0.1/tcp/{}", proxy_port(&peer)),
            &peer.path("with-node"),
        );
        (of_kubo.join().unwrap(), of_node)
    });
    let pairs = Vec::from_iter(of_kubo.split("\n$ ").zip(of_node.split("\n$ ")).skip(1));
    assert_eq!(pairs.len(), include_str!("node_rpc/commands.sh").lines().count(), "{of_node}");
    let wrong = pairs.iter().filter(|(kubo, node)| kubo != node || !node.ends_with("\nstatus 0"));
    let report = Vec::from_iter(wrong.map(|(kubo, node)| format!("Kubo: {kubo}\nnode: {node}")));
    assert!(report.is_empty(), "{}", report.join("\n\n"));

    manual::check_table(&kubo, proxy_port(&peer));
}
