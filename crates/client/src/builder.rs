//! The builder of [`Client`].

use crate::{
    CertificateCheck, Client, Connector, Credentials, Host, HostError, ReqwestConnector, TransportError,
};
use std::time::Duration;

/// Builds a [`Client`].
pub struct ClientBuilder {
    hosts: Vec<Host>,
    credentials: Option<Credentials>,
    timeout: Option<Duration>,
    https: Option<CertificateCheck>,
    connector: Option<Box<dyn Connector>>,
    is_strong: bool,
    prefix: Option<String>,
}

/// Why a client cannot be built.
#[derive(Debug, thiserror::Error)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum BuildError {
    /// No host was given.
    #[error("no host to connect to")]
    NoHost,
    /// None of the hosts' DNS names could be resolved.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The HTTP client cannot be made.
    #[error("cannot create an HTTP client: {0}")]
    Connector(#[from] TransportError),
}

impl Client {
    /// Starts building a client that tries `hosts` in the given order.
    pub fn builder(hosts: Vec<Host>) -> ClientBuilder {
        ClientBuilder::new(hosts)
    }
}

impl ClientBuilder {
    fn new(hosts: Vec<Host>) -> Self {
        Self {
            hosts,
            credentials: None,
            timeout: None,
            https: None,
            connector: None,
            is_strong: false,
            prefix: None,
        }
    }

    /// Sends basic authentication with every request. Without TLS the password is sent unencrypted.
    #[must_use]
    pub fn credentials(mut self, credentials: Credentials) -> Self {
        self.credentials = Some(credentials);
        self
    }

    /// Sets a timeout for each request, from connecting to the end of the response. By default there is only a connect
    /// timeout, because some responses grow with the pinset.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Uses HTTPS for every host except Unix sockets. [`ClientBuilder::build`] then leaves host names unresolved,
    /// because certificate verification needs them.
    #[must_use]
    pub fn https(mut self, check: CertificateCheck) -> Self {
        self.https = Some(check);
        self
    }

    /// Makes each read reflect all changes that the cluster acknowledged before the read began. Requires Raft: CRDT
    /// peers reject such reads, and Go peers ignore the option.
    #[must_use]
    pub fn strong_consistency(mut self) -> Self {
        self.is_strong = true;
        self
    }

    /// For an API that is known by a URL, which may be that of a reverse proxy: requests name the host as it was given, and
    /// their paths begin with `prefix`, such as `/cluster` or nothing.
    #[must_use]
    pub fn path_prefix(mut self, prefix: &str) -> Self {
        self.prefix = Some(prefix.trim_end_matches('/').to_owned());
        self
    }

    /// Replaces the default connector ([`ReqwestConnector`]).
    #[must_use]
    pub fn connector(mut self, connector: Box<dyn Connector>) -> Self {
        self.connector = Some(connector);
        self
    }

    /// Builds the client. A name with several addresses becomes several hosts, which are tried in turn.
    ///
    /// # Errors
    /// When there is no host, none of the names resolves, or the HTTP client cannot be made.
    pub async fn build(self) -> Result<Client, BuildError> {
        let mut hosts = Vec::with_capacity(self.hosts.len());
        let mut failure = None;
        for host in self.hosts {
            if (self.https.is_some() || self.prefix.is_some()) && matches!(host, Host::Dns { .. }) {
                hosts.push(host);
                continue;
            }
            match host.resolve().await {
                Ok(resolved) => hosts.extend(resolved),
                Err(error) => failure = Some(error),
            }
        }
        if hosts.is_empty() {
            return Err(failure.map_or(BuildError::NoHost, BuildError::Host));
        }
        let connector = match self.connector {
            Some(connector) => connector,
            None => Box::new(ReqwestConnector::new(&hosts, self.timeout, self.https)?),
        };
        let credentials = self.credentials;
        let is_strong = self.is_strong;
        let prefix = self.prefix.unwrap_or_default();
        Ok(Client { hosts, credentials, connector: connector.into(), is_strong, is_verbose: false, prefix })
    }
}
