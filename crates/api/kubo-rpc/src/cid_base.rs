//! The option `cid-base`, which chooses how a response writes CIDs.

use crate::{arguments::Arguments, error::ProxyError};
use cid::{
    Version,
    multibase::{self, Base},
};
use cluster_core::Cid;
use cluster_unixfs::LongCid;

/// The names of the bases that Kubo offers, and their prefixes.
const BASES: [(&str, char); 20] = [
    ("base2", '0'),
    ("base16", 'f'),
    ("base16upper", 'F'),
    ("base32", 'b'),
    ("base32upper", 'B'),
    ("base32pad", 'c'),
    ("base32padupper", 'C'),
    ("base32hex", 'v'),
    ("base32hexupper", 'V'),
    ("base32hexpad", 't'),
    ("base32hexpadupper", 'T'),
    ("base36", 'k'),
    ("base36upper", 'K'),
    ("base58btc", 'z'),
    ("base58flickr", 'Z'),
    ("base64", 'm'),
    ("base64url", 'u'),
    ("base64pad", 'M'),
    ("base64urlpad", 'U'),
    ("base256emoji", '🚀'),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CidBase {
    base: Base,
    /// Whether CIDs of version 0 are written as version 1.
    upgrades: bool,
}

impl CidBase {
    pub(crate) const OPTIONS: [&str; 2] = ["cid-base", "upgrade-cidv0-in-output"];
    const USUAL: Self = Self { base: Base::Base32Lower, upgrades: false };

    pub(crate) fn of(arguments: &Arguments) -> Result<Self, ProxyError> {
        let [name, upgrade] = Self::OPTIONS;
        arguments.check_switches(&[upgrade])?;
        let base = arguments.text(&[name]).map(base_named).transpose()?;
        // Version 0 exists only in base58.
        let upgrades =
            arguments.switch(&[upgrade]).unwrap_or(base.is_some_and(|base| base != Base::Base58Btc));
        Ok(Self { base: base.unwrap_or(Self::USUAL.base), upgrades })
    }

    /// Writes CIDs as this one is written.
    pub(crate) fn like(cid: &str) -> Self {
        let base = cid.chars().next().and_then(|prefix| Base::from_code(prefix).ok());
        base.map_or(Self::USUAL, |base| Self { base, upgrades: true })
    }

    pub(crate) fn write(self, cid: &Cid) -> String {
        self.rewrite(cid.to_string())
    }

    /// Converts a CID that is written in the usual way.
    pub(crate) fn rewrite(self, text: String) -> String {
        match (self != Self::USUAL).then(|| text.parse::<LongCid>()) {
            Some(Ok(cid)) if self.upgrades || cid.version() == Version::V1 => {
                multibase::encode(self.base, LongCid::new_v1(cid.codec(), *cid.hash()).to_bytes())
            }
            _ => text,
        }
    }
}

/// Finds a base by its name or its prefix.
pub(crate) fn base_named(given: &str) -> Result<Base, ProxyError> {
    let found = BASES.iter().find(|(name, prefix)| given == *name || given.chars().eq([*prefix]));
    found
        .and_then(|(_, prefix)| Base::from_code(*prefix).ok())
        .ok_or_else(|| ProxyError::Base(given.to_owned()))
}
