//! Whole peers behind routers, and beside broken links.

use cluster_client::api_types::NetworkHealth;
use cluster_e2e::operator::script;
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL, health},
    content::random_bytes,
    peer::{Holder, Program, TestPeer},
    two_sides::TwoSides,
};
use std::process::Command;

/// No pin, but only the holders know what is inside theirs.
const MAYBE_INSIDE: &str = "QmT78zSuBmuS4z925WZfrqQ1qHaJ56DQaTfyMUF7F8ff5o";

/// Starts three embedded nodes, of which `homes` are behind strict NATs.
fn start(consensus: &'static str, homes: &[u8], variables: &[(&str, &str)]) -> Cluster {
    start_with([Holder::Node; 3], consensus, homes, variables)
}

fn start_with(
    holders: [Holder; 3],
    consensus: &'static str,
    homes: &[u8],
    variables: &[(&str, &str)],
) -> Cluster {
    let machines = TwoSides::build(3, 0).unwrap();
    homes.iter().for_each(|home| machines.strict_nat(*home).unwrap());
    let cluster =
        Cluster::new(&[&WATCHFUL, variables].concat()).unwrap().consensus(consensus).network(machines);
    let cluster = cluster.with_members(holders).unwrap();
    cluster.members.iter().for_each(|member| member.until_offers(3).unwrap());
    cluster
}

/// Waits for the paths of the pairs 0-1, 0-2 and 1-2.
fn until_paths(peer: &TestPeer, expected: [&str; 3]) {
    let are_expected = || {
        let health: NetworkHealth = serde_json::from_str(&peer.rest_text("/health/network")?)?;
        Ok(health.links.iter().map(|link| link.path.as_str()).eq(expected))
    };
    peer.until(&format!("the paths are {expected:?}"), are_expected).unwrap();
}

/// Uploads a file that is larger than a limited circuit, and returns its CID and its bytes.
fn add(cluster: &Cluster, through: usize, holder: usize) -> (String, Vec<u8>) {
    let peer = &cluster.members[through];
    let content = random_bytes(holder as u64, 1 << 20);
    std::fs::write(peer.path("file"), &content).unwrap();
    let cid = peer.upload_to(cluster.id(holder), &peer.path("file")).unwrap();
    cluster.running().for_each(|peer| {
        peer.until("the pin arrives", || Ok(peer.ctl(&["pin", "ls", &cid]).is_ok())).unwrap()
    });
    (cid, content)
}

fn assert_reads(peer: &TestPeer, (cid, content): &(String, Vec<u8>)) {
    peer.ctl(&["get", "-o", peer.path(cid).to_str().unwrap(), cid]).unwrap();
    assert!(std::fs::read(peer.path(cid)).unwrap() == *content);
}

fn doctor(cluster: &Cluster, member: u8) -> String {
    let [ip, namespace @ ..] = cluster.machines().unwrap().launcher(member);
    let mut command = Command::new(ip);
    command.args(namespace).arg(Program::Ours.service().unwrap());
    command.arg("-c").arg(cluster.members[usize::from(member)].peer.base()).arg("doctor");
    String::from_utf8(command.output().unwrap().stdout).unwrap()
}

fn life_of_a_server_and_two_homes(consensus: &'static str) {
    let mut cluster = start(consensus, &[1, 2], &[]);
    until_paths(&cluster.members[1], ["direct", "direct", "relayed"]);
    assert!(cluster.ctl(&["health", "network"]).contains("peer-1 <-> peer-2 | relayed through peer-0"));
    let report = doctor(&cluster, 1);
    assert!(report.contains("open TCP port 9096") && report.contains("other peers reached: 2"), "{report}");
    let file = add(&cluster, 1, 2);

    cluster.members[1].peer.stop().unwrap();
    let report = doctor(&cluster, 1);
    assert!(report.contains("other peers reached: 2"), "{report}");
    cluster.members[1].start_again().unwrap();

    cluster.members[0].peer.stop().unwrap();
    cluster.members[0].start_again().unwrap();
    until_paths(&cluster.members[1], ["direct", "direct", "relayed"]);
    assert_reads(&cluster.members[1], &file);

    for member in &cluster.members {
        member.until("it is ready", || Ok(member.rest("GET", "/health/ready")?.status == 204)).unwrap();
    }
    cluster.members[1].ctl(&["peers", "drain", "--wait", cluster.id(2)]).unwrap();
    cluster.members[1].ctl(&["peers", "rm", "--forget", cluster.id(2)]).unwrap();
    cluster.members[2].peer.kill().unwrap();
    cluster.running().for_each(|peer| drop(peer.ctl(&["ipfs", "gc", "--local"]).unwrap()));
    assert_reads(&cluster.members[0], &file);
    assert!(!cluster.logs().contains("different cluster secret"));
}

#[test]
#[ignore = "needs root, nft"]
fn two_homes_work_through_the_server_with_the_crdt() {
    life_of_a_server_and_two_homes("crdt");
}

#[test]
#[ignore = "needs root, nft"]
fn two_homes_work_through_the_server_with_raft() {
    life_of_a_server_and_two_homes("raft");
}

