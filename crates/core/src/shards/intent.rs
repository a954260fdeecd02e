//! What users want of a sharded root. It merges as a pin does: an edit beats a removal that had not seen it.

use crate::{
    Cid, PeerId, Pin, PinKey, PinOptions, UnixMillis,
    metric::UnixNanos,
    pinset::{RowReader, RowWriter},
};
use std::collections::BTreeMap;

/// The author of an edit that a row of 0.6.0 stands for.
const UNKNOWN_AUTHOR: u64 = 0;

/// How the content of a root is to be kept. The numbers are stored. An [amendment](Intent::amend) may only raise them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Form {
    /// In shards, unless a whole pin turns up that is older. An upload asks for this if it knows of no pin.
    AsBefore = 0,
    /// As a whole pin. The shards stay until that has its copies.
    Whole = 1,
    /// In shards.
    Shards = 2,
}

/// What one pin or edit has asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wish {
    /// The form.
    pub form: Form,
    /// With factors and the size of a shard. `pin_update` names the earlier version.
    pub options: PinOptions,
    /// When the root was first pinned. `None` if its author knew of no earlier pin.
    pub first_pinned: Option<UnixNanos>,
    /// Whether an upload has made it. That names no CID, and so weakens no concurrent edit.
    pub is_upload: bool,
}

/// Is added to the stored form of a wish that [is an upload's](Wish::is_upload).
const OF_UPLOAD: u8 = 0x80;

impl Wish {
    /// Encodes the options and the time.
    pub(super) fn encode(&self) -> Vec<u8> {
        // An encoded pin has no `user_allocations`.
        let named = self.options.user_allocations.clone();
        Pin { created: self.first_pinned, named, ..self.to_pin() }.encode()
    }

    pub(super) fn decode(form: Form, bytes: &[u8]) -> Option<Self> {
        let pin = Pin::decode(&PinKey::from_cid(&Cid::default()), bytes).ok()?;
        Some(Self {
            form,
            options: PinOptions { user_allocations: pin.named, ..pin.options },
            first_pinned: pin.created,
            is_upload: false,
        })
    }

    fn to_pin(&self) -> Pin {
        Pin { options: self.options.clone(), ..Pin::new(Cid::default()) }
    }

    /// Orders the versions of one edit. An [amendment](Intent::amend) makes it greater.
    fn rank(&self) -> impl Ord {
        let PinOptions { expire_at, replication, .. } = self.options;
        let copies = (replication.min.cast_unsigned(), replication.max.cast_unsigned());
        (self.form, expire_at.is_none(), expire_at, copies, self.encode(), self.is_upload)
    }
}

/// Identifies an edit. Of concurrent ones, the greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct EditId {
    at: UnixMillis,
    author: u64,
}

/// An observed-remove set of edits. A root is pinned for as long as it has one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Intent {
    /// The edits that no later edit or removal has seen.
    edits: BTreeMap<EditId, Wish>,
    /// For each author, the time of the last edit that was seen.
    seen: BTreeMap<u64, UnixMillis>,
    /// All edits up to this time were seen. A row of 0.6.0 says no more than that.
    seen_until: UnixMillis,
}

impl Intent {
    /// Converts a live row of 0.6.0, which was last `changed` then.
    pub(super) fn of_live_row(wish: Wish, changed: UnixMillis) -> Self {
        let id = EditId { at: changed, author: UNKNOWN_AUTHOR };
        Self { edits: [(id, wish)].into(), seen_until: changed, ..Self::default() }
    }

    /// Converts an ended row of 0.6.0. Its end is final.
    pub(super) fn of_ended_row() -> Self {
        Self { seen_until: UnixMillis(u64::MAX), ..Self::default() }
    }

    /// Returns the wish that counts; `None` if the root is not pinned.
    pub fn wish(&self) -> Option<&Wish> {
        self.edits.values().next_back()
    }

    /// Returns when that wish was made.
    pub fn edited(&self) -> Option<UnixMillis> {
        self.edits.keys().next_back().map(|id| id.at)
    }

    /// Lists the options of the conversions to a whole pin that have lost to a concurrent edit.
    pub(super) fn lost_conversions(&self) -> impl Iterator<Item = &PinOptions> {
        let lost = self.edits.values().rev().skip(1);
        lost.filter(|wish| wish.form == Form::Whole).map(|wish| &wish.options)
    }

    /// Returns whether the request for that wish has ended the whole pin that it knew. 0.6.0 left that to its job.
    pub(super) fn has_ended_whole_pin(&self) -> bool {
        self.edits.keys().next_back().is_some_and(|id| id.author != UNKNOWN_AUTHOR)
    }

