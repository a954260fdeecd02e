//! The job that claims new roots, and ends the claims on earlier ones once a later one has its copies.

use super::{
    MfsService,
    system::{Root, System},
};
use crate::ownership::claims::Copies;
use cluster_core::{
    Pin, PinKey, UnixMillis,
    claims::{Admission, Claim, ClaimId, Source},
    ports::{cluster_api::ApiError, consensus::Precondition},
    tables::Tenants,
};
use cluster_mfs::is_empty_root;
use cluster_runtime::round;
use futures_util::{FutureExt, StreamExt, stream};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

const TICK: Duration = Duration::from_millis(250);
/// The last root that had its copies, the next one, which must get the time to finish, and the newest.
const MAX_CLAIMS: usize = 3;
const AT_ONCE: usize = 32;

impl MfsService {
    pub(super) async fn keep_claiming(&self) {
        loop {
            sleep(TICK).await;
            let Ok(systems) = self.local.by_owner().await else { continue };
            let mut due = Vec::from_iter(systems.lock().values().cloned());
            due.retain(|system| system.state.lock().progress.next_look <= Some(Instant::now()));
            if self.claims.pinset.is_readable() {
                round(stream::iter(due).for_each_concurrent(AT_ONCE, |system| self.look_at(system).boxed()))
                    .await;
            }
        }
    }

    async fn look_at(&self, system: Arc<System>) {
        let problem = self.tend(&system).boxed().await.unwrap_or_else(|error| Some(error.to_string()));
        let mut state = system.state.lock();
        let is_settled = state.is_settled();
        let progress = &mut state.progress;
        if let Some(cause) = problem.as_ref().filter(|_| progress.problem.is_none()) {
            tracing::warn!(target: "cluster", tenant = %system.owner, cause, "a file system lacks copies; trying again");
        }
        progress.on_look(is_settled, problem);
    }

    /// Takes the next step. Returns what holds up the copies.
    async fn tend(&self, system: &Arc<System>) -> Result<Option<String>, ApiError> {
        self.follow_owner(system).await?;
        let Some(root) = system.root() else { return Ok(None) };
        let owner = &system.owner;
        let is_empty = is_empty_root(&root.cid);
        if is_empty {
            system.state.lock().progress.on_copied(root.changed);
        }
        let roster = &self.claims.roster;
        let factors = roster.default_factors(owner, roster.policies().default.as_deref().unwrap_or_default());
        let mut kept = Vec::new();
        for id in root.claims.iter().filter(|_| !is_empty) {
            if self.claims.get(owner, *id).await?.is_some() {
                kept.push(*id);
            }
        }
        if !is_empty
            && root.claims.contains(&root.id())
            && !kept.contains(&root.id())
            && system.state.lock().progress.changed.is_none()
        {
            // The folder may be from before a later root ended this claim.
            self.recover(system).boxed().await?;
            if system.root().as_ref() != Some(&root) {
                return Ok(None);
            }
        }
        let mut is_settled =
            is_empty || (kept == [root.id()] && system.state.lock().progress.settled == Some(root.changed));
        let mut is_copying = false;
        let mut problem = None;
        let unchecked = if is_settled { 0 } else { kept.len() };
        for place in (0..unchecked).rev() {
            match self.claims.copies(owner, kept[place]).await? {
                // One copy may be the minimum. But an absent peer has the last root, and would drop it.
                Copies::Enough { more_are_coming: false, copies: 1 }
                    if place > 0 && self.wants_a_second_copy(factors.max).await =>
                {
                    self.claims.ensure_holders(kept[place].0, 2, &[]).await?;
                    problem = Some("only one of the peers that are to hold them runs".to_owned());
                }
                Copies::Enough { more_are_coming: false, .. } => {
                    is_settled |= kept[place] == root.id();
                    let progress = &mut system.state.lock().progress;
                    let (_, change) = kept[place];
                    progress.on_copied(UnixMillis(change));
                    if place + 1 == kept.len() {
                        progress.on_last_claim_copied();
                    }
                    kept.drain(..place);
                    break;
                }
                // The operator has taken this root down.
                Copies::Refused(_) => is_settled |= kept[place] == root.id(),
                Copies::Stuck(cause) => {
                    problem = problem.or(Some(cause));
                    self.claims.ensure_holders(kept[place].0, factors.needed(), &[]).await?;
                    if self.is_as_safe_as(kept[place], &kept[..place]).await? {
                        kept.drain(..place);
                        break;
                    }
                }
                _ => is_copying = true,
            }
        }
        if kept.len() > MAX_CLAIMS {
            kept.drain(MAX_CLAIMS - 1..kept.len() - 1);
        }
        let is_claimed = is_empty || kept.last() == Some(&root.id());
        if kept != root.claims {
            self.keep_only(system, &root, kept).await?;
        }
        system.state.lock().progress.settled = is_settled.then_some(root.changed);
        if is_claimed {
            let mut state = system.state.lock();
            if state.root.as_ref().is_some_and(|now| now.changed == root.changed) {
                state.unclaimed = None;
            }
        } else if system.state.lock().progress.may_claim(is_copying) {
            self.claim(system).await?;
        }
        Ok(problem)
    }

