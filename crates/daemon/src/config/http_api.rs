//! The `api.restapi` and `api.pinsvcapi` sections (reference/configuration.md#apirestapi).

use super::{
    address::{AddressUse, tcp},
    declaration::{group, keys},
    key::{MINUTE, SECOND, key},
    key_type::{KeyType, Wrong, text},
    key_value::KeyValue,
    kind::Kind,
    secret_text::SecretText,
    walk::{HasKeys, Walk},
};
use crate::identity::Identity;
use cluster_core::Multiaddr;
use serde_json::Value;
use std::{collections::BTreeMap, net::Ipv4Addr, path::PathBuf, time::Duration};

/// Default value of the CORS header `Access-Control-Expose-Headers`, as in Go IPFS Cluster.
const EXPOSED_HEADERS: [&str; 4] =
    ["Content-Type", "X-Stream-Output", "X-Chunked-Output", "X-Content-Length"];

keys! {
    /// Settings of an HTTP API.
    pub struct HttpApiConfig {
        /// Addresses on which the API listens. Any address but loopback needs basic_auth_credentials.
        http_listen_multiaddress: Vec<Multiaddr> = key(vec![tcp(Ipv4Addr::LOCALHOST, 9094)]).used_as(AddressUse::Tcp),
        /// Certificate and key for HTTPS; `None` means plain HTTP.
        tls: Option<TlsFiles> = group("ssl_", None),
        /// Limits of a request.
        limits: HttpLimits = group("", HttpLimits::default()),
        /// Addresses of an extra libp2p host that also serves the API. Needs id and private_key.
        libp2p_listen_multiaddress: Vec<Multiaddr> = key(Vec::new()).hidden(),
        /// Identity of that host.
        identity: Option<Identity> = group("", None),
        /// File that holds the private key of that host.
        private_key_file: Option<PathBuf> = key(None).hidden(),
        /// Users and their passwords. Without this key, everyone who reaches the API may use it.
        /// basic_auth_credentials_file = "…" reads lines of user:password from a file of mode 0600 instead.
        basic_auth_credentials: Option<BTreeMap<String, SecretText>> = key(None),
        /// File that holds the users and passwords, one user:password a line.
        basic_auth_credentials_file: Option<PathBuf> = key(None).hidden(),
        /// File for the access log. If no file is named, its lines go to the peer's own log.
        http_log_file: Option<PathBuf> = key(None),
        /// Headers added to every response.
        headers: BTreeMap<String, Vec<String>> = key(BTreeMap::new()),
        /// What web pages of other origins may do.
        cors: CorsConfig = group("cors_", CorsConfig::default()),
    }
    rules Self::check_identity;
}

keys! {
    /// Limits of a request. `None` stands for `0s`, whose meaning each key describes.
    pub struct HttpLimits {
        /// How long a client may take to send the body of a request; an upload may take longer. 0s means 30 s here, not
        /// "no limit".
        read_timeout: Option<Duration> = key(None),
        /// How long a client may take to send the head of a request. If read_timeout is shorter, it applies instead. 0s
        /// means as long as read_timeout, or no limit if that is 0s too.
        read_header_timeout: Option<Duration> = key(Some(5 * SECOND)),
        /// How long a client may pause while it reads a response; 0s means no limit.
        write_timeout: Option<Duration> = key(None),
        /// How long a connection may wait for its next request. 0s means as long as read_timeout, or no limit if
        /// that is 0s too.
        idle_timeout: Option<Duration> = key(Some(2 * MINUTE)),
        /// Largest head of a request, in bytes.
        max_header_bytes: usize = key(4096).at_least(4096).zero_is_default(),
    }
}

