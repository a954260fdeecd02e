//! The payload of the `ping` metric, the heartbeat that marks a peer as a member
//! (reference/behaviour.md#metrics-of-peers).

use cluster_core::{
    Multiaddr, PeerId, UnixMillis,
    peer_state::IpfsHealth,
    planner::Candidacy,
    policy::{DEFAULT_SITE, SITE, Tags},
    ports::ipfs_connector::IpfsId,
    release::Release,
};
use multiaddr::Protocol;
use serde::{Deserialize, Serialize};
use std::{
    net::IpAddr,
    sync::{Arc, LazyLock},
};

/// Maximum number of IPFS daemon addresses included in a ping, to stay within other peers' size limit for metrics. A
/// daemon typically has about a dozen.
const MAX_ADDRESSES: usize = 128;

/// The tags of a peer whose operator has set none.
pub(crate) static DEFAULT_TAGS: LazyLock<Arc<Tags>> =
    LazyLock::new(|| Arc::new([(SITE.to_owned(), DEFAULT_SITE.to_owned())].into()));

/// The information about itself that a peer includes in its ping.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PingValue {
    /// The display name of the peer that sent the ping.
    pub peername: String,
    /// The ID of the sender's IPFS daemon; `None` if the daemon has never responded.
    pub ipfs_id: Option<PeerId>,
    /// The addresses of the sender's IPFS daemon.
    pub ipfs_addresses: Vec<Multiaddr>,
    /// `None` from a Go peer.
    pub report: Option<PeerReport>,
    /// All its tags, unless they are the default ones. Their metrics arrive one by one, so a policy could be judged by a part.
    pub tags: Option<Arc<Tags>>,
}

/// What a peer tells the planners of the others (internals/wire-protocol.md#metric-messages).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PeerReport {
    /// Since when it offers to plan, in milliseconds; 0 if it does not.
    plans_since: u64,
    never_heals: bool,
    pub(crate) ipfs_down: bool,
    /// Its IPFS daemon has not answered for some seconds. That steers uploads away, but moves no copy.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) ipfs_stalled: bool,
    /// Its store refuses writes, so it can neither learn of a pin nor record that the pin does not fit.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) store_failing: bool,
    /// Number of pins that have not fitted on it since its start.
    pub(crate) misfits: u64,
    #[serde(rename = "capabilities", serialize_with = "write_release", deserialize_with = "read_release")]
    pub(crate) release: Release,
    /// The digests of its open and its guarded tables.
    pub(crate) open: u64,
    pub(crate) guarded: u64,
    /// The digest of the tables whose rows are written with pins.
    pub(crate) with_pins: u64,
    /// The digest of the public tables.
    pub(crate) public: u64,

    /// Whether its IPFS daemon is an embedded node with an ID of its own.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) public_node: bool,
    /// Whether its embedded node fetches from gateways outside the cluster.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_gateways: bool,
    /// Whether it is yet to hear from the other peers, and so vouches for nothing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_behind: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) follower: bool,
    /// Whether its `trusted_peers` is a list, so that the secret makes nobody trusted there.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_trust_list: bool,
    /// A random number that is new at each start.
    pub(crate) process: u64,
    /// For a follower that keeps a share, about how many sixteenths of the pins that has. Each change costs a ping.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) share: Option<u8>,
    /// For how many milliseconds its pings are valid. With their expiry, that gives its clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ping_lifetime: Option<u64>,
}

fn write_release<S: serde::Serializer>(release: &Release, to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(release.capabilities())
}

fn read_release<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Release, D::Error> {
    Ok(Release::from_capabilities(&Vec::deserialize(from)?))
}

impl PeerReport {
    pub(crate) fn ipfs_health(&self) -> IpfsHealth {
        match (self.ipfs_down, self.ipfs_stalled) {
            (true, _) => IpfsHealth::Down,
            (false, true) => IpfsHealth::Stalled,
            (false, false) => IpfsHealth::Up,
        }
    }

