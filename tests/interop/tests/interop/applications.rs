//! Runs applications (`tests/interop/clients/applications`) against a real Kubo and against a peer with an embedded node.
//! Each script must print the same CIDs and hashes for both.

use cluster_testkit::{
    kubo::{Kubo, KuboBinary},
    own_network::OwnNetwork,
    peer::{Holder, TestPeer, port_in},
};
use serde_json::json;
use std::{path::Path, process::Command};

/// The origin that CORS allows. Its port is free, because each test has a network namespace.
const PAGE: &str = "http://localhost:3000";

/// The origin of IPFS Companion in Chromium. Kubo allows it without being told.
const COMPANION: &str = "chrome-extension://nibjojkomfdiaoajekhjakgkdhaomnch";

/// Runs a script in an empty folder, and returns what it prints.
fn run(script: &str, arguments: &[&str], api_port: u16, gateway: &str) -> Result<String, String> {
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/applications");
    let interpreter = if script.ends_with(".py") { scripts.join(".venv/bin/python") } else { "node".into() };
    let home = tempfile::tempdir().unwrap();
    // `timeout` also ends the programs that the script has started.
    let mut command = Command::new("timeout");
    command.args(["--kill-after=10s", "3m"]).arg(interpreter).arg(scripts.join(script));
    command.arg(format!("http://127.0.0.1:{api_port}")).args(arguments);
    command.current_dir(home.path()).env("HOME", home.path()).env("IPFS_GATEWAY", gateway);
    let output = command.output().unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    if output.status.success() && !printed.is_empty() {
        return Ok(printed);
    }
    Err(format!("{}\n{printed}{}", output.status, String::from_utf8_lossy(&output.stderr)))
}

fn behaves_as_with_kubo(script: &str, arguments: &[&str]) {
    // The applications have default hosts and update checks, and ipwb listens on all interfaces.
    let Some(_network) = OwnNetwork::enter().unwrap() else { return };
    let kubo = Kubo::start_with(&KuboBinary::find_or_build(None).unwrap(), |config| {
        config["API"]["HTTPHeaders"] = json!({ "Access-Control-Allow-Origin": [PAGE] });
    })
    .unwrap();
    let port = kubo.api().rsplit('/').next().unwrap().parse().unwrap();
    let expected = run(script, arguments, port, &kubo.gateway().unwrap())
        .unwrap_or_else(|error| panic!("with Kubo: {error}"));

    let origins = format!("{PAGE},{COMPANION}");
    let node =
        TestPeer::start(Holder::Node, &[("CLUSTER_IPFSPROXY_CORSALLOWEDORIGINS", origins.as_str())]).unwrap();
    node.until_offers(1).unwrap();
    let port = port_in(&node.peer, "CLUSTER_IPFSPROXY_LISTENMULTIADDRESS").unwrap();
    let printed = run(script, arguments, port, &format!("http://127.0.0.1:{}", node.ipfs.gateway))
        .unwrap_or_else(|error| panic!("with the peer: {error}\n{}", node.peer.log_text()));
    assert!(printed == expected, "Kubo:\n{expected}\npeer:\n{printed}");
}

#[test]
#[ignore = "needs applications, namespaces"]
fn graph_cli_uploads_a_subgraph() {
    behaves_as_with_kubo("graph-cli.js", &[]);
}

#[test]
#[ignore = "needs applications, namespaces"]
fn ipfsspec_reads_a_folder() {
    behaves_as_with_kubo("with_ipfsspec.py", &[]);
}

#[test]
#[ignore = "needs applications, namespaces"]
fn ipwb_indexes_and_replays_a_warc_file() {
    behaves_as_with_kubo("with_ipwb.py", &[]);
}

#[test]
#[ignore = "needs applications, namespaces, browser"]
fn only_a_page_of_an_allowed_origin_can_use_kubo_rpc_client() {
    behaves_as_with_kubo("web-page.js", &[PAGE]);
}

#[test]
#[ignore = "needs applications, namespaces"]
fn the_calls_of_companion_in_firefox_work() {
    behaves_as_with_kubo("companion.js", &["firefox"]);
}

#[test]
#[ignore = "needs applications, namespaces"]
fn the_calls_of_companion_in_chromium_work() {
    behaves_as_with_kubo("companion.js", &["chromium"]);
}
