//! Runs the binary against a fake server and checks its stdout, stderr and exit code.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod add;
mod arguments;
mod fake_server;
mod health;
mod membership;
mod names;
mod pin_lists;
mod pins;
mod reads;
mod scripts;

use std::process::Stdio;
use tokio::process::Command;

/// The CID and the peers that the tests use.
const CID: &str = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy";
const PEER: &str = "12D3KooWRmuMWTCRDPJgU6Lhgovh16Mc6pUAeynoz9uii3NSraDu";
const SECOND: &str = "12D3KooWEzimCSQfZVrDWeSuz9ybdt3L8G4ioYfsXeRRhN3cwsQW";
const THIRD: &str = "12D3KooWNAaixiCUx7PAnE4w7NPYYAt6dLh9uVM4iNPeYZHxeR7Y";

#[derive(Debug)]
struct Run {
    code: i32,
    out: String,
    err: String,
}

/// Runs the program with the words of `line` as arguments.
async fn run(line: &str) -> Run {
    run_as("cluster-ctl", line).await
}

async fn run_as(name: &str, line: &str) -> Run {
    let output = Command::new(env!("CARGO_BIN_EXE_cluster-ctl"))
        .arg0(name)
        .args(line.split(' ').filter(|w| !w.is_empty()))
        .env_remove("CLUSTER_CREDENTIALS")
        // Set a dead proxy, so that tests fail if requests to localhost do not bypass it.
        .env("http_proxy", "http://127.0.0.1:1")
        .stdin(Stdio::null())
        .output()
        .await
        .unwrap();
    Run {
        code: output.status.code().unwrap(),
        out: String::from_utf8(output.stdout).unwrap(),
        err: String::from_utf8(output.stderr).unwrap(),
    }
}

/// The JSON of a pin that every peer holds.
fn pin() -> String {
    format!(
        "{{\"replication_factor_min\":-1,\"replication_factor_max\":-1,\"name\":\"n\",\"mode\":\"recursive\",\"shard_size\":0,\
         \"user_allocations\":null,\"expire_at\":\"0001-01-01T00:00:00Z\",\"metadata\":null,\"pin_update\":null,\
         \"origins\":[],\"cid\":\"{CID}\",\"type\":\"pin\",\"allocations\":[],\"max_depth\":-1,\"reference\":null,\
         \"timestamp\":\"2026-01-31T10:20:30Z\"}}\n"
    )
}

/// The text that the program prints for [`pin`].
fn pin_text() -> String {
    format!(
        "{CID} | n | PIN | Repl. Factor: -1 | Allocations: [everywhere] | Recursive | Metadata: no | Exp: ∞ | \
         Added: 2026-01-31 10:20:30\n"
    )
}

/// The JSON of the pin's status on one peer.
fn status(name: &str) -> String {
    status_on(&[(PEER, name)])
}

/// The JSON of the pin's status on several peers.
fn status_on(peers: &[(&str, &str)]) -> String {
    let on = |(peer, status): &(&str, &str)| {
        format!(
            "\"{peer}\":{{\"peername\":\"{}\",\"status\":\"{status}\",\"timestamp\":\"2026-01-31T10:20:30Z\",\
             \"error\":\"\",\"attempt_count\":0,\"priority_pin\":false}}",
            if *peer == PEER { "alpha" } else { "" }
        )
    };
    let map = peers.iter().map(on).collect::<Vec<_>>().join(",");
    format!(
        "{{\"cid\":\"{CID}\",\"name\":\"n\",\"allocations\":[],\"origins\":[],\"created\":\"2026-01-31T10:20:30Z\",\
         \"metadata\":null,\"peer_map\":{{{map}}}}}\n"
    )
}

fn status_text(name: &str) -> String {
    format!(
        "{CID} | n:\n    > alpha                : {name} | 2026-01-31T10:20:30Z | Attempts: 0 | Priority: false\n"
    )
}
