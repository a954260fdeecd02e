//! The rules of the compact denylist format. Of those that match, the last one decides.

use crate::{
    IpnsName,
    name::{MAX_ROOT, Start},
};
use cid::{
    CidGeneric,
    multibase::{self, Base},
    multihash::Multihash,
};
use data_encoding::HEXLOWER_PERMISSIVE;
use percent_encoding::percent_decode_str;
use ring::digest::{SHA256, digest};
use std::collections::HashMap;

const SHA2_256: u64 = 0x12;
const BLAKE3: u64 = 0x1e;

/// The codecs dag-pb and raw.
const UNIXFS_CODECS: [u64; 2] = [0x70, 0x55];

/// What a rule is about.
#[derive(PartialEq, Eq, Hash)]
pub(super) enum Root {
    /// The multihash of a CID.
    Block(Vec<u8>),
    Name(IpnsName),
}

/// Later rules compare as greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Verdict {
    rule: u32,
    denies: bool,
}

#[derive(Default)]
pub(super) struct Rules {
    count: u32,
    exact: HashMap<Root, HashMap<Vec<u8>, Verdict>>,
    prefixes: HashMap<Root, Vec<(Vec<u8>, Verdict)>>,
    /// Rules of the form `//<hash>`, which do not reveal what they deny.
    sha2: HashMap<[u8; 32], Verdict>,
    blake3: HashMap<[u8; 32], Verdict>,
    legacy: HashMap<[u8; 32], Verdict>,
}

impl Rules {
    pub(super) fn len(&self) -> u32 {
        self.count
    }

    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Adds the rule on a line. Returns `None` if the line is neither a rule, a comment nor empty.
    pub(super) fn add(&mut self, line: &str) -> Option<()> {
        // Hints may follow the rule.
        let Some(rule) = line.split_whitespace().next().filter(|rule| !rule.starts_with('#')) else {
            return Some(());
        };
        let verdict = Verdict { rule: self.count, denies: !rule.starts_with('!') };
        let rule = rule.strip_prefix('!').unwrap_or(rule);
        match rule.strip_prefix("//") {
            Some(hash) if hash.len() <= MAX_ROOT => self.add_hash(hash, verdict)?,
            _ => match Start::of(rule)? {
                (Start::Cid(cid), path) => self.add_path(Root::Block(cid.hash().to_bytes()), path, verdict),
                (Start::Name(name), path) => self.add_path(Root::Name(name), path, verdict),
            },
        }
        self.count = self.count.saturating_add(1);
        Some(())
    }

    fn add_path(&mut self, root: Root, path: &str, verdict: Verdict) {
        let decoded = |path: &str| percent_decode_str(path.trim_matches('/')).collect();
        match path.strip_suffix('*') {
            Some(prefix) => self.prefixes.entry(root).or_default().push((decoded(prefix), verdict)),
            None => _ = self.exact.entry(root).or_default().insert(decoded(path), verdict),
        }
    }

    fn add_hash(&mut self, text: &str, verdict: Verdict) -> Option<()> {
        if let Ok(bytes) = HEXLOWER_PERMISSIVE.decode(text.as_bytes()) {
            self.legacy.insert(bytes.try_into().ok()?, verdict);
            return Some(());
        }
        let hash = Multihash::<32>::from_bytes(&Base::Base58Btc.decode(text).ok()?).ok()?;
        let hashes = match hash.code() {
            SHA2_256 => &mut self.sha2,
            BLAKE3 => &mut self.blake3,
            _ => return None,
        };
        hashes.insert(hash.digest().try_into().ok()?, verdict);
        Some(())
    }

    /// `codec` is that of the root's CID, if it is a block.
    pub(super) fn denies(&self, root: &Root, codec: u64, path: &[u8]) -> bool {
        let mut last = self.exact.get(root).and_then(|paths| paths.get(path));
        let prefixes = self.prefixes.get(root).into_iter().flatten();
        last =
            last.max(prefixes.rev().find(|(prefix, _)| path.starts_with(prefix)).map(|(_, verdict)| verdict));
        if !self.sha2.is_empty() || !self.blake3.is_empty() {
            let mut text = root.hashed_text().into_bytes();
            if !path.is_empty() {
                text.extend([b"/", path].concat());
            }
            last = last.max(self.sha2.get(digest(&SHA256, &text).as_ref()));
            last = last.max(self.blake3.get(blake3::hash(&text).as_bytes()));
        }
        if !self.legacy.is_empty() {
            for text in root.legacy_texts(codec) {
                last = last
                    .max(self.legacy.get(digest(&SHA256, &[text.as_bytes(), b"/", path].concat()).as_ref()));
            }
        }
        last.is_some_and(|verdict| verdict.denies)
    }
}

impl Root {
    fn hashed_text(&self) -> String {
        match self {
            Self::Block(hash) => Base::Base58Btc.encode(hash),
            Self::Name(IpnsName::Key(key)) => key.to_base58(),
            Self::Name(IpnsName::Domain(domain)) => format!("/ipns/{domain}"),
        }
    }

    fn legacy_texts(&self, codec: u64) -> Vec<String> {
        match self {
            // These rules name a whole CID, so asking for the same block with another codec would get around them.
            Self::Block(hash) => {
                let hash = Multihash::<128>::from_bytes(hash).unwrap_or_default();
                let codecs = UNIXFS_CODECS.into_iter().filter(|usual| *usual != codec).chain([codec]);
                let cids = codecs.map(|codec| CidGeneric::new_v1(codec, hash).to_bytes());
                cids.map(|cid| multibase::encode(Base::Base32Lower, cid)).collect()
            }
            Self::Name(IpnsName::Key(key)) => vec![IpnsName::cid_of(key).to_string()],
            Self::Name(IpnsName::Domain(domain)) => vec![domain.to_string()],
        }
    }
}
