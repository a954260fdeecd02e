//! The in-memory store's rows, and a record of which commits would survive a simulated power cut.

use super::{fail_mode::FailMode, versions::Versions};
use crate::views::Views;
use cluster_core::ports::datastore::{Batch, Durability, StoreError};
use std::{io, path::PathBuf};

/// Placeholder path for error messages, since an in-memory store has no folder.
pub(super) const FOLDER: &str = "(memory)";

fn folder() -> PathBuf {
    PathBuf::from(FOLDER)
}

#[derive(Default)]
pub(super) struct State {
    pub(super) rows: Versions,
    /// Number of the last commit.
    pub(super) latest: u64,
    /// Number of the last commit that would survive a simulated power cut.
    pub(super) durable: u64,
    pub(super) views: Views,
    pub(super) mode: Mode,
    pub(super) next_write: Option<FailMode>,
}

#[derive(Default)]
pub(super) enum Mode {
    #[default]
    Open,
    Failed {
        cause: String,
        surviving: Surviving,
    },
    Closed,
}

/// The data that survives on the simulated disk after a failed write.
#[derive(Clone)]
pub(super) enum Surviving {
    /// The failed batch is lost. Earlier lazy commits survive a recovery, but not a power cut.
    Nothing,
    /// The failed batch survives, as do all earlier commits.
    Batch(Batch),
    /// A sync failed, but the lazy commits reached the disk anyway.
    Unflushed,
    /// A sync failed, and the lazy commits are lost.
    Durable,
}

impl State {
    pub(super) fn check_open(&self) -> Result<(), StoreError> {
        match &self.mode {
            Mode::Open => Ok(()),
            Mode::Failed { cause, .. } => Err(StoreError::ReadOnly { path: folder(), cause: cause.clone() }),
            Mode::Closed => Err(StoreError::Closed),
        }
    }

    /// Fails this write if a test asked for that with `fail_next_commit`. `batch` is `None` for a plain sync.
    pub(super) fn inject(&mut self, batch: Option<&Batch>, durability: Durability) -> Result<(), StoreError> {
        if durability == Durability::Lazy && matches!(self.next_write, Some(FailMode::Unknown { .. })) {
            return Ok(());
        }
        let (cause, surviving, error) = match self.next_write.take() {
            None => return Ok(()),
            Some(FailMode::Refused) => {
                ("the disk was full".to_owned(), Surviving::Nothing, StoreError::DiskFull { path: folder() })
            }
            Some(FailMode::Unknown { survives }) => {
                let source = io::Error::other("injected failure");
                let error = StoreError::Io { action: "write", path: folder(), source };
                let surviving = match (batch, survives) {
                    (Some(batch), true) => Surviving::Batch(batch.clone()),
                    (Some(_), false) => Surviving::Nothing,
                    (None, true) => Surviving::Unflushed,
                    (None, false) => Surviving::Durable,
                };
                (error.to_string(), surviving, error)
            }
        };
        self.mode = Mode::Failed { cause, surviving };
        Err(error)
    }

    pub(super) fn apply(&mut self, batch: Batch, durability: Durability) {
        self.latest += 1;
        for write in batch.into_writes() {
            self.rows.put(write.tree, write.key, self.latest, write.value);
        }
        if durability == Durability::Flushed {
            self.durable = self.latest;
        }
        self.prune();
    }

    /// Discards row versions that are no longer needed for an open snapshot or for simulating a power cut.
    pub(super) fn prune(&mut self) {
        let oldest_viewed = self.views.oldest().unwrap_or(self.latest);
        self.rows.prune(oldest_viewed.min(self.durable));
    }
}
