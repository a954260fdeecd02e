//! The `api.restapi` and `api.pinsvcapi` sections (reference/configuration.md#apirestapi).

use crate::identity::Identity;
use crate::{
    address::tcp,
    notation::{
        Addresses, AnyDuration, HeaderBytes, MINUTE, OptionalDuration, OptionalPeerId, Passwords, PrivateKey,
        SECOND, TcpAddresses,
    },
    secret_text::SecretText,
};
use cluster_core::{Multiaddr, PeerId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::{collections::BTreeMap, net::Ipv4Addr, path::PathBuf, time::Duration};

/// Default value of the CORS header `Access-Control-Expose-Headers`, as in Go IPFS Cluster.
const EXPOSED_HEADERS: [&str; 4] =
    ["Content-Type", "X-Stream-Output", "X-Chunked-Output", "X-Content-Length"];

/// Settings of an HTTP API.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct HttpApiConfig {
    /// Addresses on which the API listens. Any address but loopback needs basic_auth_credentials.
    #[default(vec![tcp(Ipv4Addr::LOCALHOST, 9094)])]
    #[serde(with = "TcpAddresses")]
    pub http_listen_multiaddress: Vec<Multiaddr>,
    /// Certificate for HTTPS. Needs ssl_key_file too.
    #[schemars(extend("hidden" = true))]
    pub ssl_cert_file: Option<PathBuf>,
    /// Private key of that certificate.
    #[schemars(extend("hidden" = true))]
    pub ssl_key_file: Option<PathBuf>,
    /// Limits of a request.
    #[serde(flatten)]
    pub limits: HttpLimits,
    /// Addresses of an extra libp2p host that also serves the API. Needs id and private_key.
    #[serde(with = "Addresses")]
    #[schemars(extend("hidden" = true))]
    pub libp2p_listen_multiaddress: Vec<Multiaddr>,
    /// Peer ID of the libp2p host that serves the API.
    #[serde(with = "OptionalPeerId")]
    #[schemars(extend("hidden" = true))]
    pub id: Option<PeerId>,
    /// Private key of that host, in base64.
    #[serde(with = "PrivateKey")]
    #[schemars(extend("hidden" = true))]
    pub private_key: Option<Identity>,
    /// File that holds the private key of that host.
    #[schemars(extend("hidden" = true))]
    pub private_key_file: Option<PathBuf>,
    /// Users and their passwords. Without this key, everyone who reaches the API may use it.
    /// basic_auth_credentials_file = "…" reads lines of user:password from a file of mode 0600 instead.
    #[serde(with = "Passwords")]
    pub basic_auth_credentials: Option<BTreeMap<String, SecretText>>,
    /// File that holds the users and passwords, one user:password a line.
    #[schemars(extend("hidden" = true))]
    pub basic_auth_credentials_file: Option<PathBuf>,
    /// File for the access log. If no file is named, its lines go to the peer's own log.
    pub http_log_file: Option<PathBuf>,
    /// Headers added to every response.
    pub headers: BTreeMap<String, Vec<String>>,
    /// Origins whose web pages may call the API from a browser (CORS). "*" lets all pages read; only a page whose
    /// origin is listed may change something.
    #[default(vec!["*".to_owned()])]
    #[schemars(extend("missing_in_json" = []))]
    pub cors_allowed_origins: Vec<String>,
    /// HTTP methods that these pages may use.
    #[default(vec!["GET".to_owned()])]
    #[schemars(extend("missing_in_json" = []))]
    pub cors_allowed_methods: Vec<String>,
    /// Request headers that these pages may set.
    pub cors_allowed_headers: Vec<String>,
    /// Response headers that these pages may read.
    #[default(EXPOSED_HEADERS.map(str::to_owned).into())]
    #[schemars(extend("missing_in_json" = []))]
    pub cors_exposed_headers: Vec<String>,
    /// Whether browsers may send credentials, such as a password, with the requests of these pages.
    #[default(true)]
    #[schemars(extend("missing_in_json" = false))]
    pub cors_allow_credentials: bool,
    /// How long browsers may remember these permissions.
    #[serde(with = "AnyDuration")]
    pub cors_max_age: Duration,
}

/// Limits of a request. `None` stands for `0s`, whose meaning each key describes.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct HttpLimits {
    /// How long a client may take to send the body of a request; an upload may take longer. 0s means 30 s here, not
    /// "no limit".
    #[serde(with = "OptionalDuration")]
    pub read_timeout: Option<Duration>,
    /// How long a client may take to send the head of a request. If read_timeout is shorter, it applies instead. 0s
    /// means as long as read_timeout, or no limit if that is 0s too.
    #[default(Some(5 * SECOND))]
    #[serde(with = "OptionalDuration")]
    pub read_header_timeout: Option<Duration>,
    /// How long a client may stall while it reads a response; 0s means no limit.
    #[serde(with = "OptionalDuration")]
    pub write_timeout: Option<Duration>,
    /// How long a connection may wait for its next request. 0s means as long as read_timeout, or no limit if
    /// that is 0s too.
    #[default(Some(2 * MINUTE))]
    #[serde(with = "OptionalDuration")]
    pub idle_timeout: Option<Duration>,
    /// Largest head of a request, in bytes.
    #[default(4096)]
    #[serde(with = "HeaderBytes")]
    pub max_header_bytes: usize,
}

impl HttpApiConfig {
    /// Returns the default settings for an API that listens on `127.0.0.1:<port>`.
    pub(crate) fn on_port(port: u16) -> Self {
        Self { http_listen_multiaddress: vec![tcp(Ipv4Addr::LOCALHOST, port)], ..Self::default() }
    }
}
