//! Generates random content and random options.

use cluster_unixfs::{AddFlags, Attributes, Mtime, Options, OptionsError, SizeEstimate};
use rand::{Rng as _, RngExt as _, SeedableRng as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;
use std::fmt;

/// The Kubo daemon's import configuration, which applies to every `ipfs add`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Daemon {
    Default,
    SmallFolders,
    SmallFoldersByBlock,
    FoldersByCount,
}

impl Daemon {
    pub(crate) const ALL: [Self; 4] =
        [Self::SmallFolders, Self::SmallFoldersByBlock, Self::FoldersByCount, Self::Default];

    pub(crate) fn of(number: u64) -> Self {
        Self::ALL[(number % 4) as usize]
    }

    /// Returns the method for estimating a folder's size, and the size above which a folder is sharded.
    pub(crate) fn settings(self) -> (&'static str, usize) {
        match self {
            Self::Default => ("links", 256 << 10),
            Self::SmallFolders => ("links", 700),
            Self::SmallFoldersByBlock => ("block", 1_000),
            Self::FoldersByCount => ("disabled", 256 << 10),
        }
    }
}

/// A test case: the content to add, paired with the options for `ipfs add`.
pub(crate) struct Pair {
    pub(crate) daemon: Daemon,
    pub(crate) flags: AddFlags,
    /// `--mode` and `--mtime`, which apply to all entries.
    pub(crate) attributes: Attributes,
    /// Whether each entry keeps its own mode and mtime instead of using `attributes`.
    pub(crate) preserve: bool,
    /// `--wrap-with-directory`
    pub(crate) wrap: bool,
    /// The entries to add. Each folder precedes its children.
    pub(crate) entries: Vec<Entry>,
}

pub(crate) struct Entry {
    pub(crate) path: String,
    pub(crate) attributes: Attributes,
    pub(crate) content: Content,
}

pub(crate) enum Content {
    File(Vec<u8>),
    Symlink(String),
    Folder,
}

impl Pair {
    pub(crate) fn new(number: u64, daemon: Daemon) -> Self {
        let random = &mut ChaCha8Rng::seed_from_u64(number);
        let has_attributes = random.random_bool(0.2);
        let preserve = has_attributes && random.random_bool(0.5);
        let flags = flags(random, daemon, has_attributes);
        let attributes = if has_attributes && !preserve { attributes(random) } else { Attributes::default() };
        let entries = if random.random_bool(0.5) {
            let content = content(random, 400_000);
            vec![Entry { path: name(random), attributes: own_attributes(random), content }]
        } else {
            tree(random)
        };
        let wrap = random.random_bool(0.2);
        Self { daemon, flags, attributes, preserve, wrap, entries }
    }

    /// Returns the import options that result from this case's flags and the Kubo daemon's configuration.
    pub(crate) fn options(&self) -> Result<Options, OptionsError> {
        let mut options = self.flags.options()?;
        options.sharding.threshold = self.daemon.settings().1;
        Ok(options)
    }
}

fn flags(random: &mut ChaCha8Rng, daemon: Daemon, has_attributes: bool) -> AddFlags {
    const HASHES: &[&str] = &[
        "sha2-256",
        "sha2-256",
        "sha1",
        "sha2-512",
        "sha3",
        "sha3-224",
        "sha3-256",
        "sha3-384",
        "sha3-512",
        "dbl-sha2-256",
        "keccak-256",
        "keccak-512",
        "blake3",
        "shake-256",
        "blake2b-160",
        "blake2b-256",
        "blake2b-504",
        "blake2b-512",
        "blake2s-256",
        "md5",
        "keccak-224",
    ];
    let chunker = match random.random_range(0..9) {
        0 => "rabin".to_owned(),
        1 => format!("rabin-{}", random.random_range(48..100_000)),
        2 => {
            let min = random.random_range(16..3_000);
            let average = min + random.random_range(1..5_000);
            format!("rabin-{min}-{average}-{}", average + random.random_range(1..9_000))
        }
        3 => "buzhash".to_owned(),
        4 => format!("size-{}", random.random_range(65_000..300_000)),
        _ => format!("size-{}", random.random_range(300..5_000)),
    };
    let maybe = |random: &mut ChaCha8Rng, chance| random.random_bool(chance);
    let hash = maybe(random, 0.3).then(|| *HASHES.choose(random).unwrap());
    // Kubo rejects these hash functions only on first use, so it would accept them if all content were inlined.
    let is_refused = matches!(hash, Some("md5" | "keccak-224"));
    AddFlags {
        cid_version: maybe(random, 0.5).then(|| random.random_range(0..=1)),
        hash: hash.map(str::to_owned),
        raw_leaves: maybe(random, 0.3).then(|| random.random()),
        chunker: maybe(random, 0.8).then_some(chunker),
        trickle: maybe(random, 0.3),
        max_file_links: maybe(random, 0.5).then(|| random.random_range(2..20)),
        max_directory_links: match daemon {
            Daemon::FoldersByCount => Some(random.random_range(1..20)),
            _ => maybe(random, 0.1).then(|| random.random_range(1..20)),
        },
        max_hamt_fanout: maybe(random, 0.5).then(|| 8 << random.random_range(0..8)),
        inline: (!is_refused && maybe(random, 0.2)).then(|| random.random_range(0..=128)),
        has_attributes,
        skip_empty_dirs: maybe(random, 0.2),
        size_estimate: match daemon {
            Daemon::Default | Daemon::SmallFolders => SizeEstimate::Links,
            Daemon::SmallFoldersByBlock => SizeEstimate::Block,
            Daemon::FoldersByCount => SizeEstimate::Disabled,
        },
    }
}

