//! Private keys in the two formats of `ipfs key export` (reference/names.md#keys).

use crate::signer::{RsaSigner, Signer};
use aws_lc_rs::{
    encoding::AsDer,
    rsa::{self, KeySize},
};
use cluster_core::{Keypair, naming::Secret};
use data_encoding::BASE64;
use pkcs8::{
    AlgorithmIdentifierRef, ObjectIdentifier, PrivateKeyInfoRef,
    der::{
        Decode, Encode,
        asn1::{AnyRef, OctetStringRef},
        pem,
    },
};
use prost::Message;

const MAX_FILE: usize = 64 << 10;
/// The types of keys, by their numbers in libp2p and in PKCS #8.
const RSA: (u32, ObjectIdentifier) = (0, ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1"));
const ED25519: (u32, ObjectIdentifier) = (1, ObjectIdentifier::new_unwrap("1.3.101.112"));

/// In PKCS #8, these are curves of one algorithm.
const SECP256K1: (u32, ObjectIdentifier) = (2, ObjectIdentifier::new_unwrap("1.3.132.0.10"));
const P256: (u32, ObjectIdentifier) = (3, ObjectIdentifier::new_unwrap("1.2.840.10045.3.1.7"));
const ELLIPTIC_CURVE: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.2.1");

/// In SEC 1, a version and the head of a byte string come before the 32 bytes of such a key.
const SCALAR_PREFIX: [u8; 5] = [2, 1, 1, 4, 32];
/// In PKCS #8, the 32 bytes of an Ed25519 key are a byte string of their own.
const SEED_PREFIX: [u8; 2] = [4, 32];

/// Why a key cannot be read or written. It never shows a part of the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// The file is no key that can sign.
    #[error(
        "this is no private key as `ipfs key export` writes it: Ed25519, secp256k1, or RSA of 2048 to 8192 bits, without a password"
    )]
    Unreadable,
    /// PEM has no form for the key.
    #[error("this type of key can be exported only as libp2p-protobuf-cleartext")]
    NoPem,
}

#[derive(Message)]
#[prost(skip_debug)]
struct PrivateKey {
    #[prost(uint32, required, tag = "1")]
    kind: u32,
    #[prost(bytes = "vec", required, tag = "2")]
    data: Vec<u8>,
}

/// Makes a new RSA key, which can take seconds. `None` unless it is to have 2048, 3072 or 4096 bits.
pub fn generate_rsa(bits: i64) -> Option<Secret> {
    let size = match bits {
        2048 => KeySize::Rsa2048,
        3072 => KeySize::Rsa3072,
        4096 => KeySize::Rsa4096,
        _ => return None,
    };
    let der = rsa::KeyPair::generate(size).ok()?.as_der().ok()?;
    let data = PrivateKeyInfoRef::from_der(der.as_ref()).ok()?.private_key.as_bytes().to_vec();
    Some(Secret(PrivateKey { kind: RSA.0, data }.encode_to_vec()))
}

/// Makes a new secp256k1 key.
pub fn generate_secp256k1() -> Secret {
    Secret(Keypair::generate_secp256k1().to_protobuf_encoding().unwrap_or_default())
}

/// Makes a new Ed25519 key.
pub fn generate() -> Secret {
    // A simulation must take the same course each time.
    let seeded = cluster_runtime::is_simulated().then(|| [0; 32].map(|_| cluster_runtime::random() as u8));
    let key = seeded
        .and_then(|seed| Keypair::ed25519_from_bytes(seed).ok())
        .unwrap_or_else(Keypair::generate_ed25519);
    Secret(key.to_protobuf_encoding().unwrap_or_default())
}

/// Makes a stored key ready for libp2p, which refuses some that can sign records.
///
/// # Errors
/// If libp2p cannot use it.
pub fn keypair(secret: &Secret) -> Result<Keypair, KeyError> {
    Keypair::from_protobuf_encoding(&secret.0).map_err(|_| KeyError::Unreadable)
}

/// Makes a stored key ready to sign records.
///
/// # Errors
/// If it is none.
pub fn signer(secret: &Secret) -> Result<Box<dyn Signer>, KeyError> {
    match PrivateKey::decode(&secret.0[..]) {
        Ok(PrivateKey { kind, data }) if kind == RSA.0 => {
            Ok(Box::new(RsaSigner::read(&Secret(data).0).ok_or(KeyError::Unreadable)?))
        }
        _ => Ok(Box::new(keypair(secret)?)),
    }
}

