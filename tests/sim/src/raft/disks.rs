//! Checks that the state on which Raft's safety depends would survive a power failure.

use super::{
    shown::{APPLIED, CLUSTER},
    world::World,
};
use anyhow::{Context, Result, ensure};
use cluster_consensus::raft::{AppliedRow, LogPosition, OnDisk};
use cluster_core::ports::{
    Datastore,
    consensus::{RaftHealth, RaftRole},
    datastore::Tree,
};
use cluster_datastore::MemoryStore;

/// Checks that the Raft state that survived a power failure is consistent. `has_snapshots` says whether snapshots may
/// have replaced log entries.
///
/// # Errors
/// If the state is inconsistent, which means that a flushed write was lost.
fn check(store: &MemoryStore, has_snapshots: bool) -> Result<()> {
    let OnDisk { purged, entries, applied, is_installing, .. } = OnDisk::read(&*store.snapshot()?)?;
    for pair in entries.windows(2) {
        let one = pair[0];
        let next = pair[1];
        ensure!(next.index == one.index + 1, "the log has a hole between {one:?} and {next:?}");
        ensure!(next.term >= one.term, "in the log, {next:?} follows {one:?}, but has an older term");
    }
    let Some(applied) = applied.filter(|_| !is_installing) else { return Ok(()) };
    let end = entries.last().copied().or(purged);
    ensure!(
        has_snapshots || end >= Some(applied),
        "the pinset is at {applied:?}, but the log already ends at {end:?}"
    );
    let same = |entry: &LogPosition| entry.index == applied.index;
    let entry = entries.iter().find(|entry| same(entry)).copied();
    ensure!(
        entry.is_none_or(|entry| entry == applied),
        "the pinset has applied {applied:?}, but the log has {entry:?} in its place"
    );
    Ok(())
}

/// Returns whether `store` records which cluster it belongs to. A peer learns that from a leader or from Raft's log.
fn belongs_to_cluster(store: &MemoryStore) -> Result<bool> {
    let view = store.snapshot()?;
    let applied = view.get(Tree::RaftState, APPLIED)?.and_then(|row| AppliedRow::decode(&row));
    Ok(applied.is_some_and(|row| row.cluster.is_some()) || view.get(Tree::RaftState, CLUSTER)?.is_some())
}

impl World {
    /// Returns whether peer `number` is an established voter: every peer is running and lists it as a voter, and its
    /// own disk records that it belongs to the cluster.
    pub(super) fn has_vote(&self, number: usize) -> bool {
        let id = self.peers[number].id;
        let is_known = self.peers.iter().all(|peer| {
            peer.serving().is_some_and(|(_, _, serving)| {
                serving.node.is_settled() && serving.node.roles().contains(&(id, RaftRole::Voter))
            })
        });
        // `is_known` is not enough: a peer that restarted with an empty disk may still be listed as a voter, but it
        // rejoins the cluster only after it has been stripped of its old voter role.
        is_known && belongs_to_cluster(&self.peers[number].left()).unwrap_or_default()
    }

    /// Returns whether a peer lost its disk and has not yet become a voter again. Durability checks skip such a peer.
    fn is_emptied(&self, number: usize) -> bool {
        let mut emptied = self.emptied.lock();
        if emptied.contains(&number) && self.has_vote(number) {
            emptied.remove(&number);
        }
        emptied.contains(&number)
    }

    /// Checks the consistency of `left`, the part of a peer's store that survives a power failure.
    ///
    /// # Errors
    /// If the data is inconsistent, which means that a flushed write was lost.
    pub(super) fn check_disk(&self, number: usize, left: &MemoryStore) -> Result<()> {
        check(left, self.faults.has_snapshots()).with_context(|| format!("disk of peer {number}"))
    }

    /// Checks that each member has durably stored the log entries that it acknowledged to `leader`.
    ///
    /// # Errors
    /// If a power failure would lose an acknowledged entry.
    pub(super) fn check_acknowledged(&self, leader: &RaftHealth) -> Result<()> {
        for member in &leader.members {
            let (Some(number), Some(lag), Some(last)) =
                (self.number_of(&member.peer), member.lag, leader.last)
            else {
                continue;
            };
            if self.is_emptied(number) {
                continue;
            }
            let left = self.peers[number].left();
            let disk = OnDisk::read(&*left.snapshot()?).context("cannot read the disk of a peer")?;
            // Skip a member that has moved on to a later term or is installing a snapshot: it may legitimately have
            // dropped log entries.
            if disk.term > leader.term || disk.is_installing {
                continue;
            }
            let applied = disk.applied.map(|applied| applied.index);
            let entries = disk.entries.last().copied().or(disk.purged).map(|entry| entry.index);
            let end = applied.max(entries).map_or(0, |index| index + 1);
            ensure!(
                end + lag > last,
                "peer {number} told the leader of term {} that it lacks {lag} entries up to {last}; after a power failure \
                 its log would end before index {end}",
                leader.term
            );
        }
        Ok(())
    }

    /// Checks that peer `number` is the only leader in `term`, and that a majority of voters has persisted the term.
    ///
    /// # Errors
    /// If another peer leads in the same term, or too few voters have persisted the term.
    pub(super) fn check_leader(&self, number: usize, term: u64) -> Result<()> {
        let other = *self.leaders.lock().entry(term).or_insert(number);
        ensure!(other == number, "peers {other} and {number} both lead in term {term}");
        let Some((_, _, serving)) = self.peers[number].serving() else { return Ok(()) };
        let roles = serving.node.roles();
        let voters: Vec<usize> = roles
            .iter()
            .filter(|(_, role)| *role == RaftRole::Voter)
            .filter_map(|(peer, _)| self.number_of(peer))
            .collect();
        let mut know = 0;
        for voter in &voters {
            if self.is_emptied(*voter) {
                know += 1;
                continue;
            }
            let left = self.peers[*voter].left();
            let disk = OnDisk::read(&*left.snapshot()?).context("cannot read the disk of a peer")?;
            know += usize::from(disk.term >= term);
        }
        // The `+ 1` accepts exactly half of the voters, because a newly added voter may not know the term yet.
        ensure!(
            know * 2 + 1 > voters.len(),
            "peer {number} leads in term {term}, of which only {know} of {} voters would know after a power failure",
            voters.len()
        );
        Ok(())
    }
}
