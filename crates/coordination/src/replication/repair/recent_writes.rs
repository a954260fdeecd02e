//! What a verdict says about file systems that are being written to (reference/files.md).
//!
//! With steady writes, the newest root always lacks copies. So a verdict covers what was acknowledged before it was asked
//! for: it waits for the copies of that, and leaves later changes to the next verdict.

use super::RepairService;
use crate::{
    membership::inventory::{LocalState, LocalStates},
    ownership::mfs::Copying,
    roster::inventory_query::InventoryQuery,
};
use cluster_core::{
    PeerId, Pin, PinKey,
    claims::{self, Claim, Source},
    ports::cluster_api::ApiError,
};
use futures_util::future::join_all;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::sleep;

const ASK_EVERY: Duration = Duration::from_millis(100);

/// The changes of a peer's file systems that a verdict covers.
struct Covered {
    latest_change: u64,
    /// The owners whose covered changes lack copies. Their later roots count too, since those have the same files.
    lagging_owners: Vec<String>,
}

impl Covered {
    fn of(state: &LocalState) -> Option<Self> {
        let lagging_owners = state.fresh_roots.iter().map(|root| root.owner.clone()).collect();
        Some(Self { latest_change: state.latest_change?, lagging_owners })
    }

    fn leaves_out(&self, claim: &Claim) -> bool {
        let is_lagging = self.lagging_owners.iter().any(|owner| owner == claim.owner.as_str());
        claim.request > self.latest_change && !is_lagging
    }
}

impl RepairService {
    /// Waits for the fresh roots whose copies are under way, and drops those from `states` that have got them.
    pub(super) async fn await_fresh_roots(&self, states: &mut LocalStates) {
        let waits = states.answered.iter_mut().map(|(peer, state)| self.await_roots_of(*peer, state));
        join_all(Vec::from_iter(waits)).await;
    }

    async fn await_roots_of(&self, peer: PeerId, state: &mut LocalState) {
        let under_way = state.fresh_roots.iter().filter(|root| root.is_keeping_up);
        let mut awaited = Vec::from_iter(under_way.map(|root| (root.owner.clone(), root.change)));
        // The peer ends this: it calls a change late after half a minute.
        while !awaited.is_empty() {
            let question = InventoryQuery::CopyChanges(awaited.clone());
            let Ok(Some(answers)) = question.put::<Vec<Copying>>(&self.roster, peer).await else { return };
            for ((owner, change), copying) in std::mem::take(&mut awaited).into_iter().zip(answers) {
                match copying {
                    Copying::Done => state.fresh_roots.retain(|root| root.owner != owner),
                    Copying::UnderWay => awaited.push((owner, change)),
                    Copying::Late => {}
                }
            }
            if !awaited.is_empty() {
                sleep(ASK_EVERY).await;
            }
        }
    }

    /// Finds those of `pins` that only stand for changes which came after `states`.
    pub(super) async fn written_after<'a>(
        &self,
        states: &LocalStates,
        pins: impl Iterator<Item = &'a Pin>,
    ) -> Result<BTreeSet<PinKey>, ApiError> {
        let keys = Vec::from_iter(pins.filter(|pin| pin.is_claimed).map(Pin::key));
        let covered = states.answered.iter().filter_map(|(peer, state)| Some((*peer, Covered::of(state)?)));
        let covered = BTreeMap::from_iter(covered);
        let is_left_out = move |claim: &Claim| {
            let Source::Mfs(peer) = &claim.source else { return false };
            covered.get(peer).is_some_and(|covered| covered.leaves_out(claim))
        };
        let found = self.pinset.view(move |view| {
            let mut found = BTreeSet::new();
            for key in keys {
                let claims = claims::read::on(view, &key, None)?;
                if claims.iter().filter(|claim| claim.is_live()).all(&is_left_out) {
                    found.insert(key);
                }
            }
            Ok(found)
        });
        found.await
    }
}
