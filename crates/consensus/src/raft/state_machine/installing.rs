//! Installs a snapshot by overwriting the pinset with the received chunks.
//!
//! This takes many batches, and meanwhile the pinset is partly old and partly new. So the first batch writes the row
//! `installing`, and the last one deletes it. A peer that stops in between finds the row at its next start, and
//! installs the snapshot again from its first chunk.

use super::{
    super::{
        BUSY,
        backend::RaftInput,
        rows::AppliedRow,
        snapshot::{Chunk, HeldSpool, Parts},
    },
    RaftStateMachine, StateMachineError, blocking,
};
use cluster_core::{
    pinset::Input,
    ports::datastore::{BULK_BYTES, Datastore, StoreError},
};
use std::{ops::Bound, sync::Arc};

/// Maximum number of local rows compared with one chunk. A chunk is split if its key range contains
/// more local rows.
const OWN_ROWS: usize = 1024;

/// About how many bytes the rows of indexes, the tracker and the change feed add to a pin in a batch.
const DERIVED_BYTES: usize = 300;

impl RaftStateMachine {
    /// Writes the `installing` marker. Call this after storing the snapshot's chunks and before changing any pin. No
    /// flush is needed, because the store preserves write order: a power cut cannot keep the marker without the chunks,
    /// or a changed pin without the marker.
    pub(super) async fn begin_installing(&self, row: &AppliedRow) -> Result<(), StateMachineError> {
        self.send_inputs([RaftInput::After(self.applied.last), RaftInput::BeginInstalling(row.clone())]).await
    }

    /// Overwrites the pinset with the received snapshot. Rows that already match, for example after an interrupted
    /// installation, are left untouched.
    pub(super) async fn install(
        &mut self,
        row: AppliedRow,
        mut spool: HeldSpool,
    ) -> Result<(), StateMachineError> {
        let mut parts = Parts::default();
        // The chunks come in key order, so many of them in one batch are written as whole tables.
        let mut batch = Vec::new();
        let mut bytes = 0;
        loop {
            let store = self.shared.store.clone();
            let read = blocking(move || {
                let next = parts.next(&*store)?;
                Ok((parts, next))
            });
            let next;
            (parts, next) = read.await?;
            let Some((mut chunk, _)) = next else { break };
            loop {
                let (cut, first, own_rows) = cut(self.shared.store.clone(), chunk).await?;
                bytes +=
                    first.rows.iter().map(|(key, row)| key.len() + row.len() + DERIVED_BYTES).sum::<usize>();
                bytes += own_rows * DERIVED_BYTES;
                batch.push(RaftInput::Install(Box::new(first)));
                if bytes >= BULK_BYTES {
                    self.send_inputs(std::mem::take(&mut batch)).await?;
                    bytes = 0;
                }
                match cut {
                    Some(rest) => chunk = rest,
                    None => break,
                }
            }
        }
        self.send_inputs(batch).await?;
        self.send_inputs([RaftInput::Installed]).await?;
        let store = self.shared.store.clone();
        // Flush before acknowledging the snapshot, because the leader then assumes that it is durable.
        blocking(move || store.sync()).await?;
        self.set_applied(row);
        self.shared.ready.set_whole(true);
        self.shared.waiters.give_up("this peer received a snapshot instead of the log entry of the change");
        blocking(move || spool.clear()).await
    }

    async fn send_inputs(
        &self,
        inputs: impl IntoIterator<Item = RaftInput>,
    ) -> Result<(), StateMachineError> {
        let now = cluster_runtime::now();
        let inputs: Vec<RaftInput> = inputs.into_iter().collect();
        let mut pause = BUSY.first;
        loop {
            let group = inputs.iter().cloned().map(|input| (Input::Backend(input), now)).collect();
            match self.send(group).await {
                Ok(_) => return Ok(()),
                Err(failed) => self.wait_while_busy(failed, &mut pause).await?,
            }
        }
    }
}

/// Splits `chunk` if installing it would touch too many rows at once. Returns the remainder, the first
/// part, and the number of local rows in that part.
async fn cut(
    store: Arc<dyn Datastore>,
    mut chunk: Chunk,
) -> Result<(Option<Chunk>, Chunk, usize), StateMachineError> {
    blocking(move || {
        let (last, own_rows) = last_of_batch(&*store, &chunk)?;
        Ok((last.map(|key| chunk.split_behind(&key)), chunk, own_rows))
    })
    .await
}

/// Returns the key at which to split `chunk` so that the first part overlaps about [`OWN_ROWS`] local rows, or `None`
/// if no split is needed. Also returns how many it overlaps.
fn last_of_batch(store: &dyn Datastore, chunk: &Chunk) -> Result<(Option<Vec<u8>>, usize), StoreError> {
    let view = store.snapshot()?;
    let to = chunk.upto.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
    let mut from = match chunk.place.after.as_slice() {
        [] => Bound::Unbounded,
        after => Bound::Excluded(after.to_vec()),
    };
    let mut seen = 0;
    loop {
        let start = match &from {
            Bound::Excluded(key) => Bound::Excluded(key.as_slice()),
            _ => Bound::Unbounded,
        };
        let page = view.page(chunk.place.section.tree(), start, to, OWN_ROWS / 16)?;
        seen += page.len();
        let is_last = page.len() < OWN_ROWS / 16;
        if let Some((key, _)) = page.into_iter().next_back() {
            if seen >= OWN_ROWS && !is_last {
                return Ok((Some(key), seen));
            }
            from = Bound::Excluded(key);
        }
        if is_last {
            return Ok((None, seen));
        }
    }
}
