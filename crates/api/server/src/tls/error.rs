//! Errors from loading the TLS certificate and private key.

use std::{io, path::PathBuf};
use tokio_rustls::rustls;

/// Why certificate and key cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read.
    #[error("{key}: cannot read {}: {source}", path.display())]
    Read {
        /// The configuration key that names the file.
        key: &'static str,
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// A file is not valid PEM.
    #[error("{key}: {} is not a valid PEM file: {cause}", path.display())]
    Damaged {
        /// The configuration key that names the file.
        key: &'static str,
        /// The file.
        path: PathBuf,
        /// A description of the problem. Never includes the file's contents, which may be a private key.
        cause: &'static str,
    },
    /// The file has no certificate.
    #[error("ssl_cert_file: {} holds no certificate in PEM (-----BEGIN CERTIFICATE-----)", path.display())]
    NoCertificate {
        /// The file.
        path: PathBuf,
    },
    /// The file has no private key.
    #[error(
        "ssl_key_file: {} holds no private key in PEM format (-----BEGIN PRIVATE KEY-----); if the key is \
         encrypted, decrypt it first",
        path.display()
    )]
    NoKey {
        /// The file.
        path: PathBuf,
    },
    /// The key does not belong to the certificate.
    #[error(
        "ssl_key_file: the key in {} does not belong to the first certificate in {}: the peer's own certificate must \
         come first, followed by those of its issuers",
        key.display(),
        cert.display()
    )]
    Mismatch {
        /// The file of the certificate.
        cert: PathBuf,
        /// The file of the key.
        key: PathBuf,
    },
    /// The TLS library does not support the certificate or the key.
    #[error("ssl_cert_file and ssl_key_file: {} and {} cannot be used: {source}", cert.display(), key.display())]
    Unusable {
        /// The file of the certificate.
        cert: PathBuf,
        /// The file of the key.
        key: PathBuf,
        /// The TLS library's error.
        source: rustls::Error,
    },
    /// The TLS library cannot be set up.
    #[error("the TLS library reports an error: {0}")]
    Library(rustls::Error),
}
