//! A row of the table `ShardRecords`.

use super::{Form, Intent, Wish, row::VERSION};
use crate::{
    Cid, PeerId, Pin, PinKind, PinOptions, ReplicationFactors, UnixMillis, UnixSeconds,
    claims::{Claim, Owner},
    metric::UnixNanos,
    pinset::RowWriter,
    ports::consensus::Etag,
    tables::{ShardRecords, Write},
};

/// How far a sharded root is. Once the root is known, that follows from the intent and the layout. The numbers are stored.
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
    pub(super) const ALL: [Self; 8] = [
        Self::Uploading,
        Self::Interrupted,
        Self::Splitting,
        Self::Abandoned,
        Self::Complete,
        Self::Joining,
        Self::Replaced,
        Self::Removed,
    ];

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
    /// `None` during an upload.
    pub root: Option<Cid>,
    /// When it was made.
    pub created: UnixMillis,
    /// Whether it is no pin of the operator, and only serves [tenants and names](crate::claims::Claim::depends_on_shards).
    pub is_derived: bool,
    /// What users want. All fields below it are the job's.
    pub intent: Intent,
    /// Those of the last wish, or of the upload.
    pub options: PinOptions,
    /// That of the last wish.
    pub first_pinned: Option<UnixNanos>,
    /// How far it is.
    pub state: State,
    /// When its state or its intent last changed.
    pub changed: UnixMillis,
    /// The peer that does what is left to do, for as long as it runs.
    pub worker: PeerId,
    /// `None` until it is complete.
    pub layout: Option<Layout>,
    /// Whether its claims match the last change, and what it replaces is released.
    pub is_settled: bool,
    /// Whether an import has made it, and its shards may still be pins of the operator.
    pub is_imported: bool,
    /// Whether it was still an upload in the backup that it comes from. That upload may have ended well, so no time ends it.
    pub is_restored_upload: bool,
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
            is_derived: false,
            is_imported: false,
            is_restored_upload: false,
            intent: Intent::default(),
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

    /// Returns the next version, on which `worker` works. Its intent is the same.
    #[must_use]
    pub fn progressed(&self, state: State, worker: PeerId, now: UnixMillis) -> Self {
        let changed = now.max(UnixMillis(self.changed.0.saturating_add(1)));
        let next = Self { state, changed, worker, is_settled: false, problem: String::new(), ..self.clone() };
        next.following_intent()
    }

    /// Returns the version with a new `wish`, which replaces those that this one has. The root must be known.
    #[must_use]
    pub fn edited(&self, wish: Wish, worker: PeerId, now: UnixMillis) -> Self {
        let mut next = self.progressed(self.state, worker, now);
        next.intent.clear(self.changed);
        next.intent.add(wish, worker, next.changed);
        next.following_intent()
    }

    /// Returns the version without the wishes that this one has, in the `state` that says why. An edit that it has not seen
    /// brings the record back.
    #[must_use]
    pub fn ended(&self, state: State, worker: PeerId, now: UnixMillis) -> Self {
        let mut cleared = self.clone();
        cleared.intent.clear(self.changed);
        cleared.progressed(state, worker, now)
    }

    /// Returns the version that expires later. Unlike an edit, that brings no removed root back.
    #[must_use]
    pub fn postponed(&self, expire_at: Option<UnixSeconds>) -> Self {
        self.amended(|wish| wish.options.expire_at = expire_at)
    }

    /// Returns the version that keeps its shards after all, because the whole pin that was to replace them is gone.
    #[must_use]
    pub fn kept_in_shards(&self) -> Self {
        self.amended(|wish| wish.form = Form::Shards)
    }

    /// Returns the version with what it would have kept of the `unseen` pin, had its author known that. It must weaken that pin,
    /// unless the `form` is a greater one.
    #[must_use]
    pub fn inheriting_from(&self, unseen: &Pin, form: Form) -> Self {
        self.amended(|wish| *wish = Wish { is_upload: wish.is_upload, ..self.wish_after(unseen, form) })
    }

    /// Returns the wish with the labels of the `unseen` pin, and the stronger options of both.
    pub fn wish_after(&self, unseen: &Pin, form: Form) -> Wish {
        let kept = unseen.strengthened_by(&self.pin_of(unseen.cid));
        Wish { first_pinned: Some(unseen.created_at()), ..self.wish_for(form, kept.options) }
    }

    /// Returns whether `whole` is this record's pin in the other form, with an edit that is later than the wish.
    pub fn is_edited_before(&self, whole: &Pin) -> bool {
        let is_same_pin = whole.kind == PinKind::Data && whole.created_at() == self.pin_created();
        is_same_pin && whole.timestamp > Some(self.edited_at().seconds())
    }

    fn amended(&self, change: impl FnOnce(&mut Wish)) -> Self {
        let mut amended = self.clone();
        amended.intent.amend(change);
        amended.progressed(self.state, self.worker, self.changed)
    }

    /// Sets the fields that follow from the intent.
    pub(super) fn following_intent(self) -> Self {
        let Some(Wish { form, options, first_pinned, .. }) = self.intent.wish().cloned() else {
            return if self.is_live() { Self { state: State::Removed, ..self } } else { self };
        };
        let state = match (form, self.layout) {
            (Form::Whole, _) => State::Joining,
            (Form::Shards | Form::AsBefore, Some(_)) => State::Complete,
            (Form::Shards | Form::AsBefore, None) => State::Splitting,
        };
        Self { state, options, first_pinned, ..self }
    }

    /// Returns the form of the last wish.
    pub fn form(&self) -> Form {
        self.last_wish().form
    }

    /// Returns the form of a change that leaves the root in shards without asking for that.
    pub fn unchanged_form(&self) -> Form {
        if self.form() == Form::AsBefore { Form::AsBefore } else { Form::Shards }
    }

    pub(super) fn last_wish(&self) -> Wish {
        let former = || Wish {
            form: Form::Shards,
            options: self.options.clone(),
            first_pinned: self.first_pinned,
            is_upload: false,
        };
        self.intent.wish().cloned().unwrap_or_else(former)
    }

    /// Returns the wish for `form` and `options`, by a user who knows this record. The size of a shard and the earlier version stay.
    pub fn wish_for(&self, form: Form, options: PinOptions) -> Wish {
        let PinOptions { shard_size, pin_update, .. } = self.options;
        let options = PinOptions { shard_size, pin_update, ..options };
        Wish { form, options, first_pinned: Some(self.pin_created()), is_upload: false }
    }

    /// Returns a new record of the same shards, with these `options`.
    #[must_use]
    pub fn revived(&self, id: u64, options: PinOptions, worker: PeerId, now: UnixMillis) -> Self {
        let options = PinOptions { pin_update: None, ..options };
        let record =
            Self { root: self.root, layout: self.layout, ..Self::new(id, worker, options.clone(), now) };
        record.edited(
            Wish { form: Form::Shards, options, first_pinned: Some(self.pin_created()), is_upload: false },
            worker,
            now,
        )
    }

    /// Returns the record by which shards with these `factors` are placed and claimed. It is not to be stored.
    #[must_use]
    pub fn with_factors(&self, factors: ReplicationFactors) -> Self {
        Self { options: PinOptions { replication: factors, ..self.options.clone() }, ..self.clone() }
    }

    /// Returns whether `other` is this record with the same intent and progress, apart from what a job notes.
    pub fn is_same_version(&self, other: &Self) -> bool {
        (self.id, self.changed, &self.intent) == (other.id, other.changed, &other.intent)
    }

    fn edited_at(&self) -> UnixMillis {
        self.intent.edited().unwrap_or(self.changed)
    }

    /// Returns the owner of its claims.
    pub fn owner(&self) -> Owner {
        Owner::of_shard_record(self.id)
    }

    /// Orders the records of a root. The greatest live one keeps it, and replaces the others. The operator's serve tenants and names too.
    pub fn rank(&self) -> impl Ord + use<> {
        (!self.is_derived, self.created, self.id)
    }

    /// Returns whether it has the greater [rank](Record::rank).
    pub fn is_later_than(&self, other: &Self) -> bool {
        self.rank() > other.rank()
    }

    /// Returns whether it keeps its root, or is about to.
    pub fn is_live(&self) -> bool {
        self.root.is_some() && !self.state.has_ended()
    }

    /// Returns whether listings show the stored pin in its place: it is derived, and somebody has a pin `on_root` that needs no shards.
    pub(super) fn yields_to(&self, on_root: &[Claim]) -> bool {
        let is_other_pin =
            |claim: &Claim| claim.is_live() && !claim.depends_on_shards() && claim.owner != self.owner();
        self.is_derived && on_root.iter().any(is_other_pin)
    }

    /// Returns the entry that listings have for it; `None` during an upload.
    pub fn to_pin(&self) -> Option<Pin> {
        Some(self.pin_of(self.root?))
    }

    pub(super) fn pin_created(&self) -> UnixNanos {
        self.first_pinned.unwrap_or(UnixNanos::from_millis(self.created))
    }

    fn pin_of(&self, root: Cid) -> Pin {
        Pin {
            kind: PinKind::Meta,
            reference: self.layout.map(|layout| layout.manifest),
            options: PinOptions { user_allocations: Vec::new(), ..self.options.clone() },
            timestamp: Some(self.edited_at().seconds()),
            created: Some(self.pin_created()),
            is_claimed: self.is_derived,
            ..Pin::new(root)
        }
    }

    /// Returns the tag for conditional requests.
    pub fn etag(&self) -> Etag {
        let edit = RowWriter::new(VERSION).int(self.id).int(self.edited_at().0);
        // An amendment changes the options, and not the time.
        Etag::of(&edit.raw(&self.last_wish().encode()).finish())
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
