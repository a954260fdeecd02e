//! How strangers reach a peer that does not listen on a public address, or is short of memory.

use super::{add, fetch};
use cluster_e2e::closed_network::{
    ClosedNetwork, QUIC, TCP, address_of, doctor, problem, public_address, public_addresses, public_id, run,
    until,
};
use cluster_testkit::{home_router, http::Connection};
use serde_json::json;
use std::{net::Ipv4Addr, process::Command};

const LISTEN: &str = "CLUSTER_EMBEDDED_PUBLICLISTENMULTIADDRESS";

#[test]
#[ignore = "needs namespaces"]
fn a_peer_without_a_public_address_is_reached_through_a_relay() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    let peer = network.peer(None, &[(LISTEN, "/ip4/127.0.0.1/tcp/4001")]);
    let reader = network.stranger();
    let (file, _) = add(&peer, 1);
    until("a server names the peer as provider", || network.providers(&file).contains(&public_id(&peer)));
    assert!(public_address(&peer).contains("/p2p-circuit/"));
    fetch(&reader, &file);
}

/// Has the servers see all callers at the address `outside`, and adds `chain` to these rules.
fn behind_router(outside: &str, chain: &str) {
    let nat = format!(
        "type nat hook postrouting priority 100; th dport 4001 meta l4proto {{ tcp, udp }} snat to {outside};"
    );
    let rules = format!("table ip6 home {{ chain outgoing {{ {nat} }}; chain incoming {{ {chain} }}; }}");
    let path = format!("{}:/usr/sbin", std::env::var("PATH").unwrap());
    assert!(Command::new("nft").env("PATH", path).arg(rules).status().unwrap().success());
}

#[test]
#[ignore = "needs namespaces, nft"]
fn autonat_finds_a_forwarded_port() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    let router = network.new_ip();
    run("ip -6 addr add fd00::2/128 dev lo nodad");
    let forward =
        format!("type nat hook output priority -100; ip6 daddr {router} tcp dport 4002 dnat to fd00::2;");
    behind_router(&router, &forward);
    let peer = network.peer(None, &[(LISTEN, "/ip6/fd00::2/tcp/4002")]);
    until("the port is announced", || public_address(&peer).starts_with(&format!("/ip6/{router}/tcp/4002/")));
    let reader = network.stranger();
    let (file, _) = add(&peer, 1);
    reader.ipfs(&["swarm", "connect", &public_address(&peer)]).unwrap();
    fetch(&reader, &file);
}

/// Only after 100 dials by QUIC and IPv6 does Kubo check such addresses with AutoNAT v2.
fn enable_autonat_v2(network: &ClosedNetwork) {
    let other = network.kubo_with("client", |config| {
        (config["Bootstrap"], config["Routing"]) = (json!([]), json!({"Type": "none"}));
        config["Addresses"]["Swarm"] = json!([format!("/ip6/{}/{QUIC}", network.new_ip())]);
    });
    let by_quic = address_of(&other);
    let id = by_quic.rsplit('/').next().unwrap();
    let mut server =
        Connection::open(network.servers[0].api().rsplit('/').next().unwrap().parse().unwrap()).unwrap();
    // Counting the calls is not enough: `connect` makes no dial if the other Kubo has connected meanwhile.
    until("Kubo's black hole filters allow UDP and IPv6", || {
        for command in
            [format!("connect?arg={by_quic}"), format!("disconnect?arg=/p2p/{id}")].iter().cycle().take(100)
        {
            server.request("POST", &format!("/api/v0/swarm/{command}")).unwrap();
        }
        let metrics =
            String::from_utf8(server.request("GET", "/debug/metrics/prometheus").unwrap().body).unwrap();
        let allows =
            |name| metrics.contains(&format!("libp2p_swarm_black_hole_filter_state{{name=\"{name}\"}} 1"));
        allows("UDP") && allows("IPv6")
    });
}

