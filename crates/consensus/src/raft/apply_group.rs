//! A group of log entries that are applied to the pinset in one batch.

use super::{
    backend::RaftInput,
    cluster_id::ClusterId,
    codec::{self, StoredMembership, position},
    position::LogPosition,
    proposal::{Proposal, ProposalError, tables_in},
    rows::AppliedRow,
    type_config::{Entry, ProposalBytes},
};
use cluster_core::{UnixMillis, pinset::Input};
use cluster_runtime::Group;
use openraft::EntryPayload;

/// Maximum number of entries in one batch.
const ENTRIES: usize = 1024;

/// A batch is full once its proposals total this many bytes.
const BYTES: usize = 1024 * 1024;

/// Interval, in log entries, at which the stored results of old requests are pruned. Each pass can delete at least as
/// many results as one interval adds, so they do not pile up.
const FORGET_EVERY: u64 = 64;

/// A run of consecutive log entries, converted to inputs that the pinset writer applies together.
///
/// Every peer must reach the same pinset regardless of how it groups the entries, so the inputs depend only on the
/// entries. Two bookkeeping inputs are added: the first verifies that the group directly follows the last applied
/// entry, and the last records the new applied position.
#[derive(Debug)]
pub(super) struct ApplyGroup {
    inputs: Group<RaftInput>,
    /// For each proposal, its index in `inputs` and its nonce.
    proposals: Vec<(usize, u64)>,
    applied: AppliedRow,
    entries: usize,
    bytes: usize,
}

impl ApplyGroup {
    /// Starts an empty group that follows the entries applied so far.
    pub(super) fn after(applied: &AppliedRow) -> Self {
        Self {
            inputs: vec![(Input::Backend(RaftInput::After(applied.last)), applied.clock)],
            proposals: Vec::new(),
            applied: applied.clone(),
            entries: 0,
            bytes: 0,
        }
    }

    /// Creates a group of `entries`. They must directly follow the entries applied so far.
    pub(super) fn of(applied: &AppliedRow, entries: &[Entry]) -> Result<Self, ProposalError> {
        let mut group = Self::after(applied);
        entries.iter().try_for_each(|entry| group.add(entry))?;
        Ok(group)
    }

    pub(super) fn is_full(&self) -> bool {
        self.entries >= ENTRIES || self.bytes >= BYTES
    }

    /// Returns the log position that the pinset will have reached once this group is applied.
    pub(super) fn last(&self) -> Option<LogPosition> {
        self.applied.last
    }

    /// Adds the next entry of the log. Fails if the entry cannot be read.
    pub(super) fn add(&mut self, entry: &Entry) -> Result<(), ProposalError> {
        match &entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Normal(ProposalBytes(bytes)) if let Some(id) = ClusterId::of_founding(bytes) => {
                // Keep the first cluster ID in the log. A later leader may have proposed a second ID before it learned
                // of the first.
                self.applied.cluster.get_or_insert(id);
            }
            EntryPayload::Normal(ProposalBytes(bytes)) if let Some(change) = tables_in(bytes) => {
                self.push(Input::Backend(RaftInput::Tables(change)));
            }
            EntryPayload::Normal(ProposalBytes(bytes)) => {
                self.bytes += bytes.len();
                let proposal = Proposal::decode(bytes)?;
                if entry.log_id.leader_id.term <= proposal.last_term {
                    self.add_proposal(proposal);
                }
            }
            EntryPayload::Membership(members) => {
                let stored = StoredMembership::new(Some(entry.log_id), members.clone());
                self.applied.membership = codec::membership_row(&stored);
            }
        }
        if entry.log_id.index.is_multiple_of(FORGET_EVERY) {
            self.push(Input::Backend(RaftInput::ForgetRequests));
        }
        self.applied.last = Some(position(&entry.log_id));
        self.entries += 1;
        Ok(())
    }

    fn add_proposal(&mut self, Proposal { ordered, at, nonce, .. }: Proposal) {
        // `clock` decides when stored request results expire. Take the maximum so that it never goes backwards, even if
        // a new leader's clock is behind.
        self.applied.clock = self.applied.clock.max(at);
        self.proposals.push((self.inputs.len(), nonce));
        // Timestamp the pin with the proposal's time rather than `applied.clock`, which one peer with a wrong clock may
        // have pushed far into the future.
        self.inputs.push((Input::Ordered(Box::new(ordered)), at));
    }

    fn push(&mut self, input: Input<RaftInput>) {
        let clock: UnixMillis = self.applied.clock;
        self.inputs.push((input, clock));
    }

    /// Returns the inputs for the pinset's writer, each proposal's input index and nonce, and the [`AppliedRow`] that
    /// will be stored once the group is applied.
    pub(super) fn finish(mut self) -> (Group<RaftInput>, Vec<(usize, u64)>, AppliedRow) {
        self.push(Input::Backend(RaftInput::Applied(self.applied.clone())));
        (self.inputs, self.proposals, self.applied)
    }
}
