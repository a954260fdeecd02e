//! `state crdt mark-dirty` and `mark-clean` (reference/cluster-service.md#state).

use crate::{BesideGo, OpenedState, StateError};
use cluster_config::Prepared;
use cluster_consensus::crdt::{Mark, read_progress};
use cluster_runtime::say;

pub(crate) fn run(prepared: &Prepared, mark: Mark) -> Result<(), StateError> {
    let opened = OpenedState::open(prepared, BesideGo::Refuse)?;
    mark.write(&*opened.store)?;
    let walks = read_progress(&*opened.store.snapshot()?)?.walks;
    opened.store.close()?;
    match mark {
        Mark::Dirty => say!("Datastore marked 'dirty'"),
        Mark::Clean => {
            say!("Datastore marked 'clean'");
            if walks > 0 {
                // Marking the state clean does not clear the list of missing blocks, or they would never be fetched.
                tracing::warn!(
                    target: "service",
                    walks,
                    "marked the state as clean, but part of the pinset's history is still missing. `state crdt \
                     info` will report it as dirty until the peer has started and fetched the missing blocks"
                );
            }
        }
    }
    Ok(())
}
