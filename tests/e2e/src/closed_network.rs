//! A copy of the public network in a network namespace. Its addresses are in `3fff::/20`, which is for documentation, but
//! public to Kubo and to the peer.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use crate::metrics::scrape;
use cluster_testkit::{
    kubo::{Kubo, KuboBinary},
    own_network::OwnNetwork,
    peer::{Holder, LIMIT, TestPeer, port_in},
    ports::{free_ports, loopback},
    programs::Programs,
};
use serde_json::{Value, json};
use std::{
    cell::Cell,
    process::Command,
    time::{Duration, Instant},
};

/// The transport TCP, as the end of a multiaddress.
pub const TCP: &str = "tcp/4001";
/// The same for QUIC.
pub const QUIC: &str = "udp/4001/quic-v1";

/// The network, with its DHT.
pub struct ClosedNetwork {
    /// The servers of the DHT.
    pub servers: Vec<Kubo>,
    /// The addresses through which new nodes join.
    pub bootstrap: Vec<String>,
    /// The namespace.
    pub own: OwnNetwork,
    /// One, or several with commas between them.
    transport: &'static str,
    binary: KuboBinary,
    machines: Cell<u16>,
}

impl ClosedNetwork {
    /// Works as [`OwnNetwork::enter`], and starts servers of the DHT that are relays too.
    pub fn enter(transport: &'static str, servers: usize) -> Option<Self> {
        // Nothing can be downloaded in there.
        Programs::build().unwrap();
        let binary = KuboBinary::find_or_build(None).unwrap();
        let own = OwnNetwork::enter().unwrap()?;
        let mut network =
            Self { servers: Vec::new(), bootstrap: Vec::new(), own, transport, binary, machines: 0.into() };
        for _ in 0..servers {
            let server = network.kubo("server");
            network.bootstrap.push(address_of(&server));
            network.servers.push(server);
        }
        Some(network)
    }

    /// Returns an address of a new machine, in a network of its own.
    pub fn new_ip(&self) -> String {
        self.machines.set(self.machines.get() + 1);
        let ip = format!("3fff:{}::1", self.machines.get());
        run(&format!("ip -6 addr add {ip}/128 dev lo nodad"));
        ip
    }

    /// Starts a Kubo that only asks the DHT.
    pub fn stranger(&self) -> Kubo {
        self.kubo("client")
    }

    /// Returns the addresses of all transports on a new machine.
    fn new_addresses(&self) -> Vec<String> {
        let ip = self.new_ip();
        self.transport.split(',').map(|transport| format!("/ip6/{ip}/{transport}")).collect()
    }

    fn kubo(&self, mode: &str) -> Kubo {
        self.kubo_with(mode, |_| ())
    }

    /// Starts a Kubo as a `client` or `server` of the DHT. `change` edits its configuration.
    pub fn kubo_with(&self, mode: &str, change: impl FnOnce(&mut Value)) -> Kubo {
        let edit = |config: &mut Value| {
            config["Addresses"]["Swarm"] = json!(self.new_addresses());
            config["Bootstrap"] = json!(self.bootstrap);
            // The public DHT alone: that of the local network could hide its failure.
            let router = json!({"Type": "dht", "Parameters": {"Mode": mode, "PublicIPNetwork": true}});
            config["Routing"] = json!({"Type": "custom", "Routers": {"wan": router}});
            for method in ["provide", "find-providers", "find-peers", "get-ipns", "put-ipns"] {
                config["Routing"]["Methods"][method] = json!({"RouterName": "wan"});
            }
            // Kubo's sweep loses keys on so small a network, and to its limits all callers seem to have one address.
            config["Provide"]["DHT"]["SweepEnabled"] = false.into();
            config["Swarm"]["ResourceMgr"]["Enabled"] = false.into();
            config["AutoNAT"]["ServiceMode"] = "enabled".into();
            config["Internal"]["Libp2pForceReachability"] = "public".into();
            change(config);
        };
        Kubo::start_with(&self.binary, edit).unwrap()
    }

