//! Ties the certificates to the servers, to the other peers and to the public host (reference/https.md).

use super::{DaemonError, node_metrics};
use cluster_api_server::{BindError, HttpServer, ServerConfig, TakeWebSocket, TlsFiles};
use cluster_certificates::{
    CertificateStatus, Certificates, CertificatesConfig, OtherPeers, ServedName, Validity, covers,
};
use cluster_config::{Config, HttpsConfig};
use cluster_coordination::CERTIFICATE_STATES;
use cluster_coordination::{Peer, Topic, TopicRpc};
use cluster_core::ports::name_api::CertificateState;
use cluster_core::{Multiaddr, UnixMillis, ports::BoxFuture, tables::Audience};
use cluster_public_net::PublicNetwork;
use cluster_runtime::{OnEnd, Tasks, now};
use multiaddr::Protocol;
use prometheus::Registry;
use serde_json::Value;
use serde_json::json;
use std::{
    fs,
    net::{IpAddr, TcpListener},
    path::Path,
    sync::Arc,
    time::Duration,
};
use tokio::{sync::watch, time::timeout};

/// The folder of the certificates, below the peer's.
pub(crate) const CERTIFICATES_FOLDER: &str = "certificates";

const TOPIC: Topic = Topic { name: "certificates", audience: Audience::Guarded };

/// How long a peer that starts waits for the others. They may have its certificate, or get its challenge.
const MEETING_LIMIT: Duration = Duration::from_secs(20);

/// A certificate from files is not called overdue while it has this long left, in milliseconds: 14 days.
const WARNING_FOR_FILES: u64 = 14 * 24 * 3_600_000;

/// The section `api.https`, with its paths resolved.
#[derive(Clone)]
pub(crate) struct HttpsSettings {
    config: HttpsConfig,
    files: Option<TlsFiles>,
    acme: CertificatesConfig,
}

impl HttpsSettings {
    pub(crate) fn of(config: &Config, base: &Path) -> Option<Self> {
        let config = config.https.clone()?;
        let files = config.ssl_cert_file.as_ref().zip(config.ssl_key_file.as_ref());
        let files = files.map(|(cert, key)| TlsFiles { cert: base.join(cert), key: base.join(key) });
        let acme = CertificatesConfig {
            names: config.domains.clone(),
            folder: base.join(CERTIFICATES_FOLDER),
            directory: config.acme_directory.clone(),
            email: config.acme_email.clone(),
            external_account: config.acme_eab_id.clone().zip(config.eab_key()),
            dns_command: config.dns_command.as_ref().map(|program| base.join(program)),
            answers_http: !config.redirect_listen_multiaddress.is_empty(),
        };
        Some(Self { config, files, acme })
    }

    pub(crate) fn is_from_files(&self) -> bool {
        self.files.is_some()
    }

    /// Blocks.
    pub(crate) fn statuses(&self) -> Vec<CertificateStatus> {
        let Some(TlsFiles { cert, .. }) = &self.files else { return self.acme.statuses() };
        let validity = fs::read(cert).ok().and_then(|text| Validity::of_pem(&text));
        vec![CertificateStatus { names: cert.display().to_string(), validity, failure: None }]
    }

    /// Blocks.
    pub(crate) fn statuses_of_sites(&self) -> Vec<CertificateStatus> {
        if self.is_from_files() { Vec::new() } else { self.acme.statuses_of_sites() }
    }

    /// Returns the listed names that the operator's own certificate is not for. Blocks.
    pub(crate) fn uncovered_names(&self) -> Vec<&str> {
        let Some(text) = self.files.as_ref().and_then(|files| fs::read(&files.cert).ok()) else {
            return Vec::new();
        };
        self.config.domains.iter().map(String::as_str).filter(|name| !covers(&text, name)).collect()
    }

    pub(crate) fn dns_command(&self) -> Option<&Path> {
        self.acme.dns_command.as_deref().filter(|_| self.files.is_none())
    }

