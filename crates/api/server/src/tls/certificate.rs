//! Loads certificate and key from their files.

use super::error::TlsError;
use crate::api_name::{self, ApiName};
use std::{
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};
use tokio_rustls::rustls::{
    Error, InconsistentKeys,
    pki_types::{
        CertificateDer, PrivateKeyDer,
        pem::{self, PemObject},
    },
    sign::CertifiedKey,
};
use zeroize::Zeroizing;

const CERT_KEY: &str = "ssl_cert_file";
const KEY_KEY: &str = "ssl_key_file";

/// The maximum number of bytes read from a certificate or key file, about 100 times the size of a typical chain.
const LARGEST: u64 = 1 << 20;

/// The files of certificate and key, both in PEM format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsFiles {
    /// The server's certificate, followed by those of its issuers.
    pub cert: PathBuf,
    /// Its private key.
    pub key: PathBuf,
}

/// Metadata of the certificate file and the key file; `None` if the file is missing.
pub(super) type FileStates = [Option<FileState>; 2];

/// File metadata used to detect changes: device, inode, size, mtime and ctime.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FileState([u64; 3], [i64; 4]);

impl TlsFiles {
    /// Returns the current metadata of the certificate and key files, for detecting changes.
    pub(super) fn states(&self) -> FileStates {
        [&self.cert, &self.key].map(|path| {
            let file = fs::metadata(path).ok()?;
            let times = [file.mtime(), file.mtime_nsec(), file.ctime(), file.ctime_nsec()];
            Some(FileState([file.dev(), file.ino(), file.size()], times))
        })
    }

    /// Loads the certificate and key. An expired certificate is accepted, but a warning is logged.
    pub(super) fn load(&self, name: ApiName) -> Result<CertifiedKey, TlsError> {
        let Self { cert, key } = self;
        let text = read(CERT_KEY, cert)?;
        let chain: Vec<CertificateDer<'static>> = CertificateDer::pem_slice_iter(&text)
            .collect::<Result<_, _>>()
            .map_err(|error| damaged(CERT_KEY, cert, &error))?;
        let first = chain.first().ok_or_else(|| TlsError::NoCertificate { path: cert.clone() })?;
        warn_of_times(name, first, cert);
        let secret = PrivateKeyDer::from_pem_slice(&read(KEY_KEY, key)?).map_err(|error| match error {
            pem::Error::NoItemsFound => TlsError::NoKey { path: key.clone() },
            other => damaged(KEY_KEY, key, &other),
        })?;
        CertifiedKey::from_der(chain, secret, &cluster_runtime::tls_cryptography()).map_err(|source| {
            match source {
                Error::InconsistentKeys(InconsistentKeys::KeyMismatch) => {
                    TlsError::Mismatch { cert: cert.clone(), key: key.clone() }
                }
                source => TlsError::Unusable { cert: cert.clone(), key: key.clone(), source },
            }
        })
    }
}

fn read(key: &'static str, path: &Path) -> Result<Zeroizing<Vec<u8>>, TlsError> {
    use io::Read;
    let fail = |source| TlsError::Read { key, path: path.to_owned(), source };
    let mut bytes = Zeroizing::new(Vec::new());
    fs::File::open(path).and_then(|file| file.take(LARGEST).read_to_end(&mut bytes)).map_err(fail)?;
    Ok(bytes)
}

fn damaged(key: &'static str, path: &Path, error: &pem::Error) -> TlsError {
    // Avoid the PEM parser's error messages: some quote the offending line, which could leak part of a private key.
    let cause = match error {
        pem::Error::MissingSectionEnd { .. } => "an END line is missing",
        pem::Error::IllegalSectionStart { .. } => "a BEGIN line is malformed",
        pem::Error::Base64Decode(_) => "the text between BEGIN and END is not base64",
        _ => "its text cannot be parsed",
    };
    TlsError::Damaged { key, path: path.to_owned(), cause }
}

fn warn_of_times(name: ApiName, certificate: &CertificateDer<'_>, path: &Path) {
    // Do not warn of a certificate that cannot be parsed: the TLS library refuses it later, and says why.
    let Ok((_, parsed)) = x509_parser::parse_x509_certificate(certificate) else { return };
    let times = parsed.validity();
    if !times.is_valid() {
        api_name::log!(
            name, warn, file = %path.display(), from = %times.not_before, until = %times.not_after,
            "the certificate has expired or is not valid yet, so clients refuse it: renew it (no restart needed)"
        );
    }
}