#[test]
#[ignore = "needs root, nft"]
fn two_kubos_without_a_path_get_their_copies_through_the_relay() {
    let mut cluster = start_with([Holder::Node, Holder::Kubo, Holder::Kubo], "crdt", &[1, 2], &[]);
    until_paths(&cluster.members[1], ["direct", "direct", "relayed"]);
    let file = add(&cluster, 2, 2);
    let home = &cluster.members[1];
    let both = format!("{},{}", cluster.id(1), cluster.id(2));
    let pin =
        ["pin", "add", "--rmin", "2", "--rmax", "2", "--allocs", &both, "--wait", "--wait-timeout", "90s"];
    home.ctl(&[&pin[..], &[&file.0]].concat()).unwrap();
    let names_relay = || Ok(home.ctl(&["peers", "drain", cluster.id(0)])?.contains("the only relay"));
    home.until("the drain is held up", names_relay).unwrap();
    cluster.members[2].peer.kill().unwrap();
    assert_reads(&cluster.members[1], &file);
    let is_off = || Ok(!cluster.members[1].rest_text("/health/network")?.contains("relayed"));
    cluster.members[1].until("its link is gone", is_off).unwrap();
    let drained = cluster.members[1].ctl(&["peers", "drain", cluster.id(0)]).unwrap();
    assert!(drained.contains("the only relay"), "the peer that is off needs it too: {drained}");
}

#[test]
#[ignore = "needs root, nft"]
fn a_link_that_loses_packets_one_way_is_routed_around_and_regained() {
    let cluster = start("crdt", &[], &[]);
    until_paths(&cluster.members[1], ["direct"; 3]);
    let file = add(&cluster, 2, 2);
    cluster.machines().unwrap().drop_from(1, &[2]).unwrap();
    until_paths(&cluster.members[1], ["direct", "direct", "relayed"]);
    assert_reads(&cluster.members[1], &file);
    cluster.machines().unwrap().drop_from(1, &[]).unwrap();
    until_paths(&cluster.members[1], ["direct"; 3]);
}

#[test]
#[ignore = "needs root, nft"]
fn a_running_peer_that_cannot_be_called_is_neither_lost_nor_removed() {
    let cluster = start("crdt", &[1, 2], &[("CLUSTER_ENABLERELAYHOP", "false")]);
    until_paths(&cluster.members[1], ["direct", "direct", "cut"]);
    let refusal =
        cluster.members[1].ctl(&["peers", "rm", "--forget", cluster.id(2)]).unwrap_err().to_string();
    assert!(refusal.contains("it is running, and peer-0"), "{refusal}");

    add(&cluster, 2, 2);
    let judged = health(&cluster.members[1]).unwrap();
    assert!(!judged.safe && judged.no_copy == 0 && judged.not_known.is_some(), "{judged:?}");

    cluster.members[1].ctl(&["token", "create", "leaked", "--scope", "read"]).unwrap();
    let revoked = cluster.members[1].ctl_output(&["token", "revoke", "leaked"]).unwrap();
    let warning = String::from_utf8(revoked.stderr).unwrap();
    assert!(
        revoked.status.success() && warning.contains("peer-2") && !warning.contains("peer-0"),
        "{warning}"
    );
}

#[test]
#[ignore = "needs root, nft"]
fn a_drain_goes_around_a_peer_that_cannot_call_the_holder() {
    let cluster = start("crdt", &[], &[("CLUSTER_ENABLERELAYHOP", "false")]);
    let file = add(&cluster, 2, 2);
    // The peer that is cut off from the holder is now the emptier one, and yet must not get the copy.
    add(&cluster, 1, 1);
    cluster.machines().unwrap().drop_from(0, &[2]).unwrap();
    until_paths(&cluster.members[1], ["direct", "cut", "direct"]);
    cluster.members[1].ctl(&["peers", "drain", "--wait", cluster.id(2)]).unwrap();
    assert_reads(&cluster.members[0], &file);
}

#[test]
#[ignore = "needs root"]
fn an_upload_survives_a_link_on_which_one_frame_takes_longer_than_a_heartbeat() {
    let cluster = start("crdt", &[], &[]);
    let peer = &cluster.members[0];
    until_paths(peer, ["direct"; 3]);
    cluster.machines().unwrap().limit_uplink(0, 80).unwrap();
    std::fs::write(peer.path("file"), random_bytes(0, 100_000)).unwrap();
    peer.upload_to(cluster.id(1), &peer.path("file")).unwrap();
    assert!(!cluster.members[1].peer.log_text().contains("is silent"));
}

#[test]
fn a_survivor_names_the_lost_majority_the_dead_peers_and_the_unreachable_content() {
    let mut cluster = Cluster::start("raft", &[Holder::Node; 3], &WATCHFUL).unwrap();
    let has_voters = || Ok(cluster.ctl(&["health", "raft"]).matches("| voter").count() == 3);
    cluster.members[0].until("all vote", has_voters).unwrap();
    let (cid, _) = add(&cluster, 2, 2);
    cluster.members[1..].iter_mut().for_each(|member| member.peer.kill().unwrap());

    let survivor = &cluster.members[0];
    survivor.until("it is not ready", || Ok(survivor.rest("GET", "/health/ready")?.status == 503)).unwrap();
    let raft = cluster.ctl(&["health", "raft"]);
    assert!(raft.contains("Ready: false") && raft.contains("majority"), "{raft}");
    assert_eq!(survivor.rest("GET", "/health").unwrap().status, 204);
    assert_eq!(survivor.get(&format!("/ipfs/{cid}"), &[]).unwrap().status, 502);
    assert_eq!(survivor.get(&format!("/ipfs/{MAYBE_INSIDE}"), &[]).unwrap().status, 502);
    let are_silent = || Ok(cluster.ctl(&["health", "network"]).matches("is silent").count() == 2);
    survivor.until("the pings expire", are_silent).unwrap();
    assert_eq!(health(survivor).unwrap().peers.iter().filter(|peer| !peer.up).count(), 2);
    // The peerstore may lack a peer behind a router.
    let report = script(survivor, "CLUSTER_PEERSTOREFILE=absent service doctor");
    [1, 2]
        .into_iter()
        .for_each(|dead| report.fails_with(&format!("({}): it cannot be reached", cluster.id(dead))));
}
