//! Content that the pinset wants is never garbage, however it has come (reference/embedded-node.md#garbage-collection).
//!
//! A pin and its root meet when one of them arrives. So only arrivals are compared: new pins, uploads that no pin has taken, and
//! all pins after packs were read. A copy that was released has not arrived, and stays garbage unless it has become the last.

use super::{
    BlockStore, Cancel, Result, failed, indexed_location,
    pins::PAGE,
    rows::{self, COMPARED, Health, META, NodePin, READ_DAMAGE, VERSION},
    uploads::{UploadCursor, batches_of},
};
use crate::pin_adoption::keeps_content;
use cid::Cid;
use cluster_core::{
    PinKey,
    pinset::{
        RowWriter, TrackedState, TrackerInput,
        events::{self, Change, ChangeKind},
        read::{self, Tracked, TrackedCursor},
    },
    ports::{
        Datastore,
        datastore::{Batch, Durability, Snapshot, StoreError, Tree},
        ipfs_connector::IpfsError,
    },
};
use cluster_runtime::TrackerPort;
use cluster_unixfs::cid_format::{aliases, shorten};
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::{
    ops::Bound::Unbounded,
    sync::{Arc, OnceLock, Weak},
};
use tokio::sync::{mpsc, oneshot};

/// A row of the change feed may have thousands of changes.
const EVENT_ROWS: usize = 16;

/// Takes the answer of [`LastCopies::find`](cluster_core::ports::LastCopies::find).
pub(crate) type LastCopyQuestion = oneshot::Sender<Result<Vec<PinKey>>>;

#[derive(Default)]
pub(super) struct Wanted {
    /// Not set while the peer is stopped. Weak, because the node is closed last.
    pinset: OnceLock<(Weak<dyn Datastore>, Weak<dyn TrackerPort>)>,
    /// Where a collection asks for the last copies. The answer needs the network, which the node's threads cannot use.
    last_copies: OnceLock<mpsc::Sender<LastCopyQuestion>>,
    uploads: Mutex<UploadCursor>,
}

struct Pinset {
    store: Arc<dyn Datastore>,
    tracker: Arc<dyn TrackerPort>,
}

impl Pinset {
    fn view<T>(&self, read: impl FnOnce(&dyn Snapshot) -> std::result::Result<T, StoreError>) -> Result<T> {
        self.store.snapshot().and_then(|view| read(&*view)).map_err(failed)
    }
}

impl BlockStore {
    pub(crate) fn set_pinset(
        &self,
        store: &Arc<dyn Datastore>,
        tracker: &Arc<dyn TrackerPort>,
        last_copies: mpsc::Sender<LastCopyQuestion>,
    ) {
        _ = self.wanted.last_copies.set(last_copies);
        _ = self.wanted.pinset.set((Arc::downgrade(store), Arc::downgrade(tracker)));
    }

    fn pinset(&self) -> Result<Option<Pinset>> {
        let Some((store, tracker)) = self.wanted.pinset.get() else { return Ok(None) };
        let both = store.upgrade().zip(tracker.upgrade());
        both.map(|(store, tracker)| Some(Pinset { store, tracker })).ok_or_else(|| failed(StoreError::Closed))
    }

    pub(super) fn is_surplus(&self, cid: &Cid) -> Result<bool> {
        let Some(pinset) = self.pinset()? else { return Ok(false) };
        let row = pinset.view(|view| read::tracker_row(view, &PinKey::from_cid(cid)))?;
        Ok(row.is_some_and(|row| row.state == TrackedState::Surplus))
    }

    /// Returns false if the node has a pin of which the pinset knows nothing, or has no pinset.
    pub(super) fn are_all_pins_in_pinset(&self, cancel: &Cancel) -> Result<bool> {
        let Some(pinset) = self.pinset()? else { return Ok(false) };
        let mut after = None;
        loop {
            cancel.check()?;
            let pins = self.pins_after(after)?;
            let Some(last) = pins.last() else { return Ok(true) };
            after = Some(last.cid);
            let keys = Vec::from_iter(pins.iter().map(|pin| PinKey::from_cid(&pin.cid)));
            if pinset.view(|view| read::tracker_rows(view, &keys))?.iter().any(Option::is_none) {
                return Ok(false);
            }
        }
    }

    /// Pins again what is here of the pins without a living copy. Every collection begins with this.
    pub(super) fn pin_last_copies(&self) -> Result<()> {
        let Some((pinset, peer)) = self.pinset()?.zip(self.wanted.last_copies.get()) else { return Ok(()) };
        let (question, answer) = oneshot::channel();
        let keys = cluster_runtime::block_on(async move {
            peer.send(question).await.ok()?;
            answer.await.ok()
        });
        self.keep_stored(&pinset, keys.ok_or_else(|| failed(StoreError::Closed))??)
    }

