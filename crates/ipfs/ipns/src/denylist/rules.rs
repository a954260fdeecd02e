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
use cluster_unixfs::{HashFunction, LongCid};
use data_encoding::HEXLOWER_PERMISSIVE;
use percent_encoding::percent_decode_str;
use std::collections::HashMap;

/// The empty folder and the empty file, in their usual forms. Kubo skips rules for them too.
pub(super) const EMPTY: [&str; 7] = [
    "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn",
    "QmbFMke1KXqnYyBBWxB74N4c5SBnJMVAiMNRcGu6x1AwQH",
    "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku",
    "bafyreigbtj4x7ip5legnfznufuopl4sg4knzc2cof6duas4b3q2fy6swua",
    "baguqeeraiqjw7i2vwntyuekgvulpp2det2kpwt6cd7tx5ayqybqpmhfk76fa",
    "bafyaabakaieac",
    "bafkqaaa",
];

/// The codecs dag-pb and raw.
const UNIXFS_CODECS: [u64; 2] = [0x70, 0x55];

/// What a rule is about.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Root {
    /// The multihash of a CID.
    Block(Vec<u8>),
    Name(IpnsName),
    /// All content.
    Any,
}

/// What has become of a word.
pub(super) enum Added {
    Rule,
    /// It begins like a rule, but is none.
    Invalid,
    /// It is skipped, because it is about empty content.
    Empty,
    /// It names no CID, name or hash.
    Other,
}

/// Later rules compare as greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Verdict {
    line: u32,
    denies: bool,
}

type ByDigest = HashMap<Box<[u8]>, Verdict>;

#[derive(Default)]
pub(super) struct Rules {
    count: u32,
    exact: HashMap<Root, HashMap<Vec<u8>, Verdict>>,
    prefixes: HashMap<Root, Vec<(Vec<u8>, Verdict)>>,
    /// Rules of the form `//<multihash>`, which do not reveal what they deny: by the function's code and the digest's length.
    hashed: HashMap<(u64, usize), ByDigest>,
    legacy: HashMap<[u8; 32], Verdict>,
}

impl Verdict {
    /// Also returns the rule without its sign.
    fn of(word: &str, line: u32) -> (Self, &str) {
        let allowed = word.strip_prefix(['!', '+', '-']);
        (Self { line, denies: allowed.is_none() }, allowed.unwrap_or(word))
    }
}

impl Rules {
    pub(super) fn len(&self) -> u32 {
        self.count
    }

    /// Adds the first word of a line.
    pub(super) fn add(&mut self, word: &str, line: u32) -> Added {
        let (verdict, rule) = Verdict::of(word, line);
        let forms = [
            ("/ipld/", "/ipfs/"),
            ("ipfs://", "/ipfs/"),
            ("ipns://", "/ipns/"),
            ("/ipfs/", "/ipfs/"),
            ("/ipns/", "/ipns/"),
        ];
        let path =
            forms.iter().find_map(|(form, usual)| Some(format!("{usual}{}", rule.strip_prefix(form)?)));
        let is_cid = || (20..=MAX_ROOT).contains(&rule.len()) && rule.parse::<LongCid>().is_ok();
        let added = match (rule.strip_prefix("//"), path) {
            // A letter of another code page, which no path has.
            _ if rule.starts_with('/') && rule.contains(char::REPLACEMENT_CHARACTER) => None,
            (Some(hash), _) => self.add_hash(hash, verdict),
            (_, Some(path)) if path.split('/').nth(2).is_some_and(|root| EMPTY.contains(&root)) => {
                return Added::Empty;
            }
            (_, Some(path)) => Start::of(&path).map(|(start, below)| match start {
                Start::Cid(cid) => self.add_path(Root::Block(cid.hash().to_bytes()), below, verdict),
                Start::Name(name) => self.add_path(Root::Name(name), below, verdict),
            }),
            _ if is_cid() && !rule.contains('/') => {
                return self.add(&format!("{}/ipfs/{rule}", if verdict.denies { "" } else { "!" }), line);
            }
            _ => return Added::Other,
        };
        self.count += u32::from(added.is_some());
        added.map_or(Added::Invalid, |()| Added::Rule)
    }

    /// Adds a word as a path below any CID or name. Returns false if it is none.
    pub(super) fn add_for_any_root(&mut self, word: &str, line: u32) -> bool {
        let (verdict, path) = Verdict::of(word, line);
        let is_path = path.contains(char::is_alphanumeric) && !path.contains(char::REPLACEMENT_CHARACTER);
        if is_path {
            self.add_path(Root::Any, path, verdict);
            self.count += 1;
        }
        is_path
    }

    fn add_path(&mut self, root: Root, path: &str, verdict: Verdict) {
        // Kubo reads a plus as a space.
        if path.contains('+') {
            self.add_path(root.clone(), &path.replace('+', " "), verdict);
        }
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
        let bytes = Base::Base58Btc.decode(Some(text).filter(|text| text.len() <= MAX_ROOT)?).ok()?;
        let hash = Multihash::<64>::from_bytes(&bytes).ok()?;
        let function = HashFunction::from_code(hash.code()).ok()?;
        let digest = hash.digest();
        (!digest.is_empty() && function.output(b"", digest.len()).len() == digest.len()).then(|| {
            self.hashed.entry((hash.code(), digest.len())).or_default().insert(digest.into(), verdict);
        })
    }

    /// Returns `None` if no rule matches. `codec` is that of the root's CID, if it is a block.
    pub(super) fn denies(&self, root: &Root, codec: u64, path: &[u8]) -> Option<bool> {
        let mut last = None;
        for root in [root].into_iter().chain((!path.is_empty()).then_some(&Root::Any)) {
            last = last.max(self.exact.get(root).and_then(|paths| paths.get(path)));
            let prefixes = self.prefixes.get(root).into_iter().flatten().rev();
            last = last
                .max({ prefixes }.find(|(prefix, _)| path.starts_with(prefix)).map(|(_, verdict)| verdict));
        }
        for ((code, length), digests) in &self.hashed {
            let mut text = root.hashed_text().into_bytes();
            if !path.is_empty() {
                text.extend([b"/", path].concat());
            }
            let digest = HashFunction::from_code(*code).map(|function| function.output(&text, *length));
            last = last.max(digest.ok().and_then(|digest| digests.get(&digest[..])));
        }
        if !self.legacy.is_empty() {
            for text in root.legacy_texts(codec) {
                let digest = HashFunction::SHA2_256.output(&[text.as_bytes(), b"/", path].concat(), 32);
                last = last.max(self.legacy.get(&digest[..]));
            }
        }
        last.map(|verdict| verdict.denies)
    }
}

impl Root {
    fn hashed_text(&self) -> String {
        match self {
            Self::Block(hash) => Base::Base58Btc.encode(hash),
            Self::Name(IpnsName::Key(key)) => key.to_base58(),
            Self::Name(IpnsName::Domain(domain)) => format!("/ipns/{domain}"),
            Self::Any => String::new(),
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
            Self::Any => Vec::new(),
        }
    }
}
