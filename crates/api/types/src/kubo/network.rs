//! What the embedded node answers about itself and the network, in Kubo's place.

use serde::Serialize;

/// The answer to `id`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Identity {
    /// The peer ID, in the base that the client has asked for.
    #[serde(rename = "ID")]
    pub id: String,
    /// The key as protobuf, in base64.
    pub public_key: String,
    /// Each ends with the peer ID.
    pub addresses: Vec<String>,
    /// The program and its version.
    pub agent_version: String,
    /// What strangers can speak to it.
    pub protocols: Vec<String>,
}

/// The answer to `swarm/peers`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Connections {
    /// Sorted by address.
    pub peers: Vec<Connection>,
}

/// One of the [`Connections`].
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Connection {
    /// The address of the other end.
    pub addr: String,
    /// Its peer ID.
    pub peer: String,
    /// A duration, or `n/a`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latency: Option<String>,
    /// 1 for inbound, 2 for outbound.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub direction: Option<u8>,
    /// What the peer says about itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identify: Option<Identity>,
}

/// The answer to `swarm/connect`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Outcomes {
    /// A line for each peer.
    pub strings: Vec<String>,
}

/// A line of the answer to `routing/findprovs`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct RoutingEvent {
    /// Empty for a provider.
    pub extra: String,
    /// Empty for a provider.
    #[serde(rename = "ID")]
    pub id: String,
    /// Who was found.
    pub responses: Vec<Provider>,
    /// 4 for a provider.
    pub r#type: u8,
}

/// A peer in a [`RoutingEvent`].
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Provider {
    /// Its addresses.
    pub addrs: Vec<String>,
    /// Its peer ID.
    #[serde(rename = "ID")]
    pub id: String,
}

/// A line of the answer to `stats/bw`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Bandwidth {
    /// Bytes received since the start.
    pub total_in: u64,
    /// Bytes sent since the start.
    pub total_out: u64,
    /// Bytes received in a second.
    pub rate_in: f64,
    /// Bytes sent in a second.
    pub rate_out: f64,
}
