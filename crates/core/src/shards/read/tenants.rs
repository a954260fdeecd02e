//! Reads the claims of tenants that rely on a root.

use super::{of_root, wanted};
use crate::{
    PinKey, claims,
    ports::datastore::{Snapshot, StoreError},
    shards::Record,
};

/// Returns whether tenants rely on the root of `record`, which has ended, and is the one to bring it back: no record is live, and
/// it is the last one that has shards.
pub fn strands_tenants(view: &dyn Snapshot, record: &Record) -> Result<bool, StoreError> {
    let Some(root) = record.root.as_ref().filter(|_| record.state.has_ended()).map(PinKey::from_cid) else {
        return Ok(false);
    };
    if !wanted(view, record)?.has_tenants {
        return Ok(false);
    }
    let records = of_root(view, &root)?;
    let last = records.iter().max_by_key(|other| (other.layout.is_some(), other.changed, other.id));
    Ok(!records.iter().any(Record::is_live) && last.is_some_and(|last| last.id == record.id))
}

/// Returns whether a tenant has ended or converted a claim on the root since `record` was made.
pub fn has_lost_a_tenant(view: &dyn Snapshot, record: &Record) -> Result<bool, StoreError> {
    let Some(root) = record.root.as_ref().filter(|_| record.is_for_tenants).map(PinKey::from_cid) else {
        return Ok(false);
    };
    let mut claims = claims::read::on(view, &root, None)?;
    claims.retain(|claim| !claim.owner.is_operator() && claim.owner.shard_record().is_none());
    Ok(claims.iter().any(|claim| match &claim.end {
        Some(end) => claim.is_sharded() && end.at >= record.created,
        None => !claim.is_sharded() && claim.pin.timestamp > Some(record.created.seconds()),
    }))
}
