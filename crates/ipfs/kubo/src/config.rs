//! How to reach a Kubo daemon and how long to wait for it.

use crate::{
    ApiSecret,
    endpoint::{Endpoint, EndpointError},
};
use multiaddr::Multiaddr;
use std::time::Duration;

/// Settings of the connector (reference/configuration.md#ipfs_connectoripfshttp).
#[derive(Debug, Clone)]
pub struct KuboConfig {
    /// The daemon's RPC: `/ip4|ip6|dns|dns4|dns6/<host>/tcp/<port>`, optionally followed by `/http`, `/https` or
    /// `/tls/http`; or `/unix/<path>`, with or without the first slash of the path.
    ///
    /// TLS trusts the certificates that the system trusts, or those that `SSL_CERT_FILE` and `SSL_CERT_DIR` name.
    pub node: Multiaddr,
    /// The credentials to send if the daemon's RPC API is protected by Kubo's `API.Authorizations` setting.
    pub api_secret: Option<ApiSecret>,
    /// Timeout for quick calls such as `id`, and idle timeout for a streamed pin listing.
    pub ipfs_request_timeout: Duration,
    /// How long a pin may go without progress. A `pin/update` (see `IpfsPinRequest::update_from`) gets five times as long
    /// before the connector falls back to `pin/add`.
    pub pin_timeout: Duration,
    /// Timeout for an unpin.
    pub unpin_timeout: Duration,
    /// Timeout for a garbage collection.
    pub repogc_timeout: Duration,
    /// If `true`, the connector rejects all unpin requests.
    pub unpin_disable: bool,
    /// Maximum number of connections to the daemon; at least [`KuboConfig::MIN_CONNECTIONS`]. Half are reserved for
    /// pinning. On top of this limit, garbage collection uses one connection, and block uploads up to 25% more.
    pub max_connections: usize,
    /// Maximum number of concurrent pin requests, further limited by `max_connections`. CIDs that are already pinned
    /// bypass this limit.
    pub concurrent_pins: usize,
}

impl KuboConfig {
    /// The minimum for `max_connections`: enough to reserve a connection for each class of calls (pins, unpins, queries
    /// and so on), so that none is starved.
    pub const MIN_CONNECTIONS: usize = 8;

    /// Returns the default settings, with 32 connections, for the daemon at `node`.
    pub fn new(node: Multiaddr) -> Self {
        Self {
            node,
            api_secret: None,
            ipfs_request_timeout: Duration::from_mins(5),
            pin_timeout: Duration::from_mins(2),
            unpin_timeout: Duration::from_hours(3),
            repogc_timeout: Duration::from_hours(24),
            unpin_disable: false,
            max_connections: 32,
            concurrent_pins: usize::MAX,
        }
    }

    pub(crate) fn endpoint(&self) -> Result<Endpoint, KuboConfigError> {
        for (name, value) in [
            ("ipfs_request_timeout", self.ipfs_request_timeout),
            ("pin_timeout", self.pin_timeout),
            ("unpin_timeout", self.unpin_timeout),
            ("repogc_timeout", self.repogc_timeout),
        ] {
            if value.is_zero() {
                return Err(KuboConfigError::ZeroTimeout { name });
            }
        }
        if self.max_connections < Self::MIN_CONNECTIONS {
            return Err(KuboConfigError::TooFewConnections { given: self.max_connections });
        }
        Ok(Endpoint::from_multiaddr(&self.node)?)
    }
}

/// An error caused by an invalid [`KuboConfig`].
#[derive(Debug, thiserror::Error)]
pub enum KuboConfigError {
    /// The address is not one this connector can use.
    #[error(transparent)]
    Node(#[from] EndpointError),
    /// A timeout is zero, so every call would fail.
    #[error("the setting {name} must be longer than zero")]
    ZeroTimeout {
        /// Name of the setting.
        name: &'static str,
    },
    /// `max_connections` is below [`KuboConfig::MIN_CONNECTIONS`].
    #[error("max_connections is {given}, but must be at least {}", KuboConfig::MIN_CONNECTIONS)]
    TooFewConnections {
        /// The configured number of connections.
        given: usize,
    },
    /// The HTTP client could not be set up.
    #[error("cannot set up the HTTP client: {0}")]
    Client(#[from] reqwest::Error),
}
