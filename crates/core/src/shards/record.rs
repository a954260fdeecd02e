//! A row of the table `ShardRecords`.

use crate::{
    Cid, PeerId, Pin, PinKey, PinKind, PinOptions, UnixMillis,
    claims::Owner,
    metric::UnixNanos,
    pinset::{RowReader, RowWriter},
    ports::consensus::Etag,
    tables::{Row, ShardRecords, Version, Write},
};

const VERSION: u8 = 1;

/// How far a sharded root is. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// A client is sending the content. The root is not known yet.
    Uploading = 0,
    /// That has broken off. The shards wait for the client to try again.
    Interrupted = 1,
    /// A job is cutting the content below a known root.
    Splitting = 2,
    /// The upload is given up.
    Abandoned = 3,
    /// The shards cover the content.
    Complete = 4,
    /// The same, until a whole pin of the root has its copies.
    Joining = 5,
    /// A later record or a whole pin keeps the content.
    Replaced = 6,
    /// It was unpinned, or has expired.
    Removed = 7,
}

impl State {
    const ALL: [Self; 8] = [
        Self::Uploading,
        Self::Interrupted,
        Self::Splitting,
        Self::Abandoned,
        Self::Complete,
        Self::Joining,
        Self::Replaced,
        Self::Removed,
    ];

    /// A record never goes back to a lower phase, whatever the clocks say.
    fn phase(self) -> u8 {
        match self {
            Self::Uploading | Self::Interrupted | Self::Splitting => 0,
            Self::Abandoned => 1,
            Self::Complete | Self::Joining => 2,
            Self::Replaced | Self::Removed => 3,
        }
    }

    /// Returns whether its claims are to end.
    pub fn has_ended(self) -> bool {
        matches!(self, Self::Abandoned | Self::Replaced | Self::Removed)
    }
}

/// What is known once the shards cover the content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Layout {
    /// The pin that lists the shards.
    pub manifest: Cid,
    /// The shard with the root block, where a read begins.
    pub top: Cid,
    /// The number of shards, and one for the manifest.
    pub parts: u64,
    /// Their bytes.
    pub bytes: u64,
}

/// One upload or pin of a sharded root.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// Random, and never 0.
    pub id: u64,
    /// How far it is.
    pub state: State,
    /// When it was made. Of two records of one root, the later one counts.
    pub created: UnixMillis,
    /// When the root was first pinned. `None` until the record has met an earlier pin, or was edited.
    pub first_pinned: Option<UnixNanos>,
    /// When its state or its options last changed.
    pub changed: UnixMillis,
    /// The peer that does what is left to do, for as long as it runs.
    pub worker: PeerId,
    /// `None` during an upload.
    pub root: Option<Cid>,
    /// With factors and the size of a shard. `pin_update` names the earlier version.
    pub options: PinOptions,
    /// `None` until it is complete.
    pub layout: Option<Layout>,
    /// Whether its claims match the last change, and what it replaces is released.
    pub is_settled: bool,
    /// Why the last attempt to split the content has failed.
    pub problem: String,
}

impl Record {
    /// Makes the record of an upload that begins.
    pub fn new(id: u64, worker: PeerId, options: PinOptions, now: UnixMillis) -> Self {
        Self {
            id: id.max(1),
            state: State::Uploading,
            created: now,
            first_pinned: None,
            changed: now,
            worker,
            root: None,
            options,
            layout: None,
            is_settled: false,
            problem: String::new(),
        }
    }

    /// Returns the version with which `worker` changes the state or the options. It wins over this one.
    #[must_use]
    pub fn changed_to(&self, state: State, worker: PeerId, now: UnixMillis) -> Self {
        let changed = now.max(UnixMillis(self.changed.0.saturating_add(1)));
        Self { state, changed, worker, is_settled: false, problem: String::new(), ..self.clone() }
    }

    /// Returns a new record of the same shards. One that has ended never comes back, because its end wins each merge.
    #[must_use]
    pub fn revived(&self, id: u64, worker: PeerId, now: UnixMillis) -> Self {
        let options = PinOptions { pin_update: None, ..self.options.clone() };
        Self {
            state: State::Complete,
            root: self.root,
            layout: self.layout,
            first_pinned: Some(self.pin_created()),
            ..Self::new(id, worker, options, now)
        }
    }

    /// Returns the owner of its claims.
    pub fn owner(&self) -> Owner {
        Owner::of_shard_record(self.id)
    }

