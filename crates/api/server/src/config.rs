//! Settings of a server.

use crate::{credentials::Credentials, tls::certificate::TlsFiles};
use cluster_core::Multiaddr;
use std::{collections::BTreeMap, path::PathBuf, time::Duration};

/// The CORS policy (reference/rest-api.md#cors).
#[derive(Debug, Clone)]
pub struct CorsRules {
    /// Allowed origins. `*` lets all read, but none change anything. One `*` inside an origin stands for any text
    /// (`https://*.example.org`).
    pub allowed_origins: Vec<String>,
    /// Allowed methods.
    pub allowed_methods: Vec<String>,
    /// Headers allowed in cross-origin requests. `*` allows all; an empty list allows `Accept`, `Content-Type` and
    /// `X-Requested-With`.
    pub allowed_headers: Vec<String>,
    /// Response headers that cross-origin scripts may read.
    pub exposed_headers: Vec<String>,
    /// Whether cross-origin requests may include credentials, such as cookies and passwords.
    pub allow_credentials: bool,
    /// How long a browser may cache the response to a preflight. Zero leaves that to the browser.
    pub max_age: Duration,
}

impl Default for CorsRules {
    fn default() -> Self {
        let exposed = ["Content-Type", "X-Stream-Output", "X-Chunked-Output", "X-Content-Length"];
        Self {
            allowed_origins: vec!["*".to_owned()],
            allowed_methods: vec!["GET".to_owned()],
            allowed_headers: Vec::new(),
            exposed_headers: exposed.map(str::to_owned).to_vec(),
            allow_credentials: true,
            max_age: Duration::ZERO,
        }
    }
}

/// Settings of a server (reference/configuration.md#apirestapi).
#[derive(Debug, Clone)]
pub struct ServerConfig {
    /// Where to listen: `/ip4|ip6/…/tcp/N`, or `/unix/…`. If N is 0, the system chooses a port.
    pub listen: Vec<Multiaddr>,
    /// Certificate and key; `None` means plain HTTP.
    pub tls: Option<TlsFiles>,
    /// Timeout for reading a request's headers. It starts at the request's first byte or, for the first request, when
    /// the connection opens.
    pub read_header_timeout: Option<Duration>,
    /// Maximum size of the request headers in bytes. Like Go IPFS Cluster, the server allows 4,096 bytes on top.
    pub max_header_bytes: usize,
    /// The accepted users and passwords; `None` disables authentication.
    pub credentials: Option<Credentials>,
    /// File of the access log. Without one, its lines go to the peer's log.
    pub log_file: Option<PathBuf>,
    /// Headers added to every response.
    pub headers: BTreeMap<String, Vec<String>>,
    /// The CORS policy.
    pub cors: CorsRules,
}

/// Timeouts and limits that apply to client connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConnectionLimits {
    /// Timeout for reading a request body; `None` means 30 seconds.
    pub read_timeout: Option<Duration>,
    /// How long a client may stop reading a response; `None` means no limit.
    pub write_timeout: Option<Duration>,
    /// How long a connection may wait for its next request; `None` means no limit.
    pub idle_timeout: Option<Duration>,
    /// How many connections each listener serves at once. Further ones wait in the listen backlog, or are refused by
    /// a server for strangers.
    pub max_connections: usize,
    /// How many of them a server for strangers takes from one address; `None` for a share of them.
    pub max_per_address: Option<usize>,
}

impl Default for ConnectionLimits {
    fn default() -> Self {
        Self {
            read_timeout: None,
            write_timeout: None,
            idle_timeout: Some(Duration::from_secs(120)),
            max_connections: 8192,
            max_per_address: None,
        }
    }
}
