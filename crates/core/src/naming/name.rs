//! A name and its versions. Every part only grows in some order, so copies that were changed apart can be merged.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

use zeroize::Zeroize;

use crate::{
    Cid, Metadata, PeerId, UnixMillis,
    claims::{ClaimId, Label, Owner},
};

/// A name that the cluster publishes or follows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Name {
    /// Whose it is.
    pub owner: Owner,
    /// What the owner calls it.
    pub label: Label,
    /// Its public key; `None` if it is followed.
    pub key: Option<PeerId>,
    /// Whether it exists.
    pub life: Life,
    /// How it is kept.
    pub settings: Settings,
    /// The versions, each with whether the operator has taken its content down. A merge would bring a deleted entry back, so
    /// one that has got a new number stays under the old one too. [`Name::kept`] leaves those out.
    pub versions: BTreeMap<Version, bool>,
    /// The [place](Version::place) below which versions are dropped.
    pub(super) floor: (u64, UnixMillis),
    /// The newest record that was signed elsewhere.
    pub ahead: Ahead,
    /// The highest sequence number that may have been signed after a backup that was restored. Only the next version skips to
    /// it, so that a later record that still exists wins over the restored one.
    pub reserved: u64,
    /// The newest version that was signed elsewhere, or set in DNS.
    pub found: Option<Found>,
    /// When the cause was noted that keeps it from being up to date, and that cause. It is empty if all is well.
    pub problem: (UnixMillis, String),
}

/// When a name was made or removed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Life {
    /// That time.
    pub since: UnixMillis,
    /// `None` once it is removed. The row stays, so that the sequence goes on if the key comes back.
    pub secret: Option<Secret>,
}

/// A private key in the encoding of libp2p. That of a followed name is empty.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Secret(pub Vec<u8>);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

impl Drop for Secret {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}

/// What the owner has chosen.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Settings {
    /// When.
    pub changed: UnixMillis,
    /// How many versions stay pinned.
    pub keep: u64,
    /// For how long a record is valid.
    pub lifetime: Duration,
    /// For how long a record may be cached. A followed name is looked up this often.
    pub ttl: Duration,
    /// The replication factors of new versions; 0 for the owner's default.
    pub replication: (i32, i32),
    /// The name of their pins; empty for the label.
    pub pin_name: String,
    /// The metadata of their pins.
    pub metadata: Metadata,
}

/// What a name has stood for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    /// The sequence number of its record; 0 for a DNSLink.
    pub sequence: u64,
    /// When it was made. Of two with one sequence number, the later one counts.
    pub time: UnixMillis,
    /// Its content.
    pub cid: Cid,
    /// The request of the claim that keeps it.
    pub claim: u64,
    /// The version that it has brought back, if it is a roll-back.
    pub restores: Option<u64>,
    /// The user or token that made it.
    pub by: String,
}

impl Version {
    /// Returns what orders versions.
    pub fn place(&self) -> (u64, UnixMillis) {
        (self.sequence, self.time)
    }
}

/// What matters of a record that this cluster has not signed, or does not remember.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ahead {
    /// Its sequence number.
    pub sequence: u64,
    /// When it expires.
    pub until: UnixMillis,
}

/// A version that a lookup has found. It becomes current once it has its copies.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Found {
    /// The version.
    pub version: Version,
    /// The records that lead to it, each with its key.
    pub records: Vec<(PeerId, Vec<u8>)>,
}

impl Name {
    /// Makes a name without versions. Without a `key`, it is followed.
    pub fn new(owner: Owner, label: Label, key: Option<(PeerId, Secret)>, now: UnixMillis) -> Self {
        let (key, secret) = key.unzip();
        Self {
            owner,
            label,
            key,
            life: Life { since: now, secret: Some(secret.unwrap_or_default()) },
            settings: Settings {
                changed: now,
                keep: if key.is_some() { 10 } else { 1 },
                lifetime: Duration::from_hours(48),
                ttl: Duration::from_mins(if key.is_some() { 1 } else { 5 }),
                replication: (0, 0),
                pin_name: String::new(),
                metadata: Metadata::new(),
            },
            versions: BTreeMap::new(),
            floor: Default::default(),
            ahead: Ahead::default(),
            reserved: 0,
            found: None,
            problem: Default::default(),
        }
    }

    /// Returns the key of its row. Two peers that are apart can give one label two keys, and neither may get lost.
    pub fn row_key(&self) -> String {
        format!(
            "{}/{} {}",
            self.owner.as_str(),
            self.label,
            self.key.map(PeerId::to_base58).unwrap_or_default()
        )
    }

    /// Returns whether it has not been removed.
    pub fn exists(&self) -> bool {
        self.life.secret.is_some()
    }

    /// Returns whether it is followed without a path. The copies of a part say nothing about the rest.
    pub fn is_followed_whole(&self) -> bool {
        self.label.as_str().strip_prefix("/ipns/").is_some_and(|rest| !rest.contains('/'))
    }

    /// Returns what it stands for now.
    pub fn current(&self) -> Option<&Version> {
        self.versions.keys().next_back().filter(|_| self.exists())
    }

    /// Lists the kept versions, newest first, each under its latest number.
    pub fn kept(&self) -> impl Iterator<Item = (&Version, &bool)> {
        let mut seen = BTreeSet::new();
        self.versions.iter().rev().filter(move |(version, _)| seen.insert((version.cid, version.claim)))
    }

    /// Lists the kept versions that have the number of an earlier one. Peers that publish at once cannot avoid that.
    fn repeating_a_number(&self) -> Vec<&Version> {
        let kept = Vec::from_iter(self.kept().map(|(version, _)| version));
        kept.windows(2).filter(|pair| pair[0].sequence == pair[1].sequence).map(|pair| pair[0]).collect()
    }