    /// Returns whether a certificate is missing, or should have been renewed by `now`.
    pub(crate) fn is_overdue(&self, status: &CertificateStatus, now: UnixMillis) -> bool {
        status.validity.is_none_or(|validity| {
            validity.renewal() <= now
                && (self.files.is_none() || validity.until.0 <= now.0 + WARNING_FOR_FILES)
        })
    }

    /// Returns the settings of the port of HTTPS, and of the one that redirects.
    pub(super) fn servers(&self, mut gateway: ServerConfig) -> [ServerConfig; 2] {
        // The defaults name IPv6, which not every machine has.
        let usable = |listen: &[Multiaddr]| {
            let is_lacking = |address: &&Multiaddr| {
                listen.len() > 1
                    && address.to_string().starts_with("/ip6/::/")
                    && TcpListener::bind("[::]:0").is_err()
            };
            listen.iter().filter(|address| !is_lacking(address)).cloned().collect()
        };
        let redirect = ServerConfig {
            listen: usable(&self.config.redirect_listen_multiaddress),
            log_file: None,
            ..gateway.clone()
        };
        gateway.listen = usable(&self.config.listen_multiaddress);
        gateway.tls = self.files.clone();
        [gateway, redirect]
    }
}

/// HTTPS in a running peer.
pub(super) struct Https {
    settings: HttpsSettings,
    /// `None` if the certificate comes from files.
    certificates: Option<Arc<Certificates>>,
}

impl Https {
    pub(super) fn open(settings: HttpsSettings, registry: &Registry) -> Result<Self, DaemonError> {
        register_metrics(registry, settings.clone())?;
        let certificates =
            settings.files.is_none().then(|| Arc::new(Certificates::open(settings.acme.clone())));
        let watched = certificates.clone();
        let failing = move || {
            watched.iter().flat_map(|all| all.states(None)).filter(|state| !state.error.is_empty()).count()
                as u64
        };
        node_metrics::register_all(
            registry,
            "certificates",
            &[("failing", "Certificates whose last order has failed, including those of sites", |count| {
                count
            })],
            failing,
        )?;
        Ok(Self { settings, certificates })
    }

    /// Binds an API with `bind`. If `api.https.apis` names it, it gets the certificates.
    pub(super) async fn bind_api<E: From<BindError>>(
        https: Option<&Self>,
        name: &str,
        mut config: ServerConfig,
        bind: impl AsyncFnOnce(ServerConfig) -> Result<HttpServer, E>,
    ) -> Result<HttpServer, E> {
        let Some(https) =
            https.filter(|https| https.settings.config.apis.iter().any(|listed| listed == name))
        else {
            return bind(config).await;
        };
        config.tls.clone_from(&https.settings.files);
        Ok(https.secured(bind(config).await?)?.with_plain_http_on_loopback())
    }

    /// Binds the port of HTTPS if there is a gateway, and the one that redirects.
    pub(super) async fn bind(
        &self,
        gateway: Option<&HttpServer>,
        config: ServerConfig,
        public: Option<PublicNetwork>,
    ) -> Result<Vec<HttpServer>, BindError> {
        let [secure, redirect] = self.settings.servers(config);
        let certificates = self.certificates.clone();
        let answer_to = move |token: &str| certificates.as_ref()?.answer_to(token);
        let port = self.settings.config.port().unwrap_or(443);
        let mut servers = vec![HttpServer::bind_redirect(redirect, port, answer_to).await?];
        if let Some(gateway) = gateway {
            let take = public.map(|public| {
                Box::new(move |socket, remote| public.accept_web_socket(socket, remote)) as TakeWebSocket
            });
            servers.push(self.secured(gateway.bind_https(secure).await?)?.with_web_sockets(take));
        }
        Ok(servers)
    }

