//! Recovery after a majority of the voters is lost for good: one of the remaining peers becomes the only voter.

use super::{
    NodeId, ProposalError, RaftBackend,
    apply_group::ApplyGroup,
    cluster_id::ClusterId,
    codec::{self, log_id, position},
    entry_row,
    log_check::check_log,
    position::LogPosition,
    rows::{
        APPLIED, AppliedRow, CLUSTER, END, INSTALLING, PURGED, VOTE, cluster_row, damaged, end_row,
        entry_key, position_row, read_cluster, read_row,
    },
    type_config::{Entry, TypeConfig, Vote, alias},
};
use cluster_core::{
    PeerId, UnixMillis,
    pinset::Writer,
    ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree},
};
use openraft::{EntryPayload, Membership};
use std::collections::BTreeSet;

/// So many entries are applied in one batch.
const APPLIED_AT_ONCE: usize = 256;

/// Why the recovery is not possible.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    /// The store fails, or its rows cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// This peer was never a member of a cluster.
    #[error("this peer was never a member of a cluster: there is nothing to recover")]
    NoCluster,
    /// A snapshot is half installed, so the pinset is partly old and partly new.
    #[error(
        "cannot recover yet: this peer stopped while receiving a snapshot. Start the peer to finish installing \
         the snapshot, then stop the peer and try again"
    )]
    Installing,
    /// An entry of the log cannot be applied.
    #[error(transparent)]
    Entry(#[from] ProposalError),
}

/// The result of a recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recovered {
    /// The new ID of the cluster. Peers with the old one are refused.
    pub cluster: ClusterId,
    /// The former members that the recovery removed. They must empty their data folders before they can rejoin.
    pub left_out: Vec<PeerId>,
    /// The last entry in this peer's log before the recovery. Recovering on the surviving peer with the latest entry
    /// loses the fewest changes.
    pub last: Option<LogPosition>,
}

/// The Raft state read from a stopped peer's store.
struct Found {
    cluster: Option<ClusterId>,
    last: Option<LogPosition>,
    vote: Option<Vote>,
    /// Those of the state, and of each membership in the log.
    members: BTreeSet<PeerId>,
    latest_members: BTreeSet<PeerId>,
}

/// Makes this peer the only voter of its cluster. Use this only if a majority of the voters is lost for good. The peer
/// must be stopped. When it starts again, it elects itself. Does blocking disk I/O.
///
/// This peer keeps all entries of its log: the acknowledged ones that reached its disk, and perhaps some that were
/// never acknowledged. Entries that only the lost peers had are lost. If several peers remain, use the one whose log
/// ends last ([`Recovered::last`]). The others must empty their data folders and join again, as their logs may
/// contradict this one.
///
/// The cluster gets a new ID, so a lost peer that returns with the old one can neither vote nor lead here. If the lost
/// majority is still running elsewhere, there are two clusters from now on.
///
/// # Errors
/// See [`RecoverError`]. The store is then unchanged.
pub fn recover_from_lost_majority(store: &dyn Datastore, local: PeerId) -> Result<Recovered, RecoverError> {
    let Found { cluster, last, vote, members, .. } = read_state(&*store.snapshot()?)?;
    if members.is_empty() {
        return Err(RecoverError::NoCluster);
    }
    let voted = vote.map_or(0, |vote| vote.leader_id.term);
    let term = voted.max(last.map_or(0, |last| last.term)) + 1;
    let node = NodeId::from(local);
    // Build a membership entry with this peer as the only voter, so that it can elect itself.
    let voter = Membership::new_with_defaults(vec![BTreeSet::from([node])], []);
    let at = LogPosition { term, index: last.map_or(0, |last| last.index + 1) };
    let entry = Entry { log_id: log_id(at), payload: EntryPayload::Membership(voter) };
    let leader_id = alias::LeaderIdOf::<TypeConfig> { term, voted_for: node };
    let cluster = cluster.unwrap_or_else(ClusterId::random).recovered();
    let mut batch = Batch::new();
    batch.put(Tree::RaftLog, entry_key(at.index), entry_row::write_row(&entry));
    batch.put(Tree::RaftState, END, end_row(at.index + 1));
    batch.put(Tree::RaftState, VOTE, codec::write_vote(&Vote { leader_id, committed: false }));
    batch.put(Tree::RaftState, CLUSTER, cluster_row(cluster));
    store.commit(batch, Durability::Flushed)?;
    let left_out = members.into_iter().filter(|peer| *peer != local).collect();
    Ok(Recovered { cluster, left_out, last })
}

