//! Checks that the program synced each operation's data before acknowledging the operation.

use super::{
    event::{Event, EventKind, Inode, Position},
    operation::{Answer, Operation},
    recording::Recording,
};
use std::collections::BTreeSet;

const AUDIT_FOLDER: &str = "audit";

/// The acknowledged operations of a recording, grouped by the evidence that they were synced in time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SyncProof {
    /// Number of operations whose data was written and synced before their acknowledgement.
    pub proven: usize,
    /// Number of operations for which some file was written and synced between request and acknowledgement, but whose
    /// data was not found in any write (perhaps because it is compressed or encrypted).
    pub weak: usize,
    /// One message for each operation that was acknowledged without being written or without being synced.
    pub missing: Vec<String>,
}

/// Checks that each acknowledged operation's data was synced to disk before the program responded to the client.
pub fn prove_syncs(recording: &Recording, operations: &[Operation]) -> SyncProof {
    let mut proof = SyncProof::default();
    let mut stores: BTreeSet<Inode> = recording.events().iter().filter_map(synced_file).collect();
    // The audit log is synced only for removals. It may name a value that the store never writes, because the same batch
    // replaces it.
    stores.retain(|file| !recording.path_of(*file).starts_with(AUDIT_FOLDER));
    for operation in operations {
        let Answer::Done(answered) = operation.answer else { continue };
        let window = window(recording.events(), operation.requested, answered);
        let mut worst = Some(true);
        for needle in &operation.needles {
            let found = is_synced(window, &stores, |data| contains(data, needle), needle.len(), answered);
            worst = worst.min(found);
        }
        if operation.needles.is_empty() {
            worst = None;
        }
        match worst {
            Some(true) => proof.proven += 1,
            None if is_synced(window, &stores, |_| true, 0, answered) == Some(true) => proof.weak += 1,
            found => {
                let what = if found.is_none() {
                    "its bytes were not written to a file that is ever synced"
                } else {
                    "its bytes were written but not synced"
                };
                proof.missing.push(format!(
                    "{} ({}) requested at {}, answered at {answered}: in between, {what}",
                    operation.label, operation.key, operation.requested
                ));
            }
        }
    }
    proof
}

fn synced_file(event: &Event) -> Option<Inode> {
    match event.kind {
        EventKind::Sync { inode } | EventKind::Write { inode, synced: true, .. } => Some(inode),
        _ => None,
    }
}

/// Returns the events that started between two positions.
fn window(events: &[Event], from: Position, to: Position) -> &[Event] {
    let first = events.partition_point(|event| event.start < from);
    let last = events.partition_point(|event| event.start < to);
    &events[first..last]
}

/// Searches the writes to `files` in `window` for data that satisfies `matches`, and returns whether it was synced before position
/// `answered`. Returns `None` if there is no match. `needle` is the length of the data searched for.
fn is_synced(
    window: &[Event],
    files: &BTreeSet<Inode>,
    matches: impl Fn(&[u8]) -> bool,
    needle: usize,
    answered: Position,
) -> Option<bool> {
    let mut found = None;
    for (index, event) in window.iter().enumerate() {
        let EventKind::Write { inode, offset, data, synced } = &event.kind else { continue };
        if !files.contains(inode) {
            continue;
        }
        let written = if matches(data) {
            event.end
        } else {
            let next = following(&window[index + 1..], *inode, offset + data.len() as u64);
            let Some((end, more)) = next else { continue };
            // The byte string being searched for may straddle two consecutive writes.
            let mut border = data[data.len().saturating_sub(needle)..].to_vec();
            border.extend(&more[..more.len().min(needle)]);
            if !matches(&border) {
                continue;
            }
            end
        };
        let is_done = written.is_some_and(|written| {
            let by_itself = *synced && written < answered;
            by_itself || window.iter().any(|event| syncs(event, *inode, written, answered))
        });
        if is_done {
            return Some(true);
        }
        found = Some(false);
    }
    found
}

fn syncs(event: &Event, file: Inode, written: Position, answered: Position) -> bool {
    let is_of_file = match event.kind {
        EventKind::Sync { inode } => inode == file,
        EventKind::SyncAll => true,
        _ => false,
    };
    is_of_file && event.start > written && event.end.is_some_and(|end| end < answered)
}

fn following(events: &[Event], file: Inode, at: u64) -> Option<(Option<Position>, &[u8])> {
    events.iter().find_map(|event| match &event.kind {
        EventKind::Write { inode, offset, data, .. } if *inode == file && *offset == at => {
            Some((event.end, data.as_slice()))
        }
        _ => None,
    })
}

fn contains(data: &[u8], needle: &[u8]) -> bool {
    !needle.is_empty() && data.windows(needle.len()).any(|window| window == needle)
}