    fn secured(&self, server: HttpServer) -> Result<HttpServer, BindError> {
        match self.certificates.clone() {
            Some(certificates) => server.with_certificates(certificates),
            None => Ok(server),
        }
    }

    pub(super) fn start_jobs(&self, peer: &Peer, public: Option<PublicNetwork>, jobs: &Tasks) {
        let listed = self
            .settings
            .config
            .domains
            .iter()
            .map(|name| ServedName { name: name.clone(), is_shared: false });
        let settings = self.settings.clone();
        let certificates = self.certificates.clone();
        peer.topic_rpc.answer_with(CERTIFICATE_STATES, move |retry| match &certificates {
            Some(all) => json!(all.states(retry.as_str())),
            None => {
                let expires = settings.statuses().pop().and_then(|own| Some(own.validity?.until.0));
                json!([CertificateState {
                    name: settings.config.domains.join(", "),
                    expires,
                    ..Default::default()
                }])
            }
        });
        let mut served = watch::channel(listed.collect()).1;
        if let Some(certificates) = self.certificates.clone() {
            served = certificates.served();
            let answering = certificates.clone();
            let others = peer.topic_rpc.clone();
            let mut in_touch = peer.sync_status.in_touch();
            let naming = peer.naming.clone();
            others.answer_with(TOPIC, move |question| answering.answer(question));
            jobs.run_until_stop("certificates", OnEnd::Stop, async move {
                _ = timeout(MEETING_LIMIT, in_touch.wait_for(|in_touch| *in_touch)).await;
                Box::pin(certificates.renew(&Others(others), &|| naming.domains())).await;
            });
        }
        if let Some((public, port)) = public.zip(self.settings.config.port()) {
            jobs.run_until_stop("secure addresses", OnEnd::Nothing, async move {
                loop {
                    let addresses = addresses(&served.borrow_and_update(), port);
                    public.announce_secure(addresses).await;
                    if served.changed().await.is_err() {
                        return;
                    }
                }
            });
        }
    }
}

struct Others(Arc<TopicRpc>);

impl OtherPeers for Others {
    fn ask(&self, question: Value) -> BoxFuture<'_, Vec<Value>> {
        Box::pin(self.0.ask(TOPIC, question))
    }

    fn tell_all(&self, question: Value) -> BoxFuture<'_, ()> {
        Box::pin(self.0.tell_all(TOPIC, question))
    }
}

/// Any peer's gateway has the cluster's blocks. But a WebSocket must lead to this very peer, because the caller checks its ID.
fn addresses(served: &[ServedName], port: u16) -> Vec<Multiaddr> {
    let hosts = || served.iter().filter(|one| !one.name.starts_with('*'));
    let address = |one: &ServedName, last| {
        let host = one.name.parse::<IpAddr>().map_or(Protocol::Dns(one.name.clone().into()), Protocol::from);
        Multiaddr::from_iter([host, Protocol::Tcp(port), Protocol::Tls, last])
    };
    let web_socket = hosts().find(|one| !one.is_shared).map(|one| address(one, Protocol::Ws("/".into())));
    web_socket.into_iter().chain(hosts().next().map(|one| address(one, Protocol::Http))).collect()
}

fn register_metrics(registry: &Registry, https: HttpsSettings) -> prometheus::Result<()> {
    let gauges: [node_metrics::Gauge<HttpsSettings>; 2] = [
        ("overdue", "Certificates that are missing, or should have been renewed", |https| {
            https.statuses().iter().filter(|status| https.is_overdue(status, now())).count() as u64
        }),
        ("seconds_left", "Time until the first certificate expires; 0 if one is missing", |https| {
            let ends = https.statuses().into_iter().map(|status| status.validity.map_or(0, |it| it.until.0));
            ends.min().unwrap_or(0).saturating_sub(now().0) / 1000
        }),
    ];
    node_metrics::register_all(registry, "certificates", &gauges, move || https.clone())
}
