//! Stores and merges records. The intent follows the fields of 0.6.0, whose peers skip it.

use super::{Form, Intent, Layout, Record, State, Wish};
use crate::{
    Cid, PeerId, UnixMillis,
    pinset::{RowReader, RowWriter},
    tables::{Row, Version},
};

pub(super) const VERSION: u8 = 1;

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
        let row = self.intent.write(row.bytes(&self.last_wish().encode()));
        row.byte(self.is_derived.into())
            .byte(self.is_imported.into())
            .byte(self.is_restored_upload.into())
            .finish()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(bytes, VERSION)?;
        let cid = |bytes: &[u8]| Cid::try_from(bytes).ok();
        let state = *State::ALL.get(usize::from(row.byte()?))?;
        let changed = UnixMillis(row.int()?);
        let is_settled = row.byte()? != 0;
        let id = row.int()?;
        let created = UnixMillis(row.int()?);
        let worker = PeerId::from_bytes(row.bytes()?).ok()?;
        let problem = str::from_utf8(row.bytes()?).ok()?.to_owned();
        let root = cid(row.bytes()?);
        let layout = match row.byte()? {
            0 => None,
            _ => Some(Layout {
                manifest: cid(row.bytes()?)?,
                top: cid(row.bytes()?)?,
                parts: row.int()?,
                bytes: row.int()?,
            }),
        };
        let options = row.bytes()?;
        let form = if state == State::Joining { Form::Whole } else { Form::Shards };
        let wish = Wish::decode(form, options)?;
        let intent = match state {
            _ if !row.is_empty() => Intent::read(&mut row, options)?,
            State::Uploading | State::Interrupted | State::Abandoned => Intent::default(),
            State::Splitting | State::Complete | State::Joining => Intent::of_live_row(wish.clone(), changed),
            State::Replaced | State::Removed => Intent::of_ended_row(),
        };
        let is_derived = row.byte() == Some(1);
        let is_imported = row.byte() == Some(1);
        let is_restored_upload = row.byte() == Some(1);
        let Wish { options, first_pinned, .. } = wish;
        (id != 0).then_some(Self {
            id,
            root,
            created,
            is_derived,
            is_imported,
            is_restored_upload,
            intent,
            options,
            first_pinned,
            state,
            changed,
            worker,
            layout,
            is_settled,
            problem,
        })
    }
}

/// A deletion wins. Otherwise the intents and the progress merge separately, so no step of a job overrules an edit.
pub(crate) fn merge(ours: &mut Version, theirs: Version) {
    let rank = |version: &Version| {
        let progress = Record::decode(&version.val).map(|it| {
            (it.root.is_some(), it.state == State::Abandoned, it.changed, it.is_settled, it.is_live())
        });
        (version.val.is_empty(), progress, version.marker, version.val.clone())
    };
    let (newer, older) =
        if rank(&theirs) > rank(ours) { (theirs, ours.clone()) } else { (ours.clone(), theirs) };
    let (Some(ahead), Some(behind)) = (Record::decode(&newer.val), Record::decode(&older.val)) else {
        *ours = newer;
        return;
    };
    let intent = ahead.intent.merged(&behind.intent);
    let layout = ahead.layout.or(behind.layout);
    *ours = if intent == ahead.intent && layout == ahead.layout {
        newer
    } else {
        let merged = Record { intent, layout, is_settled: false, ..ahead }.following_intent();
        Version { val: merged.encode(), marker: newer.marker.max(older.marker) }
    };
}