    /// Returns whether it is the later of two records.
    pub fn is_later_than(&self, other: &Self) -> bool {
        (self.created, self.id) > (other.created, other.id)
    }

    /// Returns whether it keeps its root, or is about to.
    pub fn is_live(&self) -> bool {
        self.root.is_some() && !self.state.has_ended()
    }

    /// Returns the entry that listings have for it; `None` during an upload.
    pub fn to_pin(&self) -> Option<Pin> {
        Some(self.pin_of(self.root?))
    }

    fn pin_created(&self) -> UnixNanos {
        self.first_pinned.unwrap_or(UnixNanos::from_millis(self.created))
    }

    fn pin_of(&self, root: Cid) -> Pin {
        Pin {
            kind: PinKind::Meta,
            reference: self.layout.map(|layout| layout.manifest),
            options: self.options.clone(),
            timestamp: Some(self.changed.seconds()),
            created: Some(self.pin_created()),
            ..Pin::new(root)
        }
    }

    /// Returns the tag for conditional requests.
    pub fn etag(&self) -> Etag {
        Etag::of(&RowWriter::new(VERSION).int(self.id).int(self.changed.0).finish())
    }

    /// Returns whether its expiry has passed.
    pub fn is_expired_at(&self, now: UnixMillis) -> bool {
        self.options.expire_at.is_some_and(|at| at.millis() < now)
    }

    pub(super) fn key(id: u64) -> String {
        format!("{id:016x}")
    }

    /// Returns the write that stores it.
    pub fn to_write(&self) -> Write {
        Write::put::<ShardRecords>(&Self::key(self.id), self)
    }

    /// Returns the write that deletes it.
    pub fn to_deletion(&self) -> Write {
        Write::delete::<ShardRecords>(&Self::key(self.id))
    }
}

impl Row for Record {
    fn encode(&self) -> Vec<u8> {
        let row =
            RowWriter::new(VERSION).byte(self.state as u8).int(self.changed.0).byte(self.is_settled.into());
        let row = row
            .int(self.id)
            .int(self.created.0)
            .bytes(&self.worker.to_bytes())
            .bytes(self.problem.as_bytes());
        let row = row.bytes(&self.root.map(|root| root.to_bytes()).unwrap_or_default());
        let row = match self.layout {
            Some(Layout { manifest, top, parts, bytes }) => {
                row.byte(1).bytes(&manifest.to_bytes()).bytes(&top.to_bytes()).int(parts).int(bytes)
            }
            None => row.byte(0),
        };
        let pin =
            Pin { options: self.options.clone(), created: self.first_pinned, ..Pin::new(Cid::default()) };
        row.bytes(&pin.encode()).finish()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (mut row, cid) = (RowReader::new(bytes, VERSION)?, |bytes: &[u8]| Cid::try_from(bytes).ok());
        let state = *State::ALL.get(usize::from(row.byte()?))?;
        let (changed, is_settled, id) = (UnixMillis(row.int()?), row.byte()? != 0, row.int()?);
        let (created, worker) = (UnixMillis(row.int()?), PeerId::from_bytes(row.bytes()?).ok()?);
        let (problem, root) = (str::from_utf8(row.bytes()?).ok()?.to_owned(), cid(row.bytes()?));
        let layout = match row.byte()? {
            0 => None,
            _ => Some(Layout {
                manifest: cid(row.bytes()?)?,
                top: cid(row.bytes()?)?,
                parts: row.int()?,
                bytes: row.int()?,
            }),
        };
        let Pin { options, created: first_pinned, .. } =
            Pin::decode(&PinKey::from_cid(&Cid::default()), row.bytes()?).ok()?;
        (id != 0).then_some(Self {
            id,
            state,
            created,
            first_pinned,
            changed,
            worker,
            root,
            options,
            layout,
            is_settled,
            problem,
        })
    }
}

/// A deletion wins, then the higher phase, then the later change. What a job notes keeps the time of the change that it is about,
/// so it loses to whatever a user does meanwhile.
pub(crate) fn merge(ours: &mut Version, theirs: Version) {
    let rank = |version: &Version| {
        let record = Record::decode(&version.val).map(|it| (it.state.phase(), it.changed, it.is_settled));
        (version.val.is_empty(), record, version.marker, version.val.clone())
    };
    if rank(&theirs) > rank(ours) {
        *ours = theirs;
    }
}