    /// With too few peers, no root gets its minimum. One still outdates those that have no more holders than it has copies.
    async fn is_as_safe_as(&self, (cid, _): ClaimId, earlier: &[ClaimId]) -> Result<bool, ApiError> {
        let copies = self.claims.complete_holders(&cid).await?.len();
        let pins = self
            .claims
            .pinset
            .pins_of(earlier.iter().map(|(cid, _)| PinKey::from_cid(cid)).collect())
            .await?;
        Ok(copies > 0 && pins.iter().all(|(pin, _)| (1..=copies).contains(&pin.allocations.len())))
    }

    async fn wants_a_second_copy(&self, max_factor: i32) -> bool {
        max_factor != 1 && !self.claims.roster.is_departing() && !self.sync_status.writers().await.is_empty()
    }

    async fn keep_only(&self, system: &Arc<System>, root: &Root, kept: Vec<ClaimId>) -> Result<(), ApiError> {
        let ended = Vec::from_iter(root.claims.iter().copied().filter(|id| !kept.contains(id)));
        for id in &ended {
            self.claims.end(&system.owner, *id).await?;
        }
        self.amend(system, |root| {
            root.iter_mut().for_each(|root| root.claims.retain(|id| !ended.contains(id)))
        })
        .await
        .map(drop)
    }

    async fn claim(&self, system: &Arc<System>) -> Result<(), ApiError> {
        let claims = &self.claims;
        let owner = &system.owner;
        let is_orphan = !owner.is_operator() && !claims.roster.rows().has::<Tenants>(owner);
        if is_orphan && !*self.sync_status.in_touch().borrow() {
            // The tenant's row may be on its way.
            return Ok(());
        }
        // Noted first, so that a crash leaves no claim that nobody ends. This also flushes the root.
        let note = |root: &mut Root| {
            let id = root.id();
            root.claims.retain(|other| *other != id);
            root.claims.push(id);
        };
        let Some(root) = self.amend(system, |root| root.iter_mut().for_each(note)).await? else {
            return Ok(());
        };
        // The holders so far have most blocks. This peer has all, so it needs no room for them.
        let mut pin =
            Pin { allocations: claims.holders_for_successor(&root.claims[0].0).await?, ..Pin::new(root.cid) };
        let local = claims.roster.local;
        let source = Source::Mfs(claims.roster.local);
        if pin.allocations.is_empty() && claims.roster.may_hold()(&local) && !claims.roster.is_departing() {
            pin.allocations.push(local);
        }
        pin.options.name = source.to_string();
        let policies = claims.roster.policies();
        policies.fill_in(&mut pin.options, None);
        pin.options.replication = claims.roster.default_factors(owner, pin.options.policy());
        let claim =
            Claim { request: root.changed.0, size: Some(root.size), source, ..claims.draft(owner, pin) };
        claims.put(claim, Admission::Admitted, Precondition::None).boxed().await?;
        if is_orphan {
            tracing::warn!(target: "cluster", owner = owner.full_id(), cid = %root.cid, "keeping the MFS of an unknown tenant: see `cluster-ctl tenant ls --orphans`");
        }
        system.state.lock().progress.claimed = Some(Instant::now());
        Ok(())
    }
}