    pub(crate) fn offer(&mut self, candidacy: Option<Candidacy>) {
        (self.plans_since, self.never_heals) =
            candidacy.map_or((0, false), |offer| (offer.since.0, offer.never_heals));
    }

    pub(crate) fn candidacy(&self) -> Option<Candidacy> {
        (self.plans_since > 0)
            .then_some(Candidacy { never_heals: self.never_heals, since: UnixMillis(self.plans_since) })
    }
}

/// The JSON representation of a [`PingValue`]. Empty fields are omitted.
#[derive(Serialize, Deserialize, Default)]
#[serde(default)]
struct PingJson {
    #[serde(skip_serializing_if = "String::is_empty")]
    peer_name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    ipfs_id: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ipfs_addresses: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    report: Option<PeerReport>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tags: Option<Tags>,
}

impl PingValue {
    /// Builds this peer's ping payload. Includes only the IPFS addresses that other peers might reach: DNS names and
    /// global-unicast IPs, including private ranges.
    pub fn new(peername: &str, ipfs: Option<&IpfsId>) -> Self {
        let addresses = ipfs.map(|ipfs| ipfs.addresses.as_slice()).unwrap_or_default();
        Self {
            peername: peername.to_owned(),
            ipfs_id: ipfs.map(|ipfs| ipfs.id),
            ipfs_addresses: addresses
                .iter()
                .filter(|a| is_reachable(a))
                .take(MAX_ADDRESSES)
                .cloned()
                .collect(),
            report: None,
            tags: None,
        }
    }

    /// Returns whether `sender`, whose ping this is, has an embedded node.
    pub(crate) fn has_node(&self, sender: &PeerId) -> bool {
        self.ipfs_id == Some(*sender) || self.report.is_some_and(|report| report.public_node)
    }

    /// Returns all tags of the sender; `None` if it does not put them into its pings.
    pub(super) fn all_tags(&self) -> Option<Arc<Tags>> {
        let sends_them = self.report.is_some_and(|report| report.release >= Release::V0_7);
        sends_them.then(|| self.tags.clone().unwrap_or_else(|| DEFAULT_TAGS.clone()))
    }

    /// Serializes the ping's payload as JSON.
    pub fn encode(&self) -> String {
        let json = PingJson {
            peer_name: self.peername.clone(),
            ipfs_id: self.ipfs_id.map(|id| id.to_string()).unwrap_or_default(),
            ipfs_addresses: self.ipfs_addresses.iter().map(Multiaddr::to_string).collect(),
            report: self.report,
            tags: self.tags.as_deref().cloned(),
        };
        // Serialization cannot fail, because the struct contains only strings and numbers.
        serde_json::to_string(&json).unwrap_or_default()
    }

    /// Parses the payload of another peer's ping. Invalid parts are ignored, because even a malformed ping shows that
    /// its sender is alive.
    pub fn decode(text: &str) -> Self {
        let json: PingJson = serde_json::from_str(text).unwrap_or_default();
        Self {
            peername: json.peer_name,
            ipfs_id: json.ipfs_id.parse().ok(),
            ipfs_addresses: json.ipfs_addresses.iter().filter_map(|a| a.parse().ok()).collect(),
            report: json.report,
            tags: json.tags.map(Arc::new),
        }
    }
}

fn is_reachable(address: &Multiaddr) -> bool {
    let mut ip = None;
    for part in address {
        match part {
            Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_) | Protocol::Dnsaddr(_) => return true,
            Protocol::Ip4(v4) => ip = ip.or(Some(IpAddr::V4(v4))),
            Protocol::Ip6(v6) => ip = ip.or(Some(v6.to_canonical())),
            _ => {}
        }
    }
    ip.is_some_and(is_global_unicast)
}

