//! What can follow `/ipns/`.

use cid::{Cid, multibase::Base};
use cluster_core::{PeerId, parse_cid, ports::content::LongCid};
use std::{fmt, str::FromStr};

/// The codec of a CID that names a public key.
const LIBP2P_KEY: u64 = 0x72;

/// No CID or hash is written with more letters. Decoding takes quadratic time in most bases.
pub(crate) const MAX_ROOT: usize = 300;

/// A name whose content can change.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum IpnsName {
    /// The key that signs the name's IPNS records. It is shown as a CID in base 36, which fits in a label of DNS.
    Key(PeerId),
    /// A domain with a DNSLink.
    Domain(Domain),
}

/// A domain of at least two labels, in lower case and without a final dot. It is no IP address.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Domain(String);

/// A text is not a name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is neither an IPNS key nor a domain")]
pub struct NotAName(String);

/// What a path starts from.
pub(crate) enum Start {
    Cid(LongCid),
    Name(IpnsName),
}

impl Start {
    /// Reads `/ipfs/<CID>` or `/ipns/<name>`, and also returns what follows the next slash.
    pub(crate) fn of(path: &str) -> Option<(Self, &str)> {
        let (namespace, rest) = path.strip_prefix('/')?.split_once('/')?;
        let (root, below) = rest.split_once('/').unwrap_or((rest, ""));
        match namespace {
            "ipfs" if root.len() <= MAX_ROOT => Some((Self::Cid(root.parse().ok()?), below)),
            "ipns" => Some((Self::Name(root.parse().ok()?), below)),
            _ => None,
        }
    }
}

impl IpnsName {
    /// Reads a key, given as a peer ID or as a CID with the codec `libp2p-key`.
    pub fn key(text: &str) -> Option<PeerId> {
        let text = Some(text).filter(|text| text.len() <= MAX_ROOT)?;
        match parse_cid(text) {
            Ok(cid) if cid.codec() == LIBP2P_KEY => PeerId::from_multihash(*cid.hash()).ok(),
            _ => text.parse().ok(),
        }
    }

    pub(crate) fn cid_of(key: &PeerId) -> Cid {
        Cid::new_v1(LIBP2P_KEY, *key.as_ref())
    }
}

impl FromStr for IpnsName {
    type Err = NotAName;

    fn from_str(text: &str) -> Result<Self, NotAName> {
        Self::key(text).map_or_else(|| text.parse().map(Self::Domain), |key| Ok(Self::Key(key)))
    }
}

impl FromStr for Domain {
    type Err = NotAName;

    fn from_str(text: &str) -> Result<Self, NotAName> {
        let name = text.strip_suffix('.').unwrap_or(text);
        let is_label = |label: &str| {
            (1..=63).contains(&label.len())
                && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        };
        let has_top_level = name.rsplit_once('.').is_some_and(|(_, last)| last.parse::<u64>().is_err());
        match name.len() <= 253 && has_top_level && name.split('.').all(is_label) {
            true => Ok(Self(name.to_ascii_lowercase())),
            false => Err(NotAName(text.to_owned())),
        }
    }
}

impl fmt::Display for IpnsName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(key) => {
                f.write_str(&cid::multibase::encode(Base::Base36Lower, Self::cid_of(key).to_bytes()))
            }
            Self::Domain(domain) => domain.fmt(f),
        }
    }
}

impl fmt::Display for Domain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_one_form() {
        let key = libp2p_identity::Keypair::generate_ed25519().public().to_peer_id();
        let shown = IpnsName::Key(key).to_string();
        assert!(shown.starts_with("k51") && shown.len() <= 63, "{shown}");
        for text in [key.to_string(), IpnsName::cid_of(&key).to_string(), shown] {
            assert_eq!(text.parse(), Ok(IpnsName::Key(key)));
        }
        assert_eq!("Docs.Example.".parse::<IpnsName>().unwrap().to_string(), "docs.example");
        let long = format!("{}.example", "a".repeat(64));
        for bad in ["", "localhost", "10.0.0.1", "a..b", "a.b/c", "a.b:80", "ä.example", "bafkqaaa", &long] {
            assert!(bad.parse::<IpnsName>().is_err(), "{bad}");
        }
    }
}
