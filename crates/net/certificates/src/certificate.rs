//! One certificate with its key, and when it is to be renewed.

use crate::subject::Subject;
use cluster_core::UnixMillis;
use instant_acme::CertificateIdentifier;
use rustls::{
    client::verify_server_name,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject},
    server::ParsedCertificate,
    sign::CertifiedKey,
};
use std::{sync::Arc, time::Duration};
use x509_parser::extensions::ParsedExtension;
use x509_parser::time::ASN1Time;
use zeroize::Zeroizing;

/// A certificate that lasts less than this is renewed after half of its time, and others after two thirds.
const SHORT_LIVED: Duration = Duration::from_hours(10 * 24);

/// From when until when a certificate is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    /// Its beginning.
    pub from: UnixMillis,
    /// Its end.
    pub until: UnixMillis,
}

impl Validity {
    /// Reads that of the first certificate in a PEM text.
    pub fn of_pem(text: &[u8]) -> Option<Self> {
        let first = CertificateDer::from_pem_slice(text).ok()?;
        let (_, parsed) = x509_parser::parse_x509_certificate(&first).ok()?;
        let millis =
            |time: ASN1Time| UnixMillis(u64::try_from(time.timestamp()).unwrap_or(0).saturating_mul(1000));
        Some(Self { from: millis(parsed.validity().not_before), until: millis(parsed.validity().not_after) })
    }

    /// Returns how long it lasts in all.
    pub fn lifetime(self) -> Duration {
        Duration::from_millis(self.until.0.saturating_sub(self.from.0))
    }

    /// Returns when its renewal is due.
    pub fn renewal(self) -> UnixMillis {
        let left = self.lifetime() / if self.lifetime() < SHORT_LIVED { 2 } else { 3 };
        UnixMillis(self.until.0 - left.as_millis() as u64)
    }
}

/// Returns whether the first certificate in a PEM text is for `name`, which may be a wildcard.
pub fn covers(text: &[u8], name: &str) -> bool {
    let check = || {
        let first = CertificateDer::from_pem_slice(text).ok()?;
        let name = ServerName::try_from(name.replace('*', "any")).ok()?;
        verify_server_name(&ParsedCertificate::try_from(&first).ok()?, &name).ok()
    };
    check().is_some()
}

pub(crate) struct Certificate {
    /// The key, and then the chain.
    pub(crate) pem: Zeroizing<String>,
    pub(crate) key: Arc<CertifiedKey>,
    pub(crate) validity: Validity,
}

impl Certificate {
    /// Returns `None` unless `pem` has a certificate for all of `subject`, and its key.
    pub(crate) fn parse(pem: Zeroizing<String>, subject: &Subject) -> Option<Self> {
        let chain: Vec<_> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<_, _>>().ok()?;
        subject.0.iter().all(|name| covers(pem.as_bytes(), name)).then_some(())?;
        let secret = PrivateKeyDer::from_pem_slice(pem.as_bytes()).ok()?;
        let key = Arc::new(CertifiedKey::from_der(chain, secret, &cluster_runtime::tls_cryptography()).ok()?);
        Some(Self { key, validity: Validity::of_pem(pem.as_bytes())?, pem })
    }

    /// Returns what the authority knows it by.
    pub(crate) fn identifier(&self) -> Option<CertificateIdentifier<'static>> {
        let (_, parsed) = x509_parser::parse_x509_certificate(self.key.cert.first()?).ok()?;
        let issuer = parsed.iter_extensions().find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::AuthorityKeyIdentifier(issuer) => issuer.key_identifier.as_ref(),
            _ => None,
        })?;
        Some(CertificateIdentifier::new(issuer.0.into(), parsed.raw_serial().into()).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_counts_only_for_its_names_and_with_its_key() {
        let make =
            || rcgen::generate_simple_self_signed(["*.a.example", "3fff::1"].map(String::from)).unwrap();
        let one = make();
        let other = make();
        let is_taken = |key: &rcgen::CertifiedKey<rcgen::KeyPair>, name: &str| {
            let pem = Zeroizing::new(key.signing_key.serialize_pem() + &one.cert.pem());
            Certificate::parse(pem, &Subject(vec![name.to_owned()])).is_some()
        };
        assert!(is_taken(&one, "*.a.example") && is_taken(&one, "3fff::1"));
        assert!(!is_taken(&one, "a.example") && !is_taken(&one, "3fff::2") && !is_taken(&other, "3fff::1"));
    }

    #[test]
    fn renewal_is_due_long_before_the_end() {
        let renewal = |hours: u64| {
            Validity { from: UnixMillis(0), until: UnixMillis(hours * 3_600_000) }.renewal().0 / 3_600_000
        };
        assert_eq!([renewal(90 * 24), renewal(160)], [60 * 24, 80]);
    }
}