    /// Pins what has arrived since the last call, if the pinset wants it. The caller makes sure that no other upkeep runs.
    pub(super) fn keep_wanted(&self, cancel: &Cancel) -> Result<()> {
        let Some(pinset) = self.pinset()? else { return Ok(()) };
        self.visit_new_uploads(&mut self.wanted.uploads.lock(), |upload| {
            let mut keys = Vec::new();
            self.visit_uploaded(batches_of(upload), |key| {
                cancel.check()?;
                let cids = shorten(&rows::cid_of(key)?).map(|cid| aliases(&cid));
                keys.extend(cids.iter().flatten().map(PinKey::from_cid));
                if keys.len() < PAGE { Ok(()) } else { self.keep(&pinset, std::mem::take(&mut keys)) }
            })?;
            self.keep(&pinset, keys)
        })?;

        let history = u64::from(pinset.view(events::history)?);
        let newest = pinset.view(|view| view.page_back(Tree::Events, Unbounded, Unbounded, 1))?;
        let newest =
            newest.first().map_or_else(|| pinset.view(events::trimmed), |(key, _)| rows::number_in(key))?;
        let compared =
            self.row(META, COMPARED)?.map(|row| rows::decode(&row, |row| row.int().zip(row.int())));
        let is_done = match compared.transpose()? {
            Some(compared) if compared == (history, newest) => return Ok(()),
            Some((of, last)) if of == history && last < newest => {
                self.keep_new_pins(&pinset, last, newest, cancel)?
            }
            _ => false,
        };
        if !is_done {
            self.keep_all_pins(&pinset, cancel)?;
        }
        let mut batch = Batch::new();
        batch.put(META, COMPARED, RowWriter::new(VERSION).int(history).int(newest).finish());
        self.commit(batch, Durability::Lazy)
    }

    /// Follows the change feed after the batch `last`. Returns false if that no longer reaches back so far.
    fn keep_new_pins(&self, pinset: &Pinset, mut last: u64, newest: u64, cancel: &Cancel) -> Result<bool> {
        let mut added = None;
        while last < newest {
            cancel.check()?;
            let batches = pinset.view(|view| events::batches(view, last + 1, newest, EVENT_ROWS))?;
            if pinset.view(events::trimmed)? > last {
                return Ok(false);
            }
            last = batches.last().map_or(newest, |(number, _)| *number);
            let mut keys = Vec::new();
            for Change { key, kind } in batches.into_iter().flat_map(|(_, batch)| batch.changes) {
                match kind {
                    ChangeKind::Pinned(_) => added = Some(key),
                    // A released copy becomes remote too, but not as the first state after a change of its pin.
                    ChangeKind::Status(state) => {
                        let is_new = added.take().is_some_and(|added| added == key);
                        // A long queue may keep the tracker from a pin that has brought garbage back.
                        let is_waiting =
                            is_new && state.wants_pin() && self.stored_pin(&key.cid())?.is_none();
                        keys.extend((is_waiting || (is_new && state == TrackedState::Remote)).then_some(key));
                    }
                    _ => {}
                }
            }
            self.keep_stored(pinset, keys)?;
        }
        Ok(true)
    }

    fn keep_all_pins(&self, pinset: &Pinset, cancel: &Cancel) -> Result<()> {
        let mut cursor = TrackedCursor::all();
        loop {
            cancel.check()?;
            let page = cursor.next_page(&*pinset.store, PAGE).map_err(failed)?;
            if page.is_empty() {
                return Ok(());
            }
            self.keep_stored(pinset, page.into_iter().map(|tracked| tracked.key).collect())?;
        }
    }

    /// Keeps those of the pins whose root is here, also on a disk that is out of service.
    fn keep_stored(&self, pinset: &Pinset, keys: Vec<PinKey>) -> Result<()> {
        let mut stored = Vec::new();
        for key in keys {
            stored.extend(indexed_location(&*self.index, &rows::key_of(&key.cid()))?.map(|_| key));
        }
        stored.chunks(PAGE).try_for_each(|keys| self.keep(pinset, keys.to_vec()))
    }

    /// Gives those of `keys` that are in the pinset a pin of the node. The pins of other peers become surplus copies first, so that
    /// the tracker will unpin them.
    fn keep(&self, pinset: &Pinset, mut keys: Vec<PinKey>) -> Result<()> {
        keys.sort_unstable();
        keys.dedup();
        let tracked = pinset.view(|view| read::tracked_pins(view, keys))?;
        let mut inputs = Vec::new();
        for Tracked { key, row, .. } in tracked.iter().filter(|it| it.row.state == TrackedState::Remote) {
            inputs.push(TrackerInput::Found { key: key.clone() });
            // A follower counts the copy against its limit.
            inputs
                .extend((row.size > 0).then(|| TrackerInput::Measured { key: key.clone(), size: row.size }));
        }
        if !inputs.is_empty() {
            let transitions = join_all(inputs.into_iter().map(|input| pinset.tracker.transition(input)));
            cluster_runtime::block_on(transitions);
            pinset.store.sync().map_err(failed)?;
        }
        // A block that a pin lacks may be a damaged one, with intact blocks below it that must stay.
        let health = if self.row(META, READ_DAMAGE)?.is_some() { Health::Broken } else { Health::Unfinished };
        // Read again under the lock, or a root could be pinned right after its unpin, and would be kept for ever.
        let _changing = self.pinning.lock();
        let mut batch = Batch::new();
        let keys = Vec::from_iter(tracked.iter().map(|tracked| tracked.key.clone()));
        for (before, row) in tracked.iter().zip(pinset.view(|view| read::tracker_rows(view, &keys))?) {
            let (Some(pin), Some(row)) = (&before.pin, row) else { continue };
            if keeps_content(row.state) {
                self.add_unfinished(
                    NodePin { health, ..NodePin::unfinished(pin.cid, pin.depth) },
                    &mut batch,
                )?;
            } else if (before.row.state, before.row.revision) == (TrackedState::Remote, row.revision) {
                let cause = format!(
                    "no garbage was collected: the peer's store cannot record its copy of {}",
                    pin.cid
                );
                return Err(IpfsError::Storage { cause });
            }
        }
        if !batch.is_empty() {
            self.commit(batch, Durability::Flushed)?;
            self.due.on_uncounted();
        }
        Ok(())
    }
}