    /// Returns the variables that put a node on this network, at a new address.
    pub fn variables(&self) -> Vec<(&'static str, String)> {
        vec![
            ("CLUSTER_EMBEDDED_PUBLICLISTENMULTIADDRESS", self.new_addresses().join(",")),
            ("CLUSTER_EMBEDDED_PUBLICBOOTSTRAP", self.bootstrap.join(",")),
            ("CLUSTER_EMBEDDED_PUBLICROUTERS", String::new()),
        ]
    }

    /// Starts a peer with a public node, alone or in the cluster of `other`.
    pub fn peer(&self, other: Option<&TestPeer>, changed: &[(&str, &str)]) -> TestPeer {
        let [metrics] = free_ports().unwrap().map(loopback);
        let own = self.variables();
        let mut variables: Vec<_> = own.iter().map(|(name, value)| (*name, value.as_str())).collect();
        variables.retain(|(name, _)| changed.iter().all(|(other, _)| other != name));
        variables.extend([
            ("CLUSTER_EMBEDDED_PUBLIC", "true"),
            ("CLUSTER_METRICS_ENABLESTATS", "true"),
            (METRICS, &metrics),
        ]);
        variables.extend(changed);
        match other {
            Some(other) => other.add_peer(Holder::Node, &variables).unwrap(),
            None => TestPeer::start(Holder::Node, &variables).unwrap(),
        }
    }

    /// Returns the providers that a server finds.
    pub fn providers(&self, cid: &str) -> String {
        self.servers[0].ipfs(&["routing", "findprovs", "-n1", cid]).unwrap_or_default()
    }
}

const METRICS: &str = "CLUSTER_METRICS_PROMETHEUSENDPOINT";

/// Runs a line of shell, which must succeed.
pub fn run(command: &str) {
    assert!(Command::new("sh").args(["-c", command]).status().unwrap().success(), "{command}");
}

/// Waits until `holds` returns true.
pub fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + LIMIT;
    while !holds() {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Returns the first swarm address of a Kubo.
pub fn address_of(kubo: &Kubo) -> String {
    kubo.ipfs(&["id", "--format=<addrs>"]).unwrap().lines().next().unwrap().to_owned()
}

fn ipfs_of(peer: &TestPeer) -> Value {
    serde_json::from_str::<Value>(&peer.ctl(&["--enc", "json", "id"]).unwrap()).unwrap()["ipfs"].take()
}

/// Returns the peer ID of a peer's public host.
pub fn public_id(peer: &TestPeer) -> String {
    ipfs_of(peer)["id"].as_str().unwrap().to_owned()
}

/// Returns the addresses of a peer's public host.
pub fn public_addresses(peer: &TestPeer) -> Vec<String> {
    serde_json::from_value(ipfs_of(peer)["addresses"].take()).unwrap()
}

/// Returns the first address of a peer's public host.
pub fn public_address(peer: &TestPeer) -> String {
    public_addresses(peer).swap_remove(0)
}

/// Reads the metric `ipfscluster_public_<name>`.
pub fn gauge(peer: &TestPeer, name: &str) -> u64 {
    metric(peer, &format!("public_{name}"))
}

/// Reads the metric `ipfscluster_<name>`.
pub fn metric(peer: &TestPeer, name: &str) -> u64 {
    scrape(port_in(&peer.peer, METRICS).unwrap())[&format!("ipfscluster_{name}")] as u64
}

/// Returns the report of `cluster-service doctor`.
pub fn doctor(peer: &TestPeer) -> Value {
    serde_json::from_slice(&peer.peer.command(&["doctor", "--json"]).unwrap().stdout).unwrap()
}

/// Returns the cause of the problem that the doctor finds by `check`.
pub fn problem(report: &Value, check: &str) -> Option<String> {
    let found = report["problems"].as_array().unwrap().iter().find(|problem| problem["check"] == check)?;
    Some(found["cause"].to_string())
}
/// Has a Kubo announce `cid` in the DHT.
pub fn provide(stranger: &Kubo, cid: &str) {
    until("the stranger has announced it", || stranger.ipfs(&["routing", "provide", cid]).is_ok());
}
