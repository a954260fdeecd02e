//! Feeds the text output to shell pipelines that Go IPFS Cluster users run in cron jobs, health checks and Makefiles.

use cluster_testkit::{
    fake_rest::{
        FakeServer, ok,
        samples::{CID, PEER, SECOND, pin, status, status_on, status_text},
    },
    programs::Programs,
};
use tokio::process::Command;

/// The CID of a pin that has no name.
const NAMELESS: &str = "bafkreiacmobjtcnw7wku64v2v4x4ms6c4lyb22jnjxtstbxkqchw5gmbh4";

fn peer(id: &str, name: &str) -> String {
    format!(
        "{{\"id\":\"{id}\",\"addresses\":[],\"cluster_peers\":[\"{PEER}\",\"{SECOND}\"],\"version\":\"1.1.6\",\
         \"ipfs\":{{\"id\":\"{id}\",\"addresses\":[],\"error\":\"\"}},\"peername\":\"{name}\"}}\n"
    )
}

#[tokio::test]
async fn common_pipelines_find_peers_pins_and_statuses() {
    let named = |text: String| text.replace("\"name\":\"n\"", "\"name\":\"website.example\"");
    let nameless = |text: String| text.replace("\"name\":\"n\"", "\"name\":\"\"").replace(CID, NAMELESS);
    let status = || status_on(&[(PEER, "pinned"), (SECOND, "pinned")]);
    let server = FakeServer::start([
        ("GET /peers", vec![ok(peer(PEER, "site-UT") + &peer(SECOND, "site-ITS"))]),
        ("GET /allocations", vec![ok(named(pin()) + &nameless(pin()))]),
        ("GET /pins", vec![ok(named(status()) + &nameless(status()))]),
    ])
    .await;
    for (script, expected) in [
        ("peers ls | grep -E '^(12D|Qm).* \\|' | grep -v site-UT | grep -vic error", "1"),
        (
            "peers ls | grep -oE 'site-(\\w+) \\| Sees ([0-9]+) other peers' | sort | head -n 1",
            "site-ITS | Sees 1 other peers",
        ),
        ("peers ls | grep -c '  > IPFS: '", "2"),
        ("pin ls | grep -c ''", "2"),
        ("pin ls | grep '| website.example |' | cut -d ' ' -f 1", CID),
        ("pin ls | cut -f2 -d'|' | awk '{$1=$1};1' | sort | tail -n 1", "website.example"),
        ("pin ls | awk '{print $1}' | tail -n 1", NAMELESS),
        ("status | grep -c ': PINNED |'", "4"),
        // Existing repair scripts for Go IPFS Cluster look for lines consisting of just a CID and a colon.
        ("status | awk '/^[Qb][A-Za-z0-9_.-]+:$/ { sub(/:$/, \"\"); print }'", NAMELESS),
    ] {
        let line = format!("\"$CTL\" --host {} {script}", server.host);
        let mut shell = Command::new("sh");
        shell.args(["-c", &line]).env("CTL", Programs::build().unwrap().ctl).env("LC_ALL", "C");
        let output = shell.output().await.unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), expected, "{script}: {output:?}");
    }
}

/// Needs real time: the program stops polling after a second.
#[tokio::test]
async fn without_wait_the_status_is_polled_for_a_moment() {
    let statuses = ["pin_queued", "pinning", "pinned", "pinning"].map(|name| ok(status(name)));
    let server = FakeServer::start([
        (&*format!("POST /pins/ipfs/{CID}").leak(), vec![ok(pin())]),
        (&*format!("GET /pins/{CID}").leak(), statuses.to_vec()),
    ])
    .await;
    let output = Command::new(Programs::build().unwrap().ctl)
        .args(["--host", &server.host, "pin", "add", CID])
        .output()
        .await
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(String::from_utf8_lossy(&output.stdout), status_text("PINNED"));
}