/// Generates a random mode and mtime. Both are always set, as by Kubo's clients; without an mtime, Kubo would store a
/// date in 1970.
fn own_attributes(random: &mut ChaCha8Rng) -> Attributes {
    let mode = Some(random.random_range(0..0o777));
    let mtime = Some(mtime(random));
    Attributes { mode, mtime }
}

fn mtime(random: &mut ChaCha8Rng) -> Mtime {
    let seconds = random.random_range(-2_000_000_000..4_000_000_000);
    let nanos = if random.random() { random.random_range(0..1_000_000_000) } else { 0 };
    Mtime { seconds, nanos }
}

fn attributes(random: &mut ChaCha8Rng) -> Attributes {
    let mode = Some(random.random_range(1..0o777));
    let mtime = Some(mtime(random));
    match random.random_range(0..3) {
        0 => Attributes { mode, mtime: None },
        1 => Attributes { mode: None, mtime },
        _ => Attributes { mode, mtime },
    }
}

/// Generates random bytes, a repeated pattern or zeros, so that content-defined chunkers find many chunk boundaries in
/// some files and few in others.
fn content(random: &mut ChaCha8Rng, longest: usize) -> Content {
    let length = match random.random_range(0..8) {
        0 => 0,
        1..=3 => random.random_range(1..200),
        4..=6 => random.random_range(1..longest),
        _ => random.random_range(1..longest * 5),
    };
    let mut bytes = vec![0; length];
    match random.random_range(0..4) {
        0 => {}
        1 => {
            let period = random.random_range(1..5_000.min(length + 2));
            let mut pattern = vec![0; period];
            random.fill_bytes(&mut pattern);
            bytes.iter_mut().zip(pattern.iter().cycle()).for_each(|(byte, same)| *byte = *same);
        }
        _ => random.fill_bytes(&mut bytes),
    }
    if random.random_bool(0.05) { Content::Symlink("../a target".into()) } else { Content::File(bytes) }
}

fn name(random: &mut ChaCha8Rng) -> String {
    const LETTERS: &[char] = &['a', 'b', 'B', 'z', '0', '9', '-', '.', ' ', '+', '%', 'ł', '名', '🦀', '~'];
    let length = if random.random_bool(0.05) { 200 } else { random.random_range(1..12) };
    let mut name: String = (0..length).map(|_| *LETTERS.choose(random).unwrap()).collect();
    // Make sure that no name is `..`.
    name.push('n');
    name
}

/// Generates a random directory tree, listing each folder before its children.
fn tree(random: &mut ChaCha8Rng) -> Vec<Entry> {
    let folder = |path, random: &mut ChaCha8Rng| Entry {
        path,
        attributes: own_attributes(random),
        content: Content::Folder,
    };
    let top = name(random);
    let mut entries = vec![folder(top.clone(), random)];
    // Kubo expects a folder's entries to be contiguous, so generate the tree depth-first.
    let mut way = vec![top];
    let mut seen = std::collections::BTreeSet::new();
    let count = *[0, 1, 5, 30, 100].choose(random).unwrap();
    for _ in 0..count {
        while way.len() > 1 && random.random_bool(0.2) {
            way.pop();
        }
        let is_folder = random.random_bool(0.2) && way.len() < 6;
        let path = format!("{}/{}", way.last().unwrap(), name(random));
        if !seen.insert(path.clone()) {
            continue;
        }
        if is_folder {
            entries.push(folder(path.clone(), random));
            way.push(path);
        } else {
            let content = content(random, 3_000);
            entries.push(Entry { path, attributes: own_attributes(random), content });
        }
    }
    entries
}

impl fmt::Debug for Pair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{:?}, wrap: {}, preserve: {}, {:?}",
            self.daemon, self.wrap, self.preserve, self.attributes
        )?;
        writeln!(f, "{:?}", self.flags)?;
        for Entry { path, content, attributes } in &self.entries {
            let content = match content {
                Content::File(bytes) => format!("{} bytes", bytes.len()),
                Content::Symlink(target) => format!("to {target}"),
                Content::Folder => "folder".to_owned(),
            };
            writeln!(f, "{path:?}: {content}, {attributes:?}")?;
        }
        Ok(())
    }
}
