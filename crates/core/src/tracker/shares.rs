//! Queues the pins that have claims, with one queue for each owner (reference/tenants.md#the-queue). The owners take turns, and
//! none gets more than half of the requests that may run. So one owner's slow pins do not hold up another's.

use crate::{
    PinKey,
    claims::{Claim, Owner, index, read},
    pinset::read::tracker_row,
    ports::datastore::{Snapshot, StoreError},
};
use std::collections::{BTreeSet, HashMap, VecDeque};

/// How many keys of one owner are kept in memory. The rest are found again in the list of its claims.
const LOOK_AHEAD: usize = 256;

#[derive(Debug, Default)]
struct Share {
    next: VecDeque<PinKey>,
    /// After which place in the list of its claims there are queued pins that `next` lacks.
    sweep: Option<Vec<u8>>,
    running: usize,
    /// How many requests may run beyond the half. Each small pin adds one, and any other halves them.
    extra: usize,
}

#[derive(Debug, Default)]
pub(super) struct Shares {
    /// Whether the cluster has ever had a claim. Until then, nothing is looked up.
    pub(super) is_on: bool,
    shares: HashMap<Owner, Share>,
    /// The keys of `shares`, in the order of their turns.
    turns: VecDeque<Owner>,
    running: HashMap<PinKey, Owner>,
}

impl Shares {
    /// Queues a pin for each of its owners. Returns `false` if it has no claim.
    pub(super) fn take(&mut self, view: &dyn Snapshot, key: &PinKey) -> Result<bool, StoreError> {
        let mut claims = if self.is_on { read::on(view, key, None)? } else { Vec::new() };
        claims.retain(Claim::is_live);
        for claim in &claims {
            let share = self.shares.entry(claim.owner.clone()).or_insert_with(|| {
                self.turns.push_back(claim.owner.clone());
                Share::default()
            });
            if share.next.len() >= LOOK_AHEAD {
                let mut before = index::place(claim);
                before.pop();
                share.sweep = Some(share.sweep.take().into_iter().fold(before, Vec::min));
            } else if !share.next.contains(key) {
                share.next.push_back(key.clone());
            }
        }
        Ok(!claims.is_empty())
    }

    /// Dequeues a pin of the next owner that runs none, or else fewer than `most`. The caller must read its row.
    pub(super) fn pop(
        &mut self,
        view: &dyn Snapshot,
        most: usize,
    ) -> Result<Option<(Owner, PinKey)>, StoreError> {
        // An owner whose sweep finds nothing now goes on at the next call, so that no call reads a million claims.
        let mut passed = BTreeSet::new();
        loop {
            let first_with = |has_room: &dyn Fn(&Owner, &Share) -> bool| {
                self.turns.iter().position(|owner| {
                    let is_ready = |share: &Share| {
                        has_room(owner, share) && (!share.next.is_empty() || share.sweep.is_some())
                    };
                    !passed.contains(owner) && self.shares.get(owner).is_some_and(is_ready)
                })
            };
            // Shards are the operator's, whose pins have no such limit.
            let place = first_with(&|_, share| share.running == 0).or_else(|| {
                first_with(&|owner, share| {
                    share.running < most + share.extra || owner.shard_record().is_some()
                })
            });
            let Some(owner) = place.and_then(|place| self.turns.remove(place)) else { return Ok(None) };
            self.turns.push_back(owner.clone());
            let Some(share) = self.shares.get_mut(&owner) else { return Ok(None) };
            if share.next.is_empty() {
                let (claims, more) = read::listed(view, &owner, false, share.sweep.as_deref(), LOOK_AHEAD)?;
                for key in claims.iter().map(|claim| claim.pin.key()) {
                    share.next.extend(
                        tracker_row(view, &key)?.is_some_and(|row| row.state.wants_pin()).then_some(key),
                    );
                }
                share.sweep = more;
            }
            match share.next.pop_front() {
                Some(key) => return Ok(Some((owner, key))),
                None => passed.insert(owner.clone()),
            };
            self.forget_if_idle(&owner);
        }
    }

    /// Notes whether the pin that [`Shares::pop`] has returned has started.
    pub(super) fn on_popped(&mut self, owner: Owner, started: Option<PinKey>) {
        match started.zip(self.shares.get_mut(&owner)) {
            Some((key, share)) => {
                share.running += 1;
                self.running.insert(key, owner);
            }
            None => self.forget_if_idle(&owner),
        }
    }

    /// `extra` says how the owner's extra requests change.
    pub(super) fn on_finished(&mut self, key: &PinKey, extra: impl Fn(usize) -> usize) {
        let Some(owner) = self.running.remove(key) else { return };
        if let Some(share) = self.shares.get_mut(&owner) {
            share.running -= 1;
            share.extra = extra(share.extra);
        }
        self.forget_if_idle(&owner);
    }

    fn forget_if_idle(&mut self, owner: &Owner) {
        if self
            .shares
            .get(owner)
            .is_some_and(|share| share.running == 0 && share.next.is_empty() && share.sweep.is_none())
        {
            self.shares.remove(owner);
            // It has had its turn of late, so it is near the end.
            self.turns.iter().rposition(|other| other == owner).and_then(|place| self.turns.remove(place));
        }
    }
}
