//! Reaches the REST API of the running peer that a folder belongs to.

use cluster_api_types::BackupPreview;
use cluster_client::{CertificateCheck, Client, ClientBuilder, Credentials, Host};
use cluster_config::{Config, Environment, HttpApiConfig};
use multiaddr::{Multiaddr, Protocol};
use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

/// The peer reads all claims to count them.
const PREVIEW_LIMIT: Duration = Duration::from_secs(60);
const DISKS_LIMIT: Duration = Duration::from_secs(5);

/// Asks the running peer about its disks.
pub async fn own_disks(
    config: &Config,
    environment: &Environment,
) -> Option<Vec<cluster_client::api_types::Disk>> {
    client(config, environment)?
        .timeout(DISKS_LIMIT)
        .build()
        .await
        .ok()?
        .disks(cluster_client::Scope::Local)
        .await
        .ok()
}

/// Returns `None` if the peer has no REST API that this machine can reach.
pub(crate) fn client(config: &Config, environment: &Environment) -> Option<ClientBuilder> {
    let rest = config.restapi.as_ref()?;
    let mut client = match ApiAddress::of(rest)? {
        // The certificate was not issued for a local address.
        ApiAddress::Port(address)
            if rest.ssl_cert_file.is_some()
                || (config.has_https("restapi") && !address.ip().is_loopback()) =>
        {
            Client::builder(vec![Host::Tcp(address)]).https(CertificateCheck::Off)
        }
        ApiAddress::Port(address) => Client::builder(vec![Host::Tcp(address)]),
        ApiAddress::Socket(path) => Client::builder(vec![Host::Unix(path)]),
    };
    if let Some((user, password)) = rest.basic_auth_credentials.iter().flatten().next() {
        client = client.credentials(Credentials::basic(user, password.expose()));
    } else if let Some(token) = environment.text("CLUSTER_TOKEN") {
        client = client.credentials(Credentials::bearer(token));
    }
    Some(client)
}

/// Asks the peer what it has. Returns `None` if it does not say.
pub(crate) fn preview(config: &Config, environment: &Environment) -> Option<BackupPreview> {
    ask(config, environment, async |client| client.backup_preview().await.ok())
}

/// Counts the pins of which the peer has no complete copy.
pub(crate) fn count_absent_pins(config: &Config, environment: &Environment) -> Option<u64> {
    ask(config, environment, async |client| {
        let filter = "remote,pin_queued,pinning,pin_error,unexpectedly_unpinned";
        let mut statuses = client.status_all(filter, cluster_client::Scope::Local).await.ok()?;
        let mut count = 0;
        while let Some(status) = statuses.next().await {
            let mut own = status.ok()?.peer_map.into_iter().flatten();
            count += u64::from(own.all(|(_, own)| !own.has_complete_surplus()));
        }
        Some(count)
    })
}

fn ask<T>(
    config: &Config,
    environment: &Environment,
    request: impl AsyncFnOnce(Client) -> Option<T>,
) -> Option<T> {
    let client = client(config, environment)?.timeout(PREVIEW_LIMIT);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    runtime.block_on(async { request(client.build().await.ok()?).await })
}

/// The address at which this machine can reach the running peer's REST API.
pub(crate) enum ApiAddress {
    Port(SocketAddr),
    Socket(PathBuf),
}

impl ApiAddress {
    pub(crate) fn of(rest: &HttpApiConfig) -> Option<Self> {
        rest.http_listen_multiaddress.iter().find_map(Self::parse)
    }

    pub(crate) fn parse(address: &Multiaddr) -> Option<Self> {
        let mut parts = address.iter();
        let ip: IpAddr = match parts.next()? {
            Protocol::Unix(path) => return Some(Self::Socket(PathBuf::from("/").join(path.as_ref()))),
            // The API listens on all addresses, so use the loopback one.
            Protocol::Ip4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
            Protocol::Ip6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
            Protocol::Ip4(ip) => ip.into(),
            Protocol::Ip6(ip) => ip.into(),
            Protocol::Dns(name) | Protocol::Dns4(name) if name == "localhost" => Ipv4Addr::LOCALHOST.into(),
            _ => return None,
        };
        match parts.next()? {
            Protocol::Tcp(port) => Some(Self::Port(SocketAddr::new(ip, port))),
            _ => None,
        }
    }
}

impl std::fmt::Display for ApiAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Port(address) => write!(f, "{address}"),
            Self::Socket(path) => write!(f, "{}", path.display()),
        }
    }
}