#[test]
#[ignore = "needs namespaces, nft"]
fn autonat_checks_each_address() {
    let Some(network) = ClosedNetwork::enter("tcp/4001,udp/4001/quic-v1", 1) else {
        return;
    };
    enable_autonat_v2(&network);
    let router = network.new_ip();
    run("ip -6 addr add fd00::2/128 dev lo nodad");
    let forward = format!(
        "type nat hook output priority -100; ip6 daddr {router} meta l4proto {{ tcp, udp }} th dport 4002 dnat to fd00::2;"
    );
    behind_router(&router, &forward);
    // The server sees no call from the last address, so it demands some bytes before it dials that.
    let listen = &format!(
        "/ip6/fd00::2/tcp/4002,/ip6/fd00::2/udp/4002/quic-v1,/ip6/fd00::2/tcp/4003/ws,/ip6/{}/tcp/4002",
        network.new_ip()
    );
    let peer = network.peer(None, &[(LISTEN, listen)]);
    let (file, _) = add(&peer, 1);
    let outside = || {
        Vec::from_iter(
            public_addresses(&peer).into_iter().filter(|one| one.starts_with(&format!("/ip6/{router}/"))),
        )
    };
    until("both forwarded ports are announced", || outside().len() == 2);
    assert!(outside()[0].contains("/tcp/4002/") && outside()[1].contains("/udp/4002/quic-v1/"));

    until("a server names the peer as provider", || network.providers(&file).contains(&public_id(&peer)));
    let verdicts = || {
        let report = doctor(&peer);
        eprintln!("{}", report["strangers"]);
        let direct = report["strangers"]["addresses"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|way| !way["address"].to_string().contains("circuit"));
        (report["strangers"]["can_fetch"].clone(), Vec::from_iter(direct.map(|way| way["works"].clone())))
    };
    until("the doctor tells the ports apart", || {
        verdicts() == ("yes".into(), ["yes", "yes", "yes", "no"].map(Into::into).to_vec())
    });
}

#[test]
#[ignore = "needs namespaces, nft"]
fn autonat_finds_a_firewall() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    let own = network.new_ip();
    behind_router(&own, "type filter hook input priority 0; tcp dport 4002 ct state new drop;");
    let peer = network.peer(None, &[(LISTEN, &format!("/ip6/{own}/tcp/4002"))]);
    until("the peer has a relay", || public_address(&peer).contains("/p2p-circuit/"));
    let report = doctor(&peer);
    let works =
        Vec::from_iter(report["strangers"]["addresses"].as_array().unwrap().iter().map(|way| &way["works"]));
    assert!(works == ["maybe", "no"] && problem(&report, "public-unreachable").is_none(), "{report}");
}

#[test]
#[ignore = "needs namespaces"]
fn the_ports_that_a_router_maps_are_announced() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else { return };
    // The route leads to loopback, so the router's address, which must not be a reserved one, stays in the namespace.
    let inside = Ipv4Addr::new(10, 9, 0, 1);
    let outside = Ipv4Addr::new(192, 175, 48, 7);
    run("ip addr add 10.9.0.1/24 dev lo");
    run("ip route add default via 10.9.0.1 dev lo");
    std::thread::spawn(move || home_router::run("pcp", inside, outside));
    let listen = "/ip4/0.0.0.0/tcp/4100,/ip4/0.0.0.0/udp/4100/quic-v1";
    let peer = network.peer(None, &[(LISTEN, listen), ("CLUSTER_ENABLEPORTMAPPING", "true")]);
    for transport in ["tcp", "udp"] {
        let mapped = format!("/ip4/{outside}/{transport}/{}/", home_router::OTHER_PORT);
        until("the mapped port is announced", || {
            public_addresses(&peer).iter().any(|one| one.starts_with(&mapped))
        });
    }
}

#[test]
#[ignore = "needs namespaces"]
fn the_memory_limit_refuses_strangers_with_a_warning_unless_it_is_disabled() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    let stranger = network.stranger();
    let connect = |enabled| {
        let settings = [
            ("CLUSTER_RESOURCEMANAGER_ENABLED", enabled),
            ("CLUSTER_RESOURCEMANAGER_MEMORYLIMITBYTES", "1"),
            ("CLUSTER_CONTENTCACHESIZE", "0B"),
            ("CLUSTER_FJALL_MEMORYBUDGET", "16MiB"),
        ];
        let peer = network.peer(None, &settings);
        (stranger.ipfs(&["swarm", "connect", &public_address(&peer)]), peer)
    };
    let (connected, peer) = connect("true");
    connected.unwrap_err();
    until("the peer warns", || peer.peer.log_text().contains("refused a connection from the public network"));
    connect("false").0.unwrap();
}
