//! The part of `health content` that the pinset does not show (reference/copies.md#what-one-peer-alone-can-hold).

use super::{RepairService, live_copies::Living};
use crate::membership::inventory::{Exposure, KuboCopies, LocalState, LocalStates, is_in_pinset};
use cluster_core::{
    PeerId,
    claims::Owner,
    inventory::StateKind,
    peer_state::IpfsHealth,
    pinset::holder_sets::HolderSet,
    planner::Copies,
    ports::{
        cluster_api::ApiError,
        files_api::FilesApi,
        repair_api::{ContentHealth, Problem},
    },
};

/// How many fresh MFS roots are named. All are counted.
const NAMED: usize = 20;

/// What the inventories add to the count of the pins.
#[derive(Default)]
pub(super) struct StateHealth {
    /// For each MFS root that has no pin yet, the peer that has it and the factor that it needs.
    unpinned_roots: Vec<HolderSet>,
    exposures: Vec<Exposure>,
    problems: Vec<Problem>,
    silent_state: Option<String>,
}

impl RepairService {
    /// Call this before the pins are counted, so that a root whose pin arrives meanwhile is not missed by both.
    pub(super) async fn state_health(&self, states: &LocalStates) -> Result<StateHealth, ApiError> {
        let roster = &*self.roster;
        let mut health = StateHealth::default();
        let only_on = |has: fn(&LocalState) -> bool, what: &str| {
            let peers = states.answered.iter().filter(|(_, state)| has(state));
            Vec::from_iter(peers.map(|(peer, _)| Exposure {
                copies: 1,
                cause: format!("{} has {what}", roster.name_of(peer)),
            }))
        };
        let mut kubos = Vec::from_iter(states.answered.iter().map(|(peer, state)| KuboCopies {
            roster,
            peer: *peer,
            state,
            others: states,
        }));
        // A daemon that is down is reported as such, and its loss is counted already.
        kubos.retain(|kubo| roster.state(&kubo.peer).ipfs != IpfsHealth::Down);
        // A peer that drains acknowledges nothing that only it has.
        let mut silent = states.silent.clone();
        let leaving = roster.leaving();
        silent.retain(|peer| !leaving.contains(peer));
        health.problems.extend(silent.first().map(|peer| {
            let more =
                if silent.len() > 1 { format!(" and {} more", silent.len() - 1) } else { String::new() };
            let who = roster.name_of(peer) + &more;
            Problem::general(format!(
                "no answer from {who}: it is not known whether changes, files or keys exist only there"
            ))
        }));
        for kind in StateKind::ALL {
            let exposures = match kind {
                // The census counts these.
                StateKind::Pins | StateKind::SurplusCopies => continue,
                // Sending them would let a monitor's polls override `batching`.
                StateKind::UnsentChanges => {
                    only_on(|state| state.has_unsent_changes, "changes that it has not sent yet")
                }
                StateKind::UnpinnedUploads => {
                    only_on(|state| state.has_new_uploads, "an upload whose pin is yet to come")
                }
                StateKind::MfsRoots => {
                    self.count_fresh_roots(states, &mut health).await?;
                    health.silent_state = self.silent_mfs(&silent).await?;
                    continue;
                }
                StateKind::GuardedTables => Vec::from_iter(self.exposure_of_tables(states).await),
                StateKind::KuboMfs => kubos.iter().filter_map(KuboCopies::of_mfs).collect(),
                StateKind::KuboKeys => kubos.iter().filter_map(KuboCopies::of_keys).collect(),
            };
            health.exposures.extend(exposures);
        }
        Ok(health)
    }

    /// Explains why what was pinned through this peer is not in the cluster's pinset, if no running writer trusts it.
    pub(super) fn distrust_by_all_writers(&self) -> Option<String> {
        let roster = &self.roster;
        let mut writers = roster.running();
        writers.retain(|peer| *peer != roster.local && roster.is_writer(peer));
        let distrusting = roster.distrusting.lock().clone();
        let first = writers.first().filter(|_| writers.iter().all(|peer| distrusting.contains(peer)))?;
        Some(format!(
            "no other writer trusts this peer, so they lack the changes made here. `cluster-ctl peers ls --all` on {} says what to do",
            roster.name_of(first)
        ))
    }

    async fn count_fresh_roots(
        &self,
        states: &LocalStates,
        health: &mut StateHealth,
    ) -> Result<(), ApiError> {
        for (peer, state) in &states.answered {
            for root in &state.fresh_roots {
                let is_pinned = is_in_pinset(&self.pinset, &root.cid).await?;
                if !is_pinned {
                    let owner = root.tenant().unwrap_or(Owner::Operator);
                    let policies = self.roster.policies();
                    let min = self
                        .roster
                        .default_factors(&owner, policies.default.as_deref().unwrap_or_default())
                        .needed();
                    health.unpinned_roots.push(HolderSet {
                        peers: vec![*peer],
                        min,
                        max: min,
                        ..HolderSet::default()
                    });
                }
                if (!is_pinned || root.problem.is_some()) && health.problems.len() < NAMED {
                    health.problems.push(Problem::general(root.describe(&self.roster.name_of(peer))));
                }
            }
        }
        Ok(())
    }

    /// Names a silent peer that is known to serve an MFS.
    async fn silent_mfs(&self, silent: &[PeerId]) -> Result<Option<String>, ApiError> {
        if silent.is_empty() {
            return Ok(None);
        }
        let roots = self.files.list(None).await?;
        let peer = roots.iter().map(|root| root.peer).find(|peer| silent.contains(peer));
        Ok(peer.map(|peer| {
            format!(
                "{} is silent, and may have newer files (MFS) than `cluster-ctl files ls` shows. Start it, or if it is gone \
                 for good, use `files take` and `peers rm --forget`",
                self.roster.name_of(&peer)
            )
        }))
    }

    async fn exposure_of_tables(&self, states: &LocalStates) -> Option<Exposure> {
        states.answered.values().find(|state| state.has_guarded_rows)?;
        let copies = self.tables.count_replicas(states.answered.keys().copied().collect()).await.max(1);
        let cause = format!(
            "tokens, tenants, claims and the keys of names are on only {copies} of the running peers; followers and Go peers \
             do not get them. Add a trusted peer, or keep a `cluster-ctl backup`"
        );
        Some(Exposure { copies, cause })
    }
}

impl StateHealth {
    pub(super) fn add_to(self, health: &mut ContentHealth, living: &Living) {
        for set in self.unpinned_roots {
            // Its peer has just reported it.
            health.census.count(1, &Copies { allocated: 1, ..living.judge(&set, &[], &[]) });
        }
        health.problems.extend(self.problems);
        health.silent_state = self.silent_state;
        // What has as many copies as the pins is not worth a line, nor is the single copy on a peer that is alone.
        let too_few = health.census.survives_losses().unwrap_or(0).max((health.peers.len() > 1).into());
        for Exposure { copies, cause } in self.exposures {
            health.census.count_other_state(copies);
            health.problems.extend((copies <= too_few).then(|| Problem::general(cause)));
        }
    }
}
