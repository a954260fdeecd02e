//! Counts the changes in a stopped peer's Raft log that have not been applied to its pinset.

use super::{
    cluster_id::ClusterId,
    codec::position,
    log_check::check_log,
    recovery::RecoverError,
    rows::{APPLIED, AppliedRow, INSTALLING, read_row},
    type_config::ProposalBytes,
};
use cluster_core::ports::datastore::{Datastore, Tree};
use openraft::EntryPayload;

/// Counts the changes in a stopped peer's Raft log that have not been applied to its pinset. Some may already have been
/// acknowledged to clients; the peer applies them once a leader confirms that they are committed. Returns 0 for a peer
/// that does not use Raft. Does blocking disk I/O.
///
/// # Errors
/// [`RecoverError::Installing`] when a snapshot is half installed. Other errors when the store fails or its log is
/// damaged.
pub fn unapplied_changes(store: &dyn Datastore) -> Result<u64, RecoverError> {
    let view = store.snapshot()?;
    if view.get(Tree::RaftState, INSTALLING)?.is_some() {
        return Err(RecoverError::Installing);
    }
    let applied = read_row(view.get(Tree::RaftState, APPLIED)?, "applied", AppliedRow::decode)?;
    let applied = applied.and_then(|applied| applied.last);
    let mut changes = 0;
    check_log(&*view, |entry| {
        let is_change = matches!(
            &entry.payload,
            EntryPayload::Normal(ProposalBytes(bytes)) if ClusterId::of_founding(bytes).is_none()
        );
        changes += u64::from(is_change && Some(position(&entry.log_id)) > applied);
    })?;
    Ok(changes)
}
