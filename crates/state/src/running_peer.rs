//! Reaches the REST API of the running peer that a folder belongs to.

use crate::online_export::ApiAddress;
use cluster_api_types::BackupPreview;
use cluster_client::{CertificateCheck, Client, ClientBuilder, Credentials, Host};
use cluster_config::{Config, Environment};
use std::time::Duration;

/// The peer reads all claims to count them.
const PREVIEW_LIMIT: Duration = Duration::from_secs(60);

/// Returns `None` if the peer has no REST API that this machine can reach.
pub(crate) fn client(config: &Config, environment: &Environment) -> Option<ClientBuilder> {
    let rest = config.restapi.as_ref()?;
    let mut client = match ApiAddress::of(rest)? {
        // The certificate was not issued for a local address.
        ApiAddress::Port(address) if rest.ssl_cert_file.is_some() => {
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

/// Asks the peer what it has. Returns `None` if it does not say, as an earlier release does not.
pub(crate) fn preview(config: &Config, environment: &Environment) -> Option<BackupPreview> {
    let client = client(config, environment)?.timeout(PREVIEW_LIMIT);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    runtime.block_on(async { client.build().await.ok()?.backup_preview().await.ok() })
}
