//! The release rule: when a copy that this peer has only for safety may be unpinned (reference/copies.md#the-release-rule).
//!
//! The kept copies are gone through in *passes*, a page at a time. For each page the tracker notes the revisions of the
//! rows, and then asks the allocated peers. A copy with enough confirmations is released under the noted revision, so
//! the writer drops the release if the row has changed since before the question.

use super::Confirmations;
use crate::{
    Backoff, PeerId, Pin, PinKey, UnixMillis,
    pinset::{TrackedState, TrackerInput, read, successors},
    ports::datastore::{Cursor, Snapshot, StoreError, Tree},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    time::Duration,
};

/// Number of copies that are asked about at a time.
pub(super) const PAGE: usize = 512;

/// The pause between two passes. It grows while no copy comes or goes.
const DELAYS: Backoff = Backoff { first: Duration::from_millis(500), max: Duration::from_secs(30) };

/// The least pause for each copy that a pass has left, so that millions of waiting copies keep nobody busy.
const PAUSE_PER_COPY: Duration = Duration::from_micros(100);

/// For each peer, the pins that it is asked to confirm.
pub type Questions = BTreeMap<PeerId, BTreeSet<PinKey>>;

/// A kept copy that is being asked about.
#[derive(Debug)]
struct Kept {
    key: PinKey,
    revision: u64,
    /// The pins that other peers must hold first, each with the number of copies.
    needs: Vec<(Pin, usize)>,
}

/// Decides when to ask about kept copies, and which of them may go.
#[derive(Debug)]
pub(super) struct Releases {
    /// The peers that are asked about a successor which is on every peer.
    pub(super) members: Vec<PeerId>,
    pass: Option<Cursor>,
    /// The page whose answers are awaited.
    asked: Option<Vec<Kept>>,
    /// When the last pass ended.
    ended: UnixMillis,
    /// Number of copies that the last pass, or the present one so far, has not released.
    left: u32,
    /// Number of passes that began since a copy last came or went.
    idle_passes: u32,
}

impl Releases {
    pub(super) fn new() -> Self {
        Self { members: Vec::new(), pass: None, asked: None, ended: UnixMillis(0), left: 0, idle_passes: 0 }
    }

    /// Notes that there may be a new kept copy.
    pub(super) fn on_change(&mut self) {
        self.idle_passes = 0;
    }

    fn is_due(&self, now: UnixMillis) -> bool {
        let pause = DELAYS.after(self.idle_passes).max(PAUSE_PER_COPY * self.left);
        let has_work = self.left > 0 || self.idle_passes == 0;
        has_work && (now < self.ended || now.since(self.ended) >= pause)
    }

    /// Reads the next page of kept copies, if it is time for that, and returns what to ask about them.
    pub(super) fn ask(
        &mut self,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<Option<Questions>, StoreError> {
        if self.asked.is_some() || (self.pass.is_none() && !self.is_due(now)) {
            return Ok(None);
        }
        let pass = self.pass.get_or_insert_with(|| {
            self.left = 0;
            self.idle_passes = self.idle_passes.saturating_add(1);
            let from = TrackedState::Surplus.number();
            let to = TrackedState::Replaced.number() + 1;
            Cursor::range(Tree::ByStatus, Bound::Included(vec![from]), Bound::Excluded(vec![to]))
        });
        let page = pass.next_page_of(view, PAGE)?;
        if page.is_empty() {
            self.pass = None;
            self.ended = now;
            return Ok(None);
        }
        let keys = page.iter().filter_map(|(index, _)| PinKey::from_bytes(index.get(1..)?).ok());
        let mut asked = Vec::new();
        let mut questions = Questions::new();
        for tracked in read::tracked_pins(view, keys.collect())? {
            let needs = match tracked.pin {
                Some(pin) => {
                    let copies = pin.options.replication.needed();
                    vec![(pin, copies)]
                }
                None => unfinished_successors(view, &tracked.key)?,
            };
            for (pin, _) in &needs {
                for peer in if pin.is_everywhere() { &self.members } else { &pin.allocations } {
                    questions.entry(*peer).or_default().insert(pin.key());
                }
            }
            asked.push(Kept { key: tracked.key, revision: tracked.row.revision, needs });
        }
        self.asked = Some(asked);
        Ok(Some(questions))
    }

    /// Returns the releases of the copies that were asked about and are no longer needed.
    pub(super) fn on_answers(&mut self, answers: Option<&Confirmations>) -> Vec<TrackerInput> {
        let is_met = |(pin, copies): &(Pin, usize)| {
            answers.is_some_and(|answers| answers.copies(pin) >= *copies && !answers.is_shared(pin))
        };
        let mut released = Vec::new();
        for Kept { key, revision, needs } in self.asked.take().unwrap_or_default() {
            if needs.iter().all(is_met) {
                released.push(TrackerInput::Released { key, revision });
                self.on_change();
            } else {
                self.left = self.left.saturating_add(1);
            }
        }
        released
    }
}

/// Returns the successors of the removed pin `key` that are not complete on this peer, each with the number of other
/// peers that must hold it instead.
fn unfinished_successors(view: &dyn Snapshot, key: &PinKey) -> Result<Vec<(Pin, usize)>, StoreError> {
    let mut unfinished = Vec::new();
    for pin in successors::living(view, key)? {
        let Some(row) = read::tracker_row(view, &pin.key())? else { continue };
        if !matches!(row.state, TrackedState::Pinned | TrackedState::Sharded) {
            // This peer cannot wait for itself: the successor may fit only once the replaced content is gone.
            let others = pin.allocations.len().saturating_sub(usize::from(row.state.wants_pin()));
            let copies = pin.options.replication.needed().min(others).max(1);
            unfinished.push((pin, copies));
        }
    }
    Ok(unfinished)
}
