//! The context passed to every command: the REST API client and the output writer.

use crate::{
    failure::Failure,
    global_flags::{Consistency, GlobalArgs},
    hosts::Hosts,
    output::Output,
    remedy,
    text::Text,
};
#[cfg(feature = "libp2p")]
use crate::{hidden_text::HiddenText, libp2p::AnyConnector};
use cluster_client::{
    BuildError, CertificateCheck, Client, Connector, ContactProblem, Credentials, Host, HostError, Lines,
    TlsProblem,
};
#[cfg(feature = "libp2p")]
use cluster_client::{
    ReqwestConnector,
    api_types::core::{ClusterSecret, text},
};
use serde::{Serialize, de::DeserializeOwned};
use std::{path::Path, time::Duration};

const PROBE_LIMIT: Duration = Duration::from_secs(5);

/// The API client and the output for the current command.
pub(crate) struct Session {
    pub(crate) client: Client,
    pub(crate) output: Output,
}

impl Session {
    /// Prints every object of a stream as it arrives.
    pub(crate) async fn print_all<T>(&mut self, mut lines: Lines<T>) -> Result<(), Failure>
    where
        T: DeserializeOwned + Serialize + Text,
    {
        while let Some(item) = lines.next().await {
            self.output.object(&item?)?;
        }
        Ok(())
    }
}

/// Creates the client from the global flags (reference/cluster-ctl.md#global-flags).
pub(crate) async fn connect(global: &GlobalArgs) -> Result<Client, Failure> {
    let connection = global.connection()?;
    let Hosts { list: hosts, url } = Hosts::parse(&connection.host).await?;
    if global.debug {
        let list: Vec<String> = hosts.iter().map(Host::to_string).collect();
        eprintln!("debug: hosts will be tried in this order: {}", list.join(", "));
    }
    let token = connection.token.as_deref().map(str::trim);
    let needs_tls = match &url {
        Some((is_https, _)) => *is_https,
        None if connection.force_http || (token.is_none() && connection.basic_auth.is_none()) => false,
        None if !hosts.iter().all(is_safe_without_tls) => true,
        // Scripts rely on a password meaning HTTPS, where the peer offers that.
        None => {
            token.is_none()
                && !connection.https
                && offers_tls(&hosts).await
                && !takes_plain_http(&hosts).await
        }
    };
    let https = (connection.https || needs_tls).then_some(if connection.no_check_certificate {
        CertificateCheck::Off
    } else {
        CertificateCheck::Full
    });
    let timeout = Some(global.timeout).filter(|timeout| !timeout.is_zero());
    let mut builder = Client::builder(hosts.clone());
    if hosts.iter().any(|host| matches!(host, Host::Libp2p { .. })) {
        let secret_file = connection.secret_file.as_deref();
        builder = builder.connector(libp2p_connector(global, secret_file, &hosts, timeout, https).await?);
    }
    if let Some(check) = https {
        builder = builder.https(check);
    }
    if let Some((_, path)) = &url {
        builder = builder.path_prefix(path);
    }
    if let Some(timeout) = timeout {
        builder = builder.timeout(timeout);
    }
    if let Some(token) = token {
        builder = builder.credentials(Credentials::bearer(token));
    } else if let Some(credentials) = &connection.basic_auth {
        // If `CLUSTER_CREDENTIALS` was set from a file, the value may end with a line break.
        let credentials = credentials.trim_end_matches(['\r', '\n']);
        let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
        builder = builder.credentials(Credentials::basic(user, password));
    }
    if global.consistency == Consistency::Strong {
        builder = builder.strong_consistency();
    }
    builder.build().await.map_err(|error| {
        let is_unknown = matches!(error, BuildError::Host(HostError::Resolve { .. }));
        let remedy = if is_unknown { remedy::UNKNOWN_NAME } else { "" };
        Failure::client("creating API client", format!("{error}{remedy}"))
    })
}

pub(crate) fn is_safe_without_tls(host: &Host) -> bool {
    match host {
        Host::Tcp(address) => address.ip().is_loopback(),
        Host::Dns { name, .. } => name == "localhost",
        Host::Unix(_) | Host::Libp2p { .. } => true,
    }
}

/// With `api.https`, a peer takes both on loopback, where its certificate does not fit. No password is sent.
async fn takes_plain_http(hosts: &[Host]) -> bool {
    let Ok(probe) = Client::builder(hosts.to_vec()).timeout(PROBE_LIMIT).build().await else { return false };
    probe.version().await.err().is_none_or(|error| error.code() == 401)
}

/// Returns whether the first of the `hosts` that listens speaks TLS. No password is sent.
async fn offers_tls(hosts: &[Host]) -> bool {
    for host in hosts.iter().filter(|host| matches!(host, Host::Tcp(_) | Host::Dns { .. })) {
        let probe = Client::builder(vec![host.clone()]).https(CertificateCheck::Off).timeout(PROBE_LIMIT);
        let Ok(probe) = probe.build().await else { continue };
        match probe.version().await {
            Err(error) if error.contact_problem() == Some(ContactProblem::Refused) => {}
            outcome => {
                return outcome.err().and_then(|error| error.tls_problem()) != Some(TlsProblem::PlainHttp);
            }
        }
    }
    false
}

/// Creates the connector for libp2p hosts. It uses the cluster secret, if one is given.
#[cfg(feature = "libp2p")]
async fn libp2p_connector(
    global: &GlobalArgs,
    secret_file: Option<&Path>,
    hosts: &[Host],
    timeout: Option<Duration>,
    https: Option<CertificateCheck>,
) -> Result<Box<dyn Connector>, Failure> {
    let failed = |problem: String| Failure::client("creating API client", problem);
    let text = match secret_file {
        Some(path) => {
            let reading =
                |error: &dyn std::fmt::Display| failed(format!("reading {}: {error}", path.display()));
            let bytes = std::fs::read(path).map_err(|error| reading(&error))?;
            HiddenText::from(text::decode(&bytes).map_err(|error| reading(&error))?)
        }
        None => global.secret.clone(),
    };
    let secret = match text.trim() {
        "" => None,
        hex => Some(
            ClusterSecret::parse_hex(hex).map_err(|error| failed(format!("reading the secret: {error}")))?,
        ),
    };
    let tcp = ReqwestConnector::new(hosts, timeout, https).map_err(|error| failed(error.to_string()))?;
    let connector = AnyConnector::new(tcp, secret, timeout).await.map_err(failed)?;
    Ok(Box::new(connector))
}

#[cfg(not(feature = "libp2p"))]
async fn libp2p_connector(
    _: &GlobalArgs,
    _: Option<&Path>,
    _: &[Host],
    _: Option<Duration>,
    _: Option<CertificateCheck>,
) -> Result<Box<dyn Connector>, Failure> {
    Err(Failure::client(
        "creating API client",
        "this cluster-ctl was built without libp2p, which a host that ends in /p2p/<peer ID> needs",
    ))
}