/// Reads a file in either format.
///
/// # Errors
/// If it has no usable key.
pub fn read(file: &[u8]) -> Result<Secret, KeyError> {
    let key = (file.len() <= MAX_FILE).then(|| from_pem(file).or_else(|| PrivateKey::decode(file).ok()));
    let mut key = key.flatten().ok_or(KeyError::Unreadable)?;
    // Old Kubos wrote the public half twice.
    if key.kind == ED25519.0 && key.data.len() == 96 {
        key.data.truncate(64);
    }
    let secret = Secret(key.encode_to_vec());
    signer(&secret).map(|_| secret)
}

/// Takes the text also with other line ends, or indented.
fn from_pem(file: &[u8]) -> Option<PrivateKey> {
    let text = String::from_iter(cluster_core::text::decode_lossy(file).ok()?.split_whitespace());
    let (body, _) = text.split_once("-----BEGINPRIVATEKEY-----")?.1.split_once('-')?;
    let der = BASE64.decode(body.as_bytes()).ok()?;
    let info = PrivateKeyInfoRef::from_der(&der).ok()?;
    let key = info.private_key.as_bytes();
    if info.algorithm.oid == RSA.1 {
        return Some(PrivateKey { kind: RSA.0, data: key.to_vec() });
    }
    if info.algorithm.oid == ELLIPTIC_CURVE {
        let scalar = AnyRef::from_der(key).ok()?.value().strip_prefix(&SCALAR_PREFIX)?.get(..32)?;
        return match info.algorithm.parameters_oid().ok()? {
            curve if curve == SECP256K1.1 => Some(PrivateKey { kind: SECP256K1.0, data: scalar.to_vec() }),
            curve if curve == P256.1 => Some(PrivateKey { kind: P256.0, data: sec1(scalar, curve)? }),
            _ => None,
        };
    }
    let seed = key.strip_prefix(&SEED_PREFIX).filter(|_| info.algorithm.oid == ED25519.1)?;
    let data = Keypair::ed25519_from_bytes(seed.to_vec()).ok()?.try_into_ed25519().ok()?.to_bytes().to_vec();
    Some(PrivateKey { kind: ED25519.0, data })
}

fn sec1(scalar: &[u8], curve: ObjectIdentifier) -> Option<Vec<u8>> {
    let curve = curve.to_der().ok()?;
    let fields = [&SCALAR_PREFIX, scalar, &[0xa0, curve.len() as u8], &curve].concat();
    AnyRef::new(pkcs8::der::Tag::Sequence, &fields).ok()?.to_der().ok()
}

/// Writes a key as `pem-pkcs8-cleartext`.
///
/// # Errors
/// If it is not Ed25519, secp256k1 or RSA.
pub fn to_pem(secret: &Secret) -> Result<String, KeyError> {
    let write = |PrivateKey { kind, data }| {
        let (oid, parameters, key) = match kind {
            _ if kind == RSA.0 => (RSA.1, Some(AnyRef::NULL), data),
            _ if kind == SECP256K1.0 => {
                (ELLIPTIC_CURVE, Some((&SECP256K1.1).into()), sec1(&data, SECP256K1.1)?)
            }
            _ if kind == ED25519.0 => (ED25519.1, None, [&SEED_PREFIX, data.get(..32)?].concat()),
            _ => return None,
        };
        let info = PrivateKeyInfoRef::new(
            AlgorithmIdentifierRef { oid, parameters },
            OctetStringRef::new(&key).ok()?,
        );
        pem::encode_string("PRIVATE KEY", pem::LineEnding::LF, &info.to_der().ok()?).ok()
    };
    PrivateKey::decode(&secret.0[..]).ok().and_then(write).ok_or(KeyError::NoPem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_read_as_editors_save_it_and_never_in_part() {
        let secret = generate();
        let pem = to_pem(&secret).unwrap();
        let utf16 = format!("\u{feff}{pem}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        for file in [secret.0.clone(), pem.replace('\n', "\r\n  ").into_bytes(), utf16, pem.into_bytes()] {
            assert_eq!(read(&file), Ok(secret.clone()));
            assert_eq!(read(&file[..file.len() / 2]), Err(KeyError::Unreadable));
        }
        let secret = generate_secp256k1();
        assert_eq!(read(to_pem(&secret).unwrap().as_bytes()), Ok(secret));
        assert_eq!(read(b""), Err(KeyError::Unreadable));
    }
}
