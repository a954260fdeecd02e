//! TLS with certificate and key from files. They are reloaded when the files change (reference/rest-api.md#server).

pub(crate) mod certificate;
pub(crate) mod error;
pub(crate) mod plain_http;

use crate::api_name::{self, ApiName};
use arc_swap::ArcSwap;
use certificate::{FileStates, TlsFiles};
use error::TlsError;
use std::{sync::Arc, time::Duration};
use tokio_rustls::rustls::{
    ServerConfig,
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};

/// How often to poll the certificate and key files for changes. A renewal writes them one after the other, so they are
/// reloaded only once they have been stable for a full interval.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Protocols offered by ALPN, the preferred one first.
const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// The certificate of a server, its files, and the TLS settings.
#[derive(Debug)]
pub(crate) struct Tls {
    name: ApiName,
    files: TlsFiles,
    /// Metadata of the certificate and key files at load time, used to detect changes.
    read: FileStates,
    served: Arc<Served>,
    config: Arc<ServerConfig>,
}

impl Tls {
    /// Loads certificate and key.
    ///
    /// # Errors
    /// When a file cannot be read, or certificate and key do not match.
    pub(crate) fn load(name: ApiName, files: TlsFiles) -> Result<Self, TlsError> {
        // Stat the files before reading them. In the opposite order, a change between the two steps would go unnoticed.
        let read = files.states();
        let served = Arc::new(Served(ArcSwap::from_pointee(files.load(name)?)));
        Ok(Self { name, files, read, config: settings(served.clone())?, served })
    }

    pub(crate) fn settings(&self) -> Arc<ServerConfig> {
        self.config.clone()
    }

    /// Watches the files until the future is dropped, and uses a renewed certificate within seconds. If the new files
    /// cannot be used, logs a warning and keeps the old certificate.
    pub(crate) async fn renew(self) {
        let mut settled = self.read.clone();
        let mut last = self.read;
        let mut logged = String::new();
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let files = self.files.clone();
            let Ok(now) = tokio::task::spawn_blocking(move || files.states()).await else { continue };
            let is_new = now != settled && now == last;
            last = now;
            if !is_new {
                continue;
            }
            let before = std::mem::replace(&mut settled, last.clone());
            let files = self.files.clone();
            match tokio::task::spawn_blocking(move || files.load(self.name)).await {
                Ok(Ok(key)) => {
                    self.served.0.store(Arc::new(key));
                    logged.clear();
                    api_name::log!(self.name, info, file = %self.files.cert.display(), "now using the new certificate");
                }
                Ok(Err(error)) => {
                    // Read errors may be transient, so retry even if the files do not change.
                    if matches!(error, TlsError::Read { .. }) {
                        settled = before;
                    }
                    let text = error.to_string();
                    if text != logged {
                        api_name::log!(self.name, warn, %error, "cannot use the new certificate, keeping the previous one");
                        logged = text;
                    }
                }
                // The task that loads the files is cancelled only when the runtime shuts down.
                Err(_) => return,
            }
        }
    }
}

pub(crate) fn settings(certificates: Arc<dyn ResolvesServerCert>) -> Result<Arc<ServerConfig>, TlsError> {
    let mut config = ServerConfig::builder_with_provider(cluster_runtime::tls_cryptography())
        .with_safe_default_protocol_versions()
        .map_err(TlsError::Library)?
        .with_no_client_auth()
        .with_cert_resolver(certificates);
    config.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).to_vec();
    Ok(Arc::new(config))
}

#[derive(Debug)]
struct Served(ArcSwap<CertifiedKey>);

impl ResolvesServerCert for Served {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.0.load_full())
    }
}
