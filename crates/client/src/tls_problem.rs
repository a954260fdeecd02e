//! The known reasons why a TLS connection fails, each with its remedy.

use rustls::{CertificateError, Error as Tls};
use std::{error::Error, io};

/// Whether HTTPS verifies the server's certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum CertificateCheck {
    /// The certificate must be valid, for the requested name, and from a trusted issuer. Trusted issuers are those of
    /// the system, or those in `SSL_CERT_FILE` and `SSL_CERT_DIR`.
    #[default]
    Full,
    /// Any certificate is accepted: the connection is encrypted, but the server may be anyone.
    Off,
}

/// Why a TLS connection failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum TlsProblem {
    /// The host's certificate has expired.
    #[error("the host's certificate has expired: renew it on the host")]
    Expired,
    /// The host's certificate is not valid yet.
    #[error("the host's certificate is not valid yet: check the clocks of both machines")]
    NotYetValid,
    /// The host's certificate is for another name.
    #[error(
        "the host's certificate is not valid for the requested name or address: connect using one that is listed \
         in the certificate"
    )]
    OtherName,
    /// The issuer of the host's certificate is not trusted.
    #[error(
        "this system does not trust the issuer of the host's certificate: set SSL_CERT_FILE to the issuer's certificate"
    )]
    Untrusted,
    /// The host's certificate is a CA certificate, as `openssl req -x509` makes by default.
    #[error(
        "the host's certificate is a CA certificate (CA:TRUE), not a server certificate: make one with CA:FALSE"
    )]
    Issuer,
    /// The host does not speak TLS.
    #[error(
        "the host does not speak HTTPS on this port: use plain HTTP, or set ssl_cert_file and ssl_key_file on the host"
    )]
    PlainHttp,
    /// Any other TLS failure.
    #[error("the TLS handshake with the host failed")]
    Other,
}

impl TlsProblem {
    /// Searches the source chain of `error` for a TLS failure.
    pub(crate) fn find(error: &(dyn Error + 'static)) -> Option<Self> {
        let mut next = Some(error);
        while let Some(error) = next {
            if let Some(tls) = error.downcast_ref::<Tls>() {
                return Some(Self::of(tls));
            }
            next = match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
                // Descend into the wrapped error explicitly, because `io::Error::source` skips over it.
                Some(inner) => Some(inner),
                None => error.source(),
            };
        }
        None
    }

    fn of(error: &Tls) -> Self {
        use CertificateError as C;
        match error {
            Tls::InvalidCertificate(C::Expired | C::ExpiredContext { .. }) => Self::Expired,
            Tls::InvalidCertificate(C::NotValidYet | C::NotValidYetContext { .. }) => Self::NotYetValid,
            Tls::InvalidCertificate(C::NotValidForName | C::NotValidForNameContext { .. }) => Self::OtherName,
            // `BadSignature` means that a trusted CA has the same name as the issuer, but a different key.
            Tls::InvalidCertificate(C::UnknownIssuer | C::BadSignature) => Self::Untrusted,
            // rustls has no variant for a CA certificate used as a server certificate, so match on the `Debug` output.
            Tls::InvalidCertificate(C::Other(other))
                if format!("{other:?}").contains("CaUsedAsEndEntity") =>
            {
                Self::Issuer
            }
            Tls::InvalidMessage(_) => Self::PlainHttp,
            _ => Self::Other,
        }
    }

    /// Returns whether the connection would succeed with [`CertificateCheck::Off`].
    pub fn is_about_the_certificate(self) -> bool {
        matches!(self, Self::Expired | Self::NotYetValid | Self::OtherName | Self::Untrusted | Self::Issuer)
    }
}