    /// Removes all edits of a row that was last `changed` then.
    pub(super) fn clear(&mut self, changed: UnixMillis) {
        self.edits.clear();
        // A peer of 0.6.0 may send the same version again, as an edit of that time.
        self.note_seen(EditId { at: changed, author: UNKNOWN_AUTHOR });
    }

    /// Adds an edit. `at` must be later than all that were seen.
    pub(super) fn add(&mut self, wish: Wish, author: PeerId, at: UnixMillis) {
        let digest = author.to_bytes().last_chunk().copied().unwrap_or_default();
        let id = EditId { at, author: u64::from_be_bytes(digest).max(UNKNOWN_AUTHOR + 1) };
        self.edits.insert(id, wish);
        self.note_seen(id);
    }

    /// Changes the wish that counts without making an edit, so that it still loses to whatever users have done meanwhile.
    pub(super) fn amend(&mut self, change: impl FnOnce(&mut Wish)) {
        self.edits.values_mut().next_back().map(change);
    }

    fn has_seen(&self, id: EditId) -> bool {
        id.at <= self.seen_until || self.seen.get(&id.author).is_some_and(|last| id.at <= *last)
    }

    fn note_seen(&mut self, id: EditId) {
        if !self.has_seen(id) {
            self.seen.insert(id.author, id.at);
        }
    }

    /// Keeps the edits that both have, and those that the other has not seen.
    pub(super) fn merged(&self, other: &Self) -> Self {
        let mut merged = Self { seen_until: self.seen_until.max(other.seen_until), ..Self::default() };
        for (one, another) in [(self, other), (other, self)] {
            for (id, wish) in &one.edits {
                let kept = match another.edits.get(id) {
                    Some(same) if same.rank() > wish.rank() => same,
                    None if another.has_seen(*id) => continue,
                    _ => wish,
                };
                merged.edits.insert(*id, kept.clone());
            }
            for (&author, &at) in &one.seen {
                merged.note_seen(EditId { at, author });
            }
        }
        merged.undo_weakening();
        merged
    }

    /// If an upload has made the wish that counts, amends it by what it would have kept of the concurrent ones.
    fn undo_weakening(&mut self) {
        let mut newest_first = self.edits.values_mut().rev();
        let Some(last) = newest_first.next().filter(|wish| wish.is_upload) else { return };
        for earlier in newest_first {
            if earlier.to_pin().is_weakened_by(&last.to_pin()) {
                let kept = earlier.to_pin().strengthened_by(&last.to_pin()).options;
                let PinOptions { shard_size, pin_update, .. } = last.options;
                last.options = PinOptions { shard_size, pin_update, ..kept };
            }
            // A request that names the CID overrules all that came before it.
            if !earlier.is_upload {
                break;
            }
        }
    }

    /// The options of the wish that counts are left out, because the row has them already.
    pub(super) fn write(&self, mut row: RowWriter) -> RowWriter {
        row = row.int(self.seen_until.0).int(self.seen.len() as u64);
        for (author, at) in &self.seen {
            row = row.int(*author).int(at.0);
        }
        row = row.int(self.edits.len() as u64);
        for (place, (id, wish)) in self.edits.iter().rev().enumerate() {
            row = row
                .int(id.author)
                .int(id.at.0)
                .byte(wish.form as u8 | if wish.is_upload { OF_UPLOAD } else { 0 });
            if place > 0 {
                row = row.bytes(&wish.encode());
            }
        }
        row
    }

    /// Reverses [`Intent::write`]. `options` are the encoded ones of the row.
    pub(super) fn read(row: &mut RowReader<'_>, options: &[u8]) -> Option<Self> {
        let mut intent = Self { seen_until: UnixMillis(row.int()?), ..Self::default() };
        for _ in 0..row.int()? {
            intent.seen.insert(row.int()?, UnixMillis(row.int()?));
        }
        for place in 0..row.int()? {
            let id = EditId { author: row.int()?, at: UnixMillis(row.int()?) };
            let stored_form = row.byte()?;
            let is_upload = stored_form & OF_UPLOAD != 0;
            let form =
                *[Form::AsBefore, Form::Whole, Form::Shards].get(usize::from(stored_form & !OF_UPLOAD))?;
            let options = if place > 0 { row.bytes()? } else { options };
            intent.edits.insert(id, Wish { is_upload, ..Wish::decode(form, options)? });
        }
        Some(intent)
    }
}
