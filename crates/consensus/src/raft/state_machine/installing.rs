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
    ports::datastore::{Datastore, StoreError},
};
use std::{ops::Bound, sync::Arc};

/// Maximum number of local rows compared with the snapshot in one batch. A chunk is split if its key range contains
/// more local rows.
const OWN_ROWS: usize = 1024;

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
                let (cut, first) = cut(self.shared.store.clone(), chunk).await?;
                self.send_inputs([RaftInput::Install(Box::new(first))]).await?;
                match cut {
                    Some(rest) => chunk = rest,
                    None => break,
                }
            }
        }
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

/// Splits `chunk` if installing it would touch too many rows for one store batch. Returns `(remainder, first_part)`.
async fn cut(
    store: Arc<dyn Datastore>,
    mut chunk: Chunk,
) -> Result<(Option<Chunk>, Chunk), StateMachineError> {
    blocking(move || {
        let rest = last_of_batch(&*store, &chunk)?.map(|key| chunk.split_behind(&key));
        Ok((rest, chunk))
    })
    .await
}

/// Returns the key at which to split `chunk` so that the first part overlaps about [`OWN_ROWS`] local rows, the limit
/// for one batch. Returns `None` if no split is needed.
fn last_of_batch(store: &dyn Datastore, chunk: &Chunk) -> Result<Option<Vec<u8>>, StoreError> {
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
                return Ok(Some(key));
            }
            from = Bound::Excluded(key);
        }
        if is_last {
            return Ok(None);
        }
    }
}
