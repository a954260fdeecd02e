//! Reads the claims of tenants and names that [depend on the shards](Claim::depends_on_shards) of a root.

use super::of_root;
use crate::{
    PinDepth, PinKey,
    claims::{self, Claim, Owner, usage},
    ports::datastore::{Snapshot, StoreError},
    shards::{Record, State, Wanted},
};

fn is_of_tenant(claim: &Claim) -> bool {
    !claim.owner.is_operator() && claim.owner.shard_record().is_none()
}

/// Returns whether a name keeps `root` in shards.
pub fn has_sharded_version(view: &dyn Snapshot, root: &PinKey) -> Result<bool, StoreError> {
    let own = claims::read::on(view, root, Some(&Owner::Operator))?;
    Ok(own.iter().any(|claim| claim.is_live() && claim.is_sharded_version()))
}

/// Returns whether claims depend on the root of `record`, which has ended, and is the one to bring it back: no record is live, and
/// it is the last one that has shards.
pub fn strands_dependents(view: &dyn Snapshot, record: &Record) -> Result<bool, StoreError> {
    let Some(root) = record.root.as_ref().filter(|_| record.state.has_ended()).map(PinKey::from_cid) else {
        return Ok(false);
    };
    let claims = claims::read::on(view, &root, None)?;
    let is_tenants_whole_pin =
        |claim: &Claim| is_of_tenant(claim) && claim.is_live() && claim.pin.depth != PinDepth::DIRECT;
    // Its copies may still be coming from the shards.
    let feeds_a_whole_pin = record.state == State::Removed
        && record.layout.is_some()
        && claims.iter().any(is_tenants_whole_pin)
        && usage::now(view, &record.owner(), 0)?.pins > 0;
    if !Wanted::of(record, &claims).has_dependents && !feeds_a_whole_pin {
        return Ok(false);
    }
    let records = of_root(view, &root)?;
    let last = records.iter().max_by_key(|other| (other.layout.is_some(), other.changed, other.id));
    Ok(!records.iter().any(Record::is_live) && last.is_some_and(|last| last.id == record.id))
}

/// Returns whether a tenant or a name has ended or converted a claim on the root since `record` was made.
pub fn has_lost_a_dependent(view: &dyn Snapshot, record: &Record) -> Result<bool, StoreError> {
    let Some(root) = record.root.as_ref().filter(|_| record.is_derived).map(PinKey::from_cid) else {
        return Ok(false);
    };
    let mut claims = claims::read::on(view, &root, None)?;
    claims.retain(|claim| is_of_tenant(claim) || claim.is_operators_version());
    Ok(claims.iter().any(|claim| match &claim.end {
        Some(end) => claim.depends_on_shards() && end.at >= record.created,
        None => !claim.depends_on_shards() && claim.pin.timestamp > Some(record.created.seconds()),
    }))
}

/// Returns whether the operator or a quota answers for the content of `record`. Otherwise it must not keep an earlier version.
pub fn is_charged(view: &dyn Snapshot, record: &Record) -> Result<bool, StoreError> {
    let Some(root) = record.root.as_ref().filter(|_| record.is_derived).map(PinKey::from_cid) else {
        return Ok(true);
    };
    Ok(claims::read::on(view, &root, None)?
        .iter()
        .any(|it| it.is_live() && it.is_sharded() && it.size.is_some()))
}
