//! Creates a cluster of one peer from an existing pinset, for example after an import.

use super::{
    NodeId,
    cluster_id::ClusterId,
    codec::{self, StoredMembership, log_id},
    position::LogPosition,
    rows::{APPLIED, AppliedRow, PURGED, VOTE, position_row},
    type_config::{TypeConfig, Vote, alias},
};
use cluster_core::{
    PeerId,
    ports::datastore::{Batch, Datastore, Durability, StoreError, Tree},
};
use openraft::Membership;
use std::collections::BTreeSet;

/// The log of the new cluster begins after this position, as if an entry there had created the whole pinset and had
/// then been purged. So peers that join receive the pinset as a snapshot.
const BEGIN: LogPosition = LogPosition { term: 1, index: 1 };

/// Makes a peer the only voter of a new cluster with the pins in its store. The peer must be stopped and must not have
/// a log yet. When it starts, it elects itself. Does blocking disk I/O.
///
/// # Errors
/// When the store fails; then nothing was changed.
pub fn create_cluster(store: &dyn Datastore, local: PeerId) -> Result<ClusterId, StoreError> {
    let node = NodeId::from(local);
    let voter = Membership::new_with_defaults(vec![BTreeSet::from([node])], []);
    let membership = StoredMembership::new(Some(log_id(BEGIN)), voter);
    let cluster = ClusterId::random();
    let applied = AppliedRow {
        last: Some(BEGIN),
        membership: codec::membership_row(&membership),
        cluster: Some(cluster),
        ..AppliedRow::default()
    };
    let leader_id = alias::LeaderIdOf::<TypeConfig> { term: BEGIN.term, voted_for: node };
    let mut batch = Batch::new();
    batch.put(Tree::RaftState, VOTE, codec::write_vote(&Vote { leader_id, committed: false }));
    batch.put(Tree::RaftState, PURGED, position_row(BEGIN));
    batch.put(Tree::RaftState, APPLIED, applied.encode());
    store.commit(batch, Durability::Flushed)?;
    Ok(cluster)
}
