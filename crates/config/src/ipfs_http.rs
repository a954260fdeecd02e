//! The `ipfs_connector.ipfshttp` section (reference/configuration.md#ipfs_connectoripfshttp).

use crate::{
    address::tcp,
    notation::{
        AuthSecret, HOUR, MINUTE, OptionalDuration, OptionalNumber, PositiveDuration, SECOND, TcpAddress,
    },
    secret_text::SecretText,
};
use cluster_core::Multiaddr;
use cluster_kubo::ApiSecret;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::{net::Ipv4Addr, path::PathBuf, time::Duration};

/// Settings of the connection to the IPFS daemon.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct IpfsHttpConfig {
    /// Address of the daemon's RPC API.
    #[default(tcp(Ipv4Addr::LOCALHOST, 5001))]
    #[serde(with = "TcpAddress")]
    pub node_multiaddress: Multiaddr,
    /// Only for a daemon with API.Authorizations: the AuthSecret of a user there, such as "bearer:token" or
    /// "basic:user:password".
    #[serde(with = "AuthSecret")]
    #[schemars(extend("hidden" = true))]
    pub api_secret: Option<(SecretText, ApiSecret)>,
    /// File that holds the API secret.
    #[schemars(extend("hidden" = true))]
    pub api_secret_file: Option<PathBuf>,
    /// How long this peer waits after its start before it connects its IPFS daemon to those of the other peers. The
    /// wait ends early when the peer has joined others by --bootstrap. 0s: it never connects the daemons.
    #[default(Some(30 * SECOND))]
    #[serde(with = "OptionalDuration")]
    pub connect_swarms_delay: Option<Duration>,
    /// How long a short call to the daemon may take, and how long a listing of its pins may stall.
    #[default(5 * MINUTE)]
    #[serde(with = "PositiveDuration")]
    pub ipfs_request_timeout: Duration,
    /// How long a pin may go without progress.
    #[default(2 * MINUTE)]
    #[serde(with = "PositiveDuration")]
    pub pin_timeout: Duration,
    /// How long an unpin may take.
    #[default(3 * HOUR)]
    #[serde(with = "PositiveDuration")]
    pub unpin_timeout: Duration,
    /// How long a garbage collection may take.
    #[default(24 * HOUR)]
    #[serde(with = "PositiveDuration")]
    pub repogc_timeout: Duration,
    /// Also broadcast this peer's metrics, such as its free space, each time that this many pins have started or
    /// ended. 0 turns this off.
    #[serde(with = "OptionalNumber")]
    pub informer_trigger_interval: Option<u64>,
    /// How often every copy is read from the daemon and checked. A damaged one is repaired from other peers. 0s turns
    /// this off.
    #[default(Some(30 * 24 * HOUR))]
    #[serde(with = "OptionalDuration")]
    #[schemars(extend("ours" = true))]
    pub verify_interval: Option<Duration>,
    /// Never unpin anything on the daemon; each attempt fails with an error.
    #[schemars(extend("hidden" = true))]
    pub unpin_disable: bool,
}
