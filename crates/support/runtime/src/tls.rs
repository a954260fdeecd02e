//! Chooses the cryptography library for TLS.

use rustls::crypto::CryptoProvider;
use std::sync::Arc;

/// Returns `ring` as a provider for rustls. It is used because libp2p depends on it anyway.
#[expect(deprecated, reason = "it has no post-quantum key exchange")]
pub fn tls_cryptography() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Makes [`tls_cryptography`] the process-wide provider, unless there is one. Call this before creating an HTTP client.
pub fn choose_tls_cryptography() {
    // An error means that a provider was chosen already.
    _ = Arc::unwrap_or_clone(tls_cryptography()).install_default();
}
