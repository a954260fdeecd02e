//! The X25519 keys of age.

use bech32::{Bech32, Hrp};
use cluster_core::pasted::{bare, joined};
use cluster_core::{ClusterSecret, PeerId, text};
use curve25519_dalek::edwards::CompressedEdwardsY;
use data_encoding::BASE64;
use libp2p_identity::{Keypair, PublicKey};
use sha2::{Digest, Sha256, Sha512};
use std::{
    fs, io,
    path::{Path, PathBuf},
};
use zeroize::Zeroizing;

/// A public key.
#[expect(deprecated, reason = "the key of a peer is an Ed25519 key, which gives no post-quantum one")]
pub type Recipient = age::x25519::Recipient;

/// Keeps the derived key apart from other uses of the secret. Old backups depend on it, so it never changes.
const CONTEXT: &str = "ipfs-cluster-rs backup key 1";

/// Why there is no key. No message repeats the input.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// A file with a key or a passphrase cannot be read.
    #[error("cannot read {0}: {1}")]
    File(PathBuf, #[source] io::Error),
    /// The text is no private key.
    #[error("not an age identity: expected a line that begins with AGE-SECRET-KEY-1, as `age-keygen` writes")]
    NoIdentity,
    /// The text is no public key.
    #[error("a recipient must be an X25519 public key of age, which begins with age1")]
    NoRecipient,
    /// The passphrase is empty, or no text.
    #[error("the passphrase is empty, or not UTF-8")]
    Empty,
    /// A passphrase is needed, and nobody can be asked.
    #[error("cannot ask for the passphrase ({0}): give --passphrase-file, or set CLUSTER_BACKUP_PASSPHRASE")]
    Prompt(#[source] io::Error),
    /// The passphrase was not repeated.
    #[error("the two passphrases differ")]
    Mismatch,
}

/// A private key.
#[derive(Clone)]
pub struct Identity(pub(crate) age::x25519::Identity);

impl Identity {
    /// Makes a random key.
    #[expect(deprecated, reason = "as for `Recipient`")]
    pub fn generate() -> Self {
        Self(age::x25519::Identity::generate())
    }

    /// Derives the key that all peers of a cluster share.
    ///
    /// # Errors
    /// Only if age changes how it writes keys.
    pub fn of_cluster(secret: &ClusterSecret) -> Result<Self, KeyError> {
        Self::of_scalar(&Sha256::new_with_prefix(CONTEXT).chain_update(secret.expose()).finalize())
    }

    /// Derives the key of a peer from its identity. For Ed25519, that is the conversion of RFC 7748, so that [`recipient_of`]
    /// needs only the peer's ID.
    ///
    /// # Errors
    /// If the key cannot sign.
    pub fn of_peer(key: &Keypair) -> Result<Self, KeyError> {
        match key.clone().try_into_ed25519() {
            Ok(key) => Self::of_scalar(&Sha512::digest(key.secret().as_ref())[..32]),
            // The signatures of the other kinds of keys are deterministic too.
            Err(_) => {
                Self::of_scalar(&Sha256::digest(key.sign(CONTEXT.as_bytes()).or(Err(KeyError::NoIdentity))?))
            }
        }
    }

    fn of_scalar(key: &[u8]) -> Result<Self, KeyError> {
        // age takes a key only as text.
        let text = bech32::encode_upper::<Bech32>(Hrp::parse_unchecked("age-secret-key-"), key);
        Self::parse(&Zeroizing::new(text.or(Err(KeyError::NoIdentity))?))
    }

    /// Reads the keys in a file of `age-keygen`, or that in a peer's `identity.json`. The file may be a pipe.
    ///
    /// # Errors
    /// The file cannot be read, or has something other than keys and comments.
    pub fn read_all(file: &Path) -> Result<Vec<Self>, KeyError> {
        let text = read_secret(file)?;
        if let Some(key) = peer_key_in(&text) {
            return Ok(vec![Self::of_peer(&key)?]);
        }
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        lines.map(Self::parse).collect()
    }

    /// Returns the public key.
    pub fn recipient(&self) -> Recipient {
        self.0.to_public()
    }

    fn parse(text: &str) -> Result<Self, KeyError> {
        text.parse().map(Self).or(Err(KeyError::NoIdentity))
    }
}

fn peer_key_in(text: &str) -> Option<Keypair> {
    #[derive(serde::Deserialize)]
    struct IdentityFile {
        private_key: String,
    }
    let written = Zeroizing::new(serde_json::from_str::<IdentityFile>(text).ok()?.private_key);
    let encoded = Zeroizing::new(BASE64.decode(joined(&written).as_bytes()).ok()?);
    Keypair::from_protobuf_encoding(&encoded).ok()
}

/// Returns the public half of [`Identity::of_peer`]; `None` unless the ID contains an Ed25519 key, as all do that `init` makes.
pub fn recipient_of(peer: &PeerId) -> Option<Recipient> {
    let key = PublicKey::try_decode_protobuf(peer.as_ref().digest()).ok()?.try_into_ed25519().ok()?;
    let point = CompressedEdwardsY(key.to_bytes()).decompress()?.to_montgomery();
    parse_recipient(&bech32::encode::<Bech32>(Hrp::parse_unchecked("age"), point.as_bytes()).ok()?).ok()
}

/// Parses a public key.
///
/// It refuses a point of low order, at which age would panic.
fn parse_recipient(text: &str) -> Result<Recipient, KeyError> {
    let point = bech32::decode(text).ok().and_then(|(_, data)| data.try_into().ok());
    let is_sound = point.is_some_and(|point| x25519_dalek::x25519([1; 32], point) != [0; 32]);
    text.parse().ok().filter(|_| is_sound).ok_or(KeyError::NoRecipient)
}

/// Reads a list of public keys, between which are line ends, spaces or commas. `#` begins a comment.
///
/// # Errors
/// One is malformed, or there is none: a backup would then be encrypted under another key.
pub fn parse_recipients(text: &str) -> Result<Vec<Recipient>, KeyError> {
    let lines = text.split(['\r', '\n']).filter_map(|line| line.split('#').next());
    let words = lines.flat_map(|line| line.split([' ', '\t', ','])).map(bare).filter(|word| !word.is_empty());
    let recipients: Vec<_> = words.map(parse_recipient).collect::<Result<_, _>>()?;
    if recipients.is_empty() { Err(KeyError::NoRecipient) } else { Ok(recipients) }
}

/// Like [`parse_recipients`], for a file.
///
/// # Errors
/// Also if it cannot be read.
pub fn read_recipients(file: &Path) -> Result<Vec<Recipient>, KeyError> {
    parse_recipients(&read_secret(file)?)
        .map_err(|error| KeyError::File(file.to_owned(), io::Error::other(error)))
}

pub(crate) fn read_secret(file: &Path) -> Result<Zeroizing<String>, KeyError> {
    let failed = |error| KeyError::File(file.to_owned(), error);
    let bytes = Zeroizing::new(fs::read(file).map_err(failed)?);
    Ok(text::decode(&bytes).map_err(|error| failed(io::Error::other(error.to_string())))?.into())
}