    /// Returns whether it is published, and two kept versions have the same number.
    pub fn repeats_a_number(&self) -> bool {
        self.key.is_some() && self.exists() && !self.repeating_a_number().is_empty()
    }

    /// Gives the numbers from `first` on to the versions that repeat one, and to the current version.
    pub fn renumber(&mut self, first: u64) {
        let moving = self.repeating_a_number().into_iter().chain(self.current());
        // By the places that they were published with, so that a renumbering never wins over a concurrent publication.
        let first_place = |version: &Version| {
            let same =
                self.versions.keys().find(|other| (other.cid, other.claim) == (version.cid, version.claim));
            same.unwrap_or(version).place()
        };
        let moving = BTreeSet::from_iter(moving.map(|version| (first_place(version), version.clone())));
        for (sequence, (_, version)) in (first..).zip(moving) {
            let is_withdrawn = self.versions[&version];
            self.versions.insert(Version { sequence, ..version }, is_withdrawn);
        }
    }

    /// Gives the version with this `claim` the number that it has in a `later` copy of the name.
    pub fn take_number_of(&mut self, claim: ClaimId, later: &Self) {
        let own = later.kept().find(|(version, _)| (version.cid, version.claim) == claim);
        self.versions.extend(own.map(|(version, is_withdrawn)| (version.clone(), *is_withdrawn)));
    }

    /// Returns the found version that is still to become current.
    pub fn fetching(&self) -> Option<&Version> {
        let found = &self.found.as_ref().filter(|_| self.exists())?.version;
        let is_newer = |current: &Version| match self.key {
            Some(_) => found.sequence > current.sequence,
            None => found.place() > current.place(),
        };
        (found.place() >= self.floor && self.current().is_none_or(is_newer)).then_some(found)
    }

    /// Returns the CID and the request of each claim that it needs.
    pub fn claims(&self) -> BTreeSet<(Cid, u64)> {
        let kept = self.versions.keys().filter(|_| self.exists()).chain(self.fetching());
        kept.map(|version| (version.cid, version.claim)).collect()
    }

    /// Returns the highest sequence number that is known to have been signed.
    pub fn sequence(&self) -> u64 {
        self.versions.keys().next_back().map_or(self.floor.0, |last| last.sequence).max(self.ahead.sequence)
    }

    /// Returns whether a record from elsewhere wins over that of the current version.
    pub fn is_overtaken(&self) -> bool {
        self.current().is_some_and(|current| self.ahead.sequence > current.sequence)
    }

    /// Returns whether the current sequence number was signed with two values.
    pub fn is_tied(&self) -> bool {
        self.current().is_some_and(|current| {
            self.versions.keys().any(|other| other.sequence == current.sequence && other.cid != current.cid)
        })
    }

    /// Returns `now`, or a later time if another peer's clock was ahead.
    pub fn next_time(&self, now: UnixMillis) -> UnixMillis {
        let versions = self.versions.keys().chain(self.found.iter().map(|found| &found.version));
        let others = [self.floor.1, self.life.since, self.settings.changed, self.problem.0];
        versions
            .map(|version| version.time)
            .chain(others)
            .fold(now, |next, time| next.max(UnixMillis(time.0.saturating_add(1))))
    }

    /// Returns the version to which a roll-back leads. Without a number, each roll-back goes one further back.
    pub fn earlier(&self, sequence: Option<u64>) -> Option<&Version> {
        if let Some(sequence) = sequence {
            // The number that a publisher was told still works, unless another version has kept it.
            let kept = self.kept().map(|(version, _)| version).filter(|version| version.sequence == sequence);
            return kept.last().or_else(|| self.versions.keys().find(|version| version.sequence == sequence));
        }
        let current = self.current()?;
        let last = current.restores.unwrap_or(current.sequence);
        let usable = self.kept().filter(|(_, is_withdrawn)| !**is_withdrawn);
        usable
            .map(|(version, _)| version)
            .find(|version| version.sequence <= last && version.cid != current.cid)
    }

    /// Drops the oldest versions beyond those to keep.
    pub fn trim(&mut self) {
        let keep = self.settings.keep.max(1) as usize;
        let places = Vec::from_iter(self.kept().map(|(version, _)| version.place()));
        if places.len() > keep {
            self.raise_floor(places[keep - 1]);
        }
    }

    /// Drops all versions, and keeps the key.
    pub fn drop_versions(&mut self, now: UnixMillis) {
        let found = self.found.as_ref().map_or(0, |found| found.version.sequence);
        self.raise_floor((self.sequence().max(found), self.next_time(now)));
    }

    /// Drops the key and all versions.
    pub fn remove(&mut self, now: UnixMillis) {
        let since = self.next_time(now);
        self.drop_versions(now);
        self.life = Life { since, secret: None };
    }

    /// Takes in another copy of this name.
    pub fn merge(&mut self, other: Self) {
        fn raise<T: Ord>(ours: &mut T, theirs: T) {
            if theirs > *ours {
                *ours = theirs;
            }
        }
        raise(&mut self.life, other.life);
        raise(&mut self.settings, other.settings);
        raise(&mut self.ahead, other.ahead);
        raise(&mut self.reserved, other.reserved);
        raise(&mut self.found, other.found);
        raise(&mut self.problem, other.problem);
        for (version, is_withdrawn) in other.versions {
            *self.versions.entry(version).or_default() |= is_withdrawn;
        }
        self.raise_floor(other.floor);
    }

    fn raise_floor(&mut self, to: (u64, UnixMillis)) {
        self.floor = self.floor.max(to);
        self.versions.retain(|version, _| version.place() >= self.floor);
    }
}
