//! Finds the steps that this peer is to take. A record at rest is not read, except by a slow comparison.

use super::Sharding;
use cluster_core::{
    PinKey, PinKind,
    claims::{self, Owner, usage},
    ports::datastore::{Snapshot, StoreError},
    release::Release,
    shards::{Backlog, Facts, Record, State, Step, exports, read},
};
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::Duration,
};

/// For so long, the shards of an upload that has broken off wait for its client.
const UPLOAD_PATIENCE: Duration = Duration::from_hours(24);

/// So many claims are compared with their record in each round.
const COMPARED_AT_ONCE: usize = 256;

#[derive(Default)]
pub(super) struct Due {
    pub(super) steps: HashMap<u64, (Step, Record)>,
    /// The records that other peers work on.
    pub(super) of_others: HashSet<u64>,
}

impl Sharding {
    pub(super) fn due(&self, view: &dyn Snapshot, is_first: bool) -> Result<Due, StoreError> {
        // Before the records, which a request completes before it leaves this set.
        let in_requests = self.local.in_requests.lock().clone();
        let time = self.roster.expiry_time();
        let mut workers = self.roster.running();
        workers.retain(|peer| self.roster.is_writer(peer) && self.roster.release_of(peer).is_some());
        let has_labels = self.roster.writers_older_than(Release::V0_7).is_empty();
        let is_own =
            |it: &Record| it.worker == self.roster.local || (is_first && !workers.contains(&it.worker));
        // A worker whose clock is wrong expires nothing.
        let is_left_to_expire = |it: &Record| {
            is_first
                && it.state == State::Complete
                && it.is_expired_at(time)
                && self.roster.is_outvoted(&it.worker)
        };

        let overdue = read::overdue(view, time)?.into_iter().map(|record| (record, None));
        let differing =
            self.compare_next(view, is_own, has_labels)?.map(|record| (record, Some(Backlog::Claims)));
        let backlog = read::backlog(view)?.into_iter().map(|(record, backlog)| (record, Some(backlog)));
        let mut records = BTreeMap::new();
        for (record, backlog) in overdue.chain(backlog).chain(differing) {
            // A comparison says nothing about a record that is to end.
            if records.get(&record.id).is_none_or(|(_, noted)| *noted != Some(Backlog::Unwanted)) {
                records.insert(record.id, (record, backlog));
            }
        }
        // An earlier version stays until its successor has claimed the shards that they share.
        let mut bases = Vec::new();
        for (record, _) in records.values() {
            if matches!(record.state, State::Uploading | State::Splitting) && read::is_charged(view, record)?
            {
                bases.extend(read::earlier_versions(view, record)?);
            }
        }

        let mut due = Due::default();
        for (id, (record, backlog)) in records {
            if !is_own(&record) && !is_left_to_expire(&record) {
                due.of_others.insert(id);
                continue;
            }
            let owner = record.owner();
            let newest = match record.root {
                None => claims::read::listed(view, &owner, true, None, 1)?.0.pop(),
                Some(_) => None,
            };
            let facts = Facts {
                now: time,
                is_worker: record.worker == self.roster.local,
                is_in_request: in_requests.contains(&id),
                backlog,
                has_claims: usage::now(view, &owner, 0)?.pins > 0,
                lacks_released_claims: read::lacks_released_claims(view, &record)?,
                active: newest
                    .map_or(record.changed, |claim| claim.pin.created_at().millis().max(record.changed)),
                strands_claims: read::strands_dependents(view, &record)?,
                has_lost_a_dependent: read::has_lost_a_dependent(view, &record)?,
                patience: UPLOAD_PATIENCE,
            };
            let is_awaited = |step: &Step| {
                *step == Step::Release
                    && !facts.strands_claims
                    && record.root.is_some_and(|it| bases.contains(&it))
            };
            if let Some(step) = record.next_step(&facts).filter(|step| !is_awaited(step)) {
                due.steps.insert(id, (step, record));
            }
        }
        Ok(due)
    }

    /// Compares the next page of claims with their settled record, and returns that if their factors differ. Records and claims
    /// merge separately: the claims of a concurrent edit can win although the edit loses, and unsent ones are lost with their peer.
    /// Also returns it if a whole pin of the root has arrived since, or if its manifest lacks the label, as those of 0.6.0 do.
    fn compare_next(
        &self,
        view: &dyn Snapshot,
        is_own: impl Fn(&Record) -> bool,
        has_labels: bool,
    ) -> Result<Option<Record>, StoreError> {
        let (last_id, position) = self.local.compared.lock().clone();
        let Some(record) = read::after(view, last_id)? else {
            *self.local.compared.lock() = Default::default();
            return Ok(None);
        };
        if record.state != State::Complete || !record.is_settled || !is_own(&record) {
            *self.local.compared.lock() = (record.id, Vec::new());
            return Ok(None);
        }
        let wanted = read::wanted(view, &record)?;
        let (page, next) =
            claims::read::listed(view, &record.owner(), false, Some(&position), COMPARED_AT_ONCE)?;
        let is_placed_otherwise = page
            .iter()
            .any(|claim| claim.is_live() && Some(claim.pin.cid) != record.root && !wanted.is_met_by(claim));
        let differs = is_placed_otherwise || has_late_pin(view, &record)?;
        // A label is tried once in each turn, since it may need a manifest that is out of reach.
        let needs_label = has_labels && next.is_none() && lacks_label(view, &record)?;
        *self.local.compared.lock() = match next {
            // The step stays due until the page is right.
            _ if differs => (last_id, position),
            Some(next) => (last_id, next),
            None => (record.id, Vec::new()),
        };
        Ok((differs || needs_label).then_some(record))
    }
}

/// Returns whether `record` keeps its root, and the operator has a whole pin of that too.
fn has_late_pin(view: &dyn Snapshot, record: &Record) -> Result<bool, StoreError> {
    let Some(root) = record.root.as_ref().filter(|_| !record.is_derived).map(PinKey::from_cid) else {
        return Ok(false);
    };
    let whole = claims::read::own_pin(view, &root, &Owner::Operator)?;
    Ok(whole.is_some_and(|(pin, _)| pin.kind == PinKind::Data)
        && read::current(view, &root)?.is_some_and(|current| current.id == record.id))
}

fn lacks_label(view: &dyn Snapshot, record: &Record) -> Result<bool, StoreError> {
    let Some(layout) = record.layout else { return Ok(false) };
    let claims = claims::read::on(view, &PinKey::from_cid(&layout.manifest), Some(&record.owner()))?;
    Ok(claims.iter().any(|claim| claim.is_live() && !exports::is_labelled(claim, record)))
}
