//! Chooses the cryptography library for TLS.

/// Installs `ring` as the process-wide rustls crypto provider, unless a provider is already installed. `ring` is used
/// because libp2p depends on it anyway. Call this before creating an HTTP client.
pub fn choose_tls_cryptography() {
    // An error means that a provider was chosen already.
    _ = rustls::crypto::ring::default_provider().install_default();
}
