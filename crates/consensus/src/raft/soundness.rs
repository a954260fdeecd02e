//! Refuses requests that no correct leader or candidate sends. openraft does not expect them: it would panic, truncate
//! its log or become leader. A member with a bug or faulty RAM must not take the others down.

use super::{
    NodeId,
    cluster_id::ClusterId,
    codec::{position, stored_membership},
    position::LogPosition,
    proposal::{Proposal, tables_in},
    rows::AppliedRow,
    type_config::{Entry, ProposalBytes, TypeConfig, Vote},
};
use openraft::{EntryPayload, raft::AppendEntriesRequest};

/// Terms and indexes at or above this value are rejected. No real cluster reaches it, and incrementing such values
/// could overflow.
const TOO_LARGE: u64 = u64::MAX / 2;

/// Why a request is refused.
type Unsound = &'static str;

fn is_in_reach(position: LogPosition) -> bool {
    position.term < TOO_LARGE && position.index < TOO_LARGE
}

/// Validates the `Vote` in a request from a leader. It must be committed, meaning that a majority granted it.
pub(super) fn of_leader(from: NodeId, vote: &Vote) -> Result<(), Unsound> {
    if !vote.committed {
        return Err("its sender was not elected");
    }
    of_candidate(from, vote)
}

/// Checks the vote that a candidate or leader sends.
pub(super) fn of_candidate(from: NodeId, vote: &Vote) -> Result<(), Unsound> {
    if vote.leader_id.voted_for != from {
        return Err("its vote names another peer than its sender");
    }
    if vote.leader_id.term >= TOO_LARGE {
        return Err("its term is impossibly large");
    }
    Ok(())
}

/// Validates an append request's entries and their positions. `committed` is this peer's commit index. Pass `None` if
/// the sender is a deposed leader: its entries may legitimately conflict with committed ones, and openraft rejects them
/// itself.
pub(super) fn of_append(
    from: NodeId,
    request: &AppendEntriesRequest<TypeConfig>,
    committed: Option<LogPosition>,
) -> Result<(), Unsound> {
    of_leader(from, &request.vote)?;
    let term = request.vote.leader_id.term;
    let commit = request.leader_commit.as_ref().map(position);
    if commit.is_some_and(|commit| commit.term > term || !is_in_reach(commit)) {
        return Err("it commits an entry of a later term than its leader's");
    }
    let mut last = request.prev_log_id.as_ref().map(position);
    if let Some(place) = last {
        of_place(place, term, committed)?;
    }
    for entry in &request.entries {
        let place = position(&entry.log_id);
        let next = last.map_or(0, |last| last.index.saturating_add(1));
        if place.index != next {
            return Err("its entries have gaps or are out of order");
        }
        if last.is_some_and(|last| place.term < last.term) {
            return Err("an entry has an earlier term than the one before it");
        }
        of_place(place, term, committed)?;
        of_entry(entry)?;
        last = Some(place);
    }
    Ok(())
}

fn of_place(place: LogPosition, term: u64, committed: Option<LogPosition>) -> Result<(), Unsound> {
    if place.term > term || !is_in_reach(place) {
        return Err("an entry is of a later term than its leader's");
    }
    let contradicts = |committed: LogPosition| match place.index.cmp(&committed.index) {
        std::cmp::Ordering::Less => place.term > committed.term,
        std::cmp::Ordering::Equal => place.term != committed.term,
        std::cmp::Ordering::Greater => place.term < committed.term,
    };
    if committed.is_some_and(contradicts) {
        return Err("an entry contradicts what is committed here");
    }
    Ok(())
}

/// Checks the content of an entry. An entry that cannot be applied must not get into the log: it would stop every
/// member that has it.
fn of_entry(entry: &Entry) -> Result<(), Unsound> {
    match &entry.payload {
        EntryPayload::Blank => Ok(()),
        EntryPayload::Normal(ProposalBytes(bytes)) => {
            let is_readable = ClusterId::of_founding(bytes).is_some()
                || tables_in(bytes).is_some()
                || Proposal::decode(bytes).is_ok();
            if is_readable { Ok(()) } else { Err("this version cannot read one of its entries") }
        }
        EntryPayload::Membership(members) if members.voter_ids().next().is_none() => {
            Err("an entry leaves the cluster without a voter")
        }
        EntryPayload::Membership(_) => Ok(()),
    }
}

/// Validates a snapshot's metadata.
pub(super) fn of_snapshot(
    (from, vote): (NodeId, &Vote),
    applied: &AppliedRow,
    (committed, cluster): (Option<LogPosition>, Option<ClusterId>),
) -> Result<(), Unsound> {
    let Some(last) = applied.last else { return Err("it does not name its last log entry") };
    of_leader(from, vote)?;
    of_place(last, vote.leader_id.term, committed)?;
    let members = stored_membership(&applied.membership);
    if members.is_none_or(|members| members.membership().voter_ids().next().is_none()) {
        return Err("it leaves the cluster without a voter");
    }
    if applied.membership.position > Some(last) {
        return Err("its members are from a later log entry than its pins");
    }
    if let (Some(theirs), Some(ours)) = (applied.cluster, cluster)
        && !theirs.has_same_origin(ours)
    {
        return Err("it belongs to another cluster");
    }
    Ok(())
}