keys! {
    /// What web pages of other origins may do.
    pub struct CorsConfig {
        /// Origins whose web pages may call the API from a browser (CORS). "*" lets all pages read; only a page whose
        /// origin is listed may change something.
        allowed_origins: Vec<String> = key(vec!["*".to_owned()]).missing_in_json(Vec::new()),
        /// HTTP methods that these pages may use.
        allowed_methods: Vec<String> = key(vec!["GET".to_owned()]).missing_in_json(Vec::new()),
        /// Request headers that these pages may set.
        allowed_headers: Vec<String> = key(Vec::new()),
        /// Response headers that these pages may read.
        exposed_headers: Vec<String> = key(EXPOSED_HEADERS.map(str::to_owned).into()).missing_in_json(Vec::new()),
        /// Whether browsers may send credentials, such as a password, with the requests of these pages.
        allow_credentials: bool = key(true).missing_in_json(false),
        /// How long browsers may remember these permissions.
        max_age: Duration = key(Duration::ZERO).or_zero(),
    }
}

/// Paths of the certificate and its key, relative to the base folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsFiles {
    /// Certificate chain.
    pub cert: PathBuf,
    /// Private key.
    pub key: PathBuf,
}

impl HttpApiConfig {
    /// Returns the default settings for an API that listens on `127.0.0.1:<port>`.
    pub(super) fn on_port(port: u16) -> Self {
        Self { http_listen_multiaddress: vec![tcp(Ipv4Addr::LOCALHOST, port)], ..Self::default() }
    }

    fn check_identity(&self, walk: &mut Walk<'_>) {
        if walk.gives("libp2p_listen_multiaddress") && self.identity.is_none() {
            let found = "addresses without id and private_key";
            walk.reject("libp2p_listen_multiaddress", found, "all three, or none");
        }
    }
}

impl HasKeys for Option<TlsFiles> {
    fn keys(&mut self, walk: &mut Walk<'_>) {
        let (mut cert, mut private_key) = self.take().map(|files| (files.cert, files.key)).unzip();
        walk.key(
            "cert_file",
            "Certificate for HTTPS. Needs ssl_key_file too.",
            &mut cert,
            key(None).hidden(),
        );
        walk.key("key_file", "Private key of that certificate.", &mut private_key, key(None).hidden());
        let expected = "both, or none for plain HTTP";
        match (cert, private_key) {
            (Some(cert), Some(key)) => *self = Some(TlsFiles { cert, key }),
            (Some(_), None) => walk.reject("cert_file", "a certificate without ssl_key_file", expected),
            (None, Some(_)) => walk.reject("key_file", "a key without ssl_cert_file", expected),
            (None, None) => {}
        }
    }
}

/// An identity is configured by two keys, `id` and `private_key`, which must match.
impl HasKeys for Option<Identity> {
    fn keys(&mut self, walk: &mut Walk<'_>) {
        let mut id = self.as_ref().map(Identity::id);
        let mut private_key = self.as_ref().map(|identity| SecretText::new(&identity.expose_private_key()));
        walk.key("id", "Peer ID of the libp2p host that serves the API.", &mut id, key(None).hidden());
        walk.key("private_key", "Private key of that host, in base64.", &mut private_key, key(None).hidden());
        let Some(text) = private_key else {
            if walk.gives("id") && !walk.gives("private_key_file") {
                walk.reject("id", "an ID without private_key", "both, or none");
            }
            return;
        };
        let identity = Identity::from_private_key(text.expose());
        match identity.and_then(|identity| id.map_or(Ok(identity.clone()), |id| identity.matching(id))) {
            Ok(identity) => *self = Some(identity),
            Err(error) => {
                walk.reject("private_key", error.to_string(), "the base64 private key of that ID");
            }
        }
    }
}

/// An unparsed private key. It is validated later, when it can be checked against the configured peer ID.
impl KeyType for Option<SecretText> {
    const KIND: Kind = Kind::Secret;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        Ok(Some(SecretText::new(text(value))))
    }

    fn write(&self) -> KeyValue {
        self.as_ref().map(SecretText::expose).into()
    }
}
