//! A copy of the public network in a network namespace. Its addresses are in `3fff::/20`, which is for documentation, but
//! public to Kubo and to the peer.

use cluster_testkit::{
    content_peer::{ContentPeer, Holder},
    http::Connection,
    kubo::{Kubo, KuboBinary},
    one_peer::LIMIT,
    own_network::OwnNetwork,
    ports::{free_ports, loopback},
    service::Programs,
};
use serde_json::{Value, json};
use std::{
    cell::Cell,
    process::Command,
    time::{Duration, Instant},
};

pub(super) const TCP: &str = "tcp/4001";
pub(super) const QUIC: &str = "udp/4001/quic-v1";

pub(super) struct ClosedNetwork {
    pub(super) servers: Vec<Kubo>,
    pub(super) bootstrap: Vec<String>,
    pub(super) own: OwnNetwork,
    /// One, or several with commas between them.
    transport: &'static str,
    binary: KuboBinary,
    machines: Cell<u16>,
}

impl ClosedNetwork {
    /// Works as [`OwnNetwork::enter`], and starts servers of the DHT that are relays too.
    pub(super) fn enter(test: &str, transport: &'static str, servers: usize) -> Option<Self> {
        // Nothing can be downloaded in there.
        let (_, binary) = (Programs::build().unwrap(), KuboBinary::find_or_build(None).unwrap());
        let own = OwnNetwork::enter(&format!("public_network::{test}")).unwrap()?;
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
    pub(super) fn new_ip(&self) -> String {
        self.machines.set(self.machines.get() + 1);
        let ip = format!("3fff:{}::1", self.machines.get());
        run(&format!("ip -6 addr add {ip}/128 dev lo nodad"));
        ip
    }

    /// Starts a Kubo that only asks the DHT.
    pub(super) fn stranger(&self) -> Kubo {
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

    pub(super) fn kubo_with(&self, mode: &str, change: impl FnOnce(&mut Value)) -> Kubo {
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
    pub(super) fn variables(&self) -> Vec<(&'static str, String)> {
        vec![
            ("CLUSTER_EMBEDDED_PUBLICLISTENMULTIADDRESS", self.new_addresses().join(",")),
            ("CLUSTER_EMBEDDED_PUBLICBOOTSTRAP", self.bootstrap.join(",")),
            ("CLUSTER_EMBEDDED_PUBLICROUTERS", String::new()),
        ]
    }

    /// Starts a peer with a public node, alone or in the cluster of `other`.
    pub(super) fn peer(&self, other: Option<&ContentPeer>, changed: &[(&str, &str)]) -> ContentPeer {
        let ([metrics], own) = (free_ports().unwrap().map(loopback), self.variables());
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
            None => ContentPeer::start(Holder::Node, &variables).unwrap(),
        }
    }

    /// Returns the providers that a server finds.
    pub(super) fn providers(&self, cid: &str) -> String {
        self.servers[0].ipfs(&["routing", "findprovs", "-n1", cid]).unwrap_or_default()
    }
}

const METRICS: &str = "CLUSTER_METRICS_PROMETHEUSENDPOINT";

pub(super) fn run(command: &str) {
    assert!(Command::new("sh").args(["-c", command]).status().unwrap().success(), "{command}");
}

pub(super) fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + LIMIT;
    while !holds() {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

pub(super) fn address_of(kubo: &Kubo) -> String {
    kubo.ipfs(&["id", "--format=<addrs>"]).unwrap().lines().next().unwrap().to_owned()
}

fn ipfs_of(peer: &ContentPeer) -> Value {
    serde_json::from_str::<Value>(&peer.ctl(&["--enc", "json", "id"]).unwrap()).unwrap()["ipfs"].take()
}

pub(super) fn public_id(peer: &ContentPeer) -> String {
    ipfs_of(peer)["id"].as_str().unwrap().to_owned()
}

pub(super) fn public_addresses(peer: &ContentPeer) -> Vec<String> {
    serde_json::from_value(ipfs_of(peer)["addresses"].take()).unwrap()
}

pub(super) fn public_address(peer: &ContentPeer) -> String {
    public_addresses(peer).swap_remove(0)
}

/// Reads the metric `ipfscluster_public_<name>`.
pub(super) fn gauge(peer: &ContentPeer, name: &str) -> u64 {
    metric(peer, &format!("public_{name}"))
}

pub(super) fn metric(peer: &ContentPeer, name: &str) -> u64 {
    let (_, address) = peer.peer.variables().iter().find(|(name, _)| name == METRICS).unwrap();
    let port = address.rsplit('/').next().unwrap().parse().unwrap();
    let text =
        String::from_utf8(Connection::open(port).unwrap().request("GET", "/metrics").unwrap().body).unwrap();
    let name = format!("ipfscluster_{name} ");
    text.lines().find_map(|line| line.strip_prefix(&name)).unwrap().parse().unwrap()
}

pub(super) fn doctor(peer: &ContentPeer) -> Value {
    serde_json::from_slice(&peer.peer.command(&["doctor", "--json"]).unwrap().stdout).unwrap()
}

/// Returns the cause of the problem that the doctor finds by `check`.
pub(super) fn problem(report: &Value, check: &str) -> Option<String> {
    let found = report["problems"].as_array().unwrap().iter().find(|problem| problem["check"] == check)?;
    Some(found["cause"].to_string())
}
