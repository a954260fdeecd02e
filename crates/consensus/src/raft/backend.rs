//! The Raft backend of the pinset's writer. It records the last applied log entry and installs snapshots.

use super::{
    position::LogPosition,
    rows::{APPLIED, AppliedRow, INSTALLING, read_row},
    snapshot::{Chunk, make_equal},
};
use cluster_core::{
    pinset::{
        Backend, Staged,
        backend::Accepted,
        counters::{Counter, Counters},
        mutation::Mutation,
        requests,
    },
    ports::datastore::{StoreError, Tree},
    tables::Change,
};
use std::{io, path::PathBuf};

/// A command from the state machine to [`RaftBackend`]. It is committed in the same batch as the related pin changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RaftInput {
    /// Fail unless the last applied entry is at this position. Guards against applying entries after a gap.
    After(Option<LogPosition>),
    /// Prune the results stored for deduplicating requests: delete the oldest if there are too many, or if they have
    /// expired according to [`AppliedRow::clock`].
    ForgetRequests,
    /// Change the tables.
    Tables(Change),
    /// Record the last applied log entry, counting the entries in this batch.
    Applied(AppliedRow),
    /// Begin to install a snapshot whose chunks have all arrived. From now on the pinset is partly old and partly new,
    /// so the installation must be completed, even after a restart.
    BeginInstalling(AppliedRow),
    /// Replace the rows in the chunk's key range with the chunk's rows.
    Install(Box<Chunk>),
    /// Finish installing the snapshot. Sent after the last chunk.
    Installed,
    /// Write a row again unchanged, to find out whether the store accepts writes.
    Probe,
}

/// The Raft backend of the pinset writer. It tracks how far the log has been applied.
#[derive(Debug, Default)]
pub struct RaftBackend {
    applied: AppliedRow,
    installing: Option<AppliedRow>,
}

impl RaftBackend {
    fn set_applied(&mut self, staged: &mut Staged, applied: AppliedRow) {
        staged.put(Tree::RaftState, APPLIED.to_vec(), applied.encode());
        self.applied = applied;
    }
}

impl Backend for RaftBackend {
    type Input = RaftInput;
    type Output = std::convert::Infallible;

    fn reload(&mut self, staged: &Staged, _: &Counters) -> Result<(), StoreError> {
        let applied = staged.get(Tree::RaftState, APPLIED)?;
        self.applied = read_row(applied, "applied", AppliedRow::decode)?.unwrap_or_default();
        let installing = staged.get(Tree::RaftState, INSTALLING)?;
        self.installing = read_row(installing, "installing", AppliedRow::decode)?;
        Ok(())
    }

    fn accept(&mut self, _: &mut Mutation<'_>, _: Accepted<'_>) -> Result<(), StoreError> {
        Ok(())
    }

    fn apply(&mut self, mutation: &mut Mutation<'_>, input: RaftInput) -> Result<(), StoreError> {
        match input {
            RaftInput::After(expected) if expected == self.applied.last && self.installing.is_none() => {}
            RaftInput::After(expected) => {
                // A failed flush lost entries that were applied already. This error makes Raft restart and apply them
                // again from the log.
                let found = self.applied.last;
                return Err(StoreError::Io {
                    action: "apply Raft's log to",
                    path: PathBuf::from("the pinset"),
                    source: io::Error::other(format!(
                        "the last applied entry is {found:?}, but {expected:?} was expected"
                    )),
                });
            }
            RaftInput::ForgetRequests => {
                let total = mutation.counters.get(Counter::Requests);
                let gone = requests::trim(mutation.staged, total, requests::TRIM_ROWS, mutation.now)?;
                mutation.counters.sub(Counter::Requests, gone);
            }
            RaftInput::Tables(change) => mutation.changes.extend(change.stage(mutation.staged)?),
            RaftInput::Applied(applied) => self.set_applied(mutation.staged, applied),
            RaftInput::Probe => {
                let applied = self.applied.clone();
                self.set_applied(mutation.staged, applied);
            }
            RaftInput::BeginInstalling(row) => {
                mutation.staged.put(Tree::RaftState, INSTALLING.to_vec(), row.encode());
                self.installing = Some(row);
            }
            RaftInput::Install(chunk) => make_equal(mutation, &chunk)?,
            RaftInput::Installed => {
                if let Some(row) = self.installing.take() {
                    mutation.staged.delete(Tree::RaftState, INSTALLING.to_vec());
                    self.set_applied(mutation.staged, row);
                }
            }
        }
        Ok(())
    }

    fn seal(&mut self, _: &mut Mutation<'_>) -> Result<Vec<Self::Output>, StoreError> {
        Ok(Vec::new())
    }

    fn forgets_requests(&self) -> bool {
        true
    }
}
