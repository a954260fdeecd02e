//! The keys that can sign records.

use aws_lc_rs::{
    encoding::AsDer,
    rand::SystemRandom,
    rsa,
    signature::{KeyPair, RSA_PKCS1_SHA256},
};
use libp2p_identity::{Keypair, PublicKey};

/// A private key.
pub trait Signer: Send + Sync {
    /// Returns the public half.
    fn public(&self) -> PublicKey;

    /// Signs as libp2p does for this type of key.
    fn sign(&self, message: &[u8]) -> Option<Vec<u8>>;
}

impl Signer for Keypair {
    fn public(&self) -> PublicKey {
        self.public()
    }

    fn sign(&self, message: &[u8]) -> Option<Vec<u8>> {
        self.sign(message).ok()
    }
}

/// Kubo takes RSA keys of any size and exponent. libp2p verifies their signatures, but signs only with the usual ones.
pub(crate) struct RsaSigner(rsa::KeyPair, PublicKey);

impl RsaSigner {
    pub(crate) fn read(pkcs1: &[u8]) -> Option<Self> {
        let pair = rsa::KeyPair::from_der(pkcs1).ok()?;
        let public =
            libp2p_identity::rsa::PublicKey::try_decode_x509(pair.public_key().as_der().ok()?.as_ref())
                .ok()?;
        Some(Self(pair, public.into()))
    }
}

impl Signer for RsaSigner {
    fn public(&self) -> PublicKey {
        self.1.clone()
    }

    fn sign(&self, message: &[u8]) -> Option<Vec<u8>> {
        let mut signature = vec![0; self.0.public_modulus_len()];
        self.0.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message, &mut signature).ok().map(|()| signature)
    }
}