/// Applies the rest of the log after [`recover_from_lost_majority`], which has committed all of it, and purges the log. The
/// pinset can then be changed without an entry: no entry expects it as it was, and peers that join get a snapshot.
///
/// # Errors
/// The store fails, or an entry cannot be read.
pub fn apply_recovered_log(mut writer: Writer<RaftBackend>, now: UnixMillis) -> Result<(), RecoverError> {
    let store = writer.store().clone();
    let view = store.snapshot()?;
    let mut applied =
        read_row(view.get(Tree::RaftState, APPLIED)?, "applied", AppliedRow::decode)?.unwrap_or_default();
    let mut unapplied = Vec::new();
    check_log(&*view, |entry| {
        if Some(position(&entry.log_id)) > applied.last {
            unapplied.push(entry.clone());
        }
    })?;
    for entries in unapplied.chunks(APPLIED_AT_ONCE) {
        let inputs;
        (inputs, _, applied) = ApplyGroup::of(&applied, entries)?.finish();
        for (input, time) in inputs {
            writer.stage(input, time);
        }
        writer.commit_unsynced(now).map_err(|failed| failed.error)?;
    }
    let mut batch = Batch::new();
    if let Some(last) = applied.last {
        batch.put(Tree::RaftState, PURGED, position_row(last));
    }
    Ok(store.commit(batch, Durability::Flushed)?)
}

/// Lists the peers that a stopped peer's store names as members, in its state or anywhere in its log. Does blocking disk I/O.
///
/// # Errors
/// The store fails, or a snapshot is half installed.
pub fn stored_members(store: &dyn Datastore) -> Result<BTreeSet<PeerId>, RecoverError> {
    Ok(read_state(&*store.snapshot()?)?.members)
}

/// Like [`stored_members`], but without the peers that have left since.
///
/// # Errors
/// The store fails, or a snapshot is half installed.
pub fn latest_members(store: &dyn Datastore) -> Result<BTreeSet<PeerId>, RecoverError> {
    Ok(read_state(&*store.snapshot()?)?.latest_members)
}

/// Reads the cluster ID, last log position, vote and members from the store.
fn read_state(view: &dyn Snapshot) -> Result<Found, RecoverError> {
    let row = |key| view.get(Tree::RaftState, key);
    if row(INSTALLING)?.is_some() {
        return Err(RecoverError::Installing);
    }
    let applied = read_row(row(APPLIED)?, "applied", AppliedRow::decode)?.unwrap_or_default();
    let adopted = read_row(row(CLUSTER)?, "cluster", read_cluster)?;
    let stored = codec::stored_membership(&applied.membership).ok_or_else(|| damaged("applied"))?;
    let mut members: BTreeSet<PeerId> = stored.membership().nodes().map(|(node, _)| node.peer()).collect();
    let mut latest_members = members.clone();
    let log = check_log(view, |entry| {
        if let EntryPayload::Membership(changed) = &entry.payload {
            latest_members = changed.nodes().map(|(node, _)| node.peer()).collect();
            members.extend(&latest_members);
        }
    })?;
    let last = log.purged.max(applied.last).max(log.entries.map(|(_, last)| last));
    let vote = log.vote;
    Ok(Found { cluster: adopted.or(applied.cluster), last, vote, members, latest_members })
}