fn is_global_unicast(ip: IpAddr) -> bool {
    let is_link_local = match ip {
        IpAddr::V4(v4) => v4.is_link_local() || v4.is_broadcast(),
        IpAddr::V6(v6) => v6.is_unicast_link_local(),
    };
    !(is_link_local || ip.is_unspecified() || ip.is_loopback() || ip.is_multicast())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "12D3KooWJWoaqZhDaoEFshF7Rh1bpY9ohihFhzcW6d69Lr2NASuq";

    fn ipfs(addresses: &[&str]) -> IpfsId {
        let addresses = addresses.iter().map(|text| text.parse().unwrap()).collect();
        IpfsId { id: ID.parse().unwrap(), addresses }
    }

    #[test]
    fn the_worked_example_of_the_reference() {
        let value = PingValue::new("peer-a", Some(&ipfs(&["/ip4/10.0.0.1/tcp/4001"])));
        let text = format!(
            r#"{{"peer_name":"peer-a","ipfs_id":"{ID}","ipfs_addresses":["/ip4/10.0.0.1/tcp/4001"]}}"#
        );
        assert_eq!(value.encode(), text);
        assert_eq!(PingValue::decode(&text), value);
    }

    #[test]
    fn pings_recorded_from_go_are_read_and_written_again_to_the_same_text() {
        let all: serde_json::Value =
            serde_json::from_str(include_str!("../../../../tests/fixtures/vectors/gossip-metrics.json"))
                .unwrap();
        let recorded: Vec<&str> = all["vectors"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|v| v["decoded"]["n"] == "ping" && v["name"].as_str().unwrap().contains("-go"))
            .map(|v| v["decoded"]["v"].as_str().unwrap())
            .collect();
        assert!(!recorded.is_empty());
        for text in recorded {
            let value = PingValue::decode(text);
            assert!(value.peername.starts_with("go") && value.ipfs_id.is_some(), "{text}");
            assert_eq!(value.encode(), text);
        }
    }

    #[test]
    fn what_is_empty_is_left_out() {
        assert_eq!(PingValue::default().encode(), "{}");
        assert_eq!(PingValue::new("", Some(&ipfs(&[]))).encode(), format!(r#"{{"ipfs_id":"{ID}"}}"#));
        assert_eq!(PingValue::decode(""), PingValue::default());
        assert_eq!(PingValue::decode("[1]"), PingValue::default());
        let partly = PingValue::decode(
            r#"{"peer_name":"x","ipfs_id":"no","ipfs_addresses":["/ip4/1.2.3.4/tcp/1","?"],"new":1}"#,
        );
        assert_eq!((partly.peername.as_str(), partly.ipfs_id, partly.ipfs_addresses.len()), ("x", None, 1));
    }

    #[test]
    fn only_addresses_that_others_may_reach_are_broadcast() {
        let reachable = [
            "/ip4/1.2.3.4/tcp/4001",
            "/ip4/192.168.1.2/udp/4001/quic-v1",
            "/ip4/100.64.0.1/tcp/1",
            "/ip6/2001:db8::1/tcp/4001",
            "/ip6/fd00::1/tcp/4001",
            "/dns4/example.org/tcp/4001",
            "/dnsaddr/bootstrap.example.org",
        ];
        let kept_back = [
            "/ip4/127.0.0.1/tcp/4001",
            "/ip4/169.254.3.4/tcp/4001",
            "/ip4/0.0.0.0/tcp/4001",
            "/ip4/224.0.0.1/udp/4001",
            "/ip4/255.255.255.255/udp/4001",
            "/ip6/::1/tcp/4001",
            "/ip6/fe80::1/tcp/4001",
            "/ip6/::ffff:127.0.0.1/tcp/4001",
            "/ip6/ff02::1/udp/4001",
            "/unix/socket",
        ];
        let value = PingValue::new("", Some(&ipfs(&[reachable.as_slice(), &kept_back].concat())));
        assert_eq!(value.ipfs_addresses.iter().map(Multiaddr::to_string).collect::<Vec<_>>(), reachable);
        let many = vec!["/ip4/1.2.3.4/tcp/4001"; MAX_ADDRESSES + 1];
        assert_eq!(PingValue::new("", Some(&ipfs(&many))).ipfs_addresses.len(), MAX_ADDRESSES);
    }
}
