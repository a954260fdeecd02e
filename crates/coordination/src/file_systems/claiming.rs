//! The job that claims new roots, and ends the claims on earlier ones once a later one has its copies.

use super::{
    FileSystems,
    system::{Root, System},
};
use crate::naming::{ClaimId, Copies};
use cluster_core::{
    Pin, PinKey,
    claims::{Act, Label, Owner},
    naming::Name,
    ports::{
        cluster_api::ApiError,
        consensus::{Operation, OperationKind},
    },
    tenant::Quota,
};
use cluster_files::is_empty_root;
use cluster_runtime::{now, round};
use futures_util::{FutureExt, StreamExt, stream};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

const TICK: Duration = Duration::from_millis(250);
/// The last root that had its copies, the next one, which must get the time to finish, and the newest.
const MAX_CLAIMS: usize = 3;
const AT_ONCE: usize = 32;

impl FileSystems {
    pub(super) async fn keep_claiming(&self) {
        loop {
            sleep(TICK).await;
            let Ok(systems) = self.local.by_owner().await else { continue };
            let mut due = Vec::from_iter(systems.lock().values().cloned());
            due.retain(|system| system.state.lock().progress.next_look <= Some(Instant::now()));
            if self.naming.pinset.is_readable() {
                round(stream::iter(due).for_each_concurrent(AT_ONCE, |system| self.look_at(system).boxed()))
                    .await;
            }
        }
    }

    async fn look_at(&self, system: Arc<System>) {
        let problem = self.tend(&system).boxed().await.unwrap_or_else(|error| Some(error.to_string()));
        let mut state = system.state.lock();
        let (is_settled, progress) = (state.is_settled(), &mut state.progress);
        if let Some(cause) = problem.as_ref().filter(|_| progress.problem.is_none()) {
            tracing::warn!(target: "cluster", tenant = %system.owner, cause, "a file system lacks copies; trying again");
        }
        progress.on_look(is_settled, problem);
    }

    /// Returns what [`Naming`](crate::Naming) needs to know of a file system.
    pub(super) fn as_name(&self, owner: &Owner) -> Name {
        Name::new(owner.clone(), Label::of_files(&self.naming.roster.local), None, now())
    }

    /// Takes the next step. Returns what holds up the copies.
    async fn tend(&self, system: &Arc<System>) -> Result<Option<String>, ApiError> {
        self.clear_if_left(system).await?;
        let (Some(root), name) = (system.root(), self.as_name(&system.owner)) else { return Ok(None) };
        let is_empty = is_empty_root(&root.cid);
        let mut kept = Vec::new();
        for id in root.claims.iter().filter(|_| !is_empty) {
            if self.naming.stored_claim(&name, *id).await?.is_some() {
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
        let (mut is_copying, mut problem, unchecked) = (false, None, if is_settled { 0 } else { kept.len() });
        for place in (0..unchecked).rev() {
            match self.naming.copies(&name, kept[place]).await? {
                // One copy may be the minimum. But an absent peer has the last root, and would drop it.
                Copies::Enough { more_are_coming: false, copies: 1 }
                    if place > 0 && self.wants_a_second_copy(&name).await =>
                {
                    self.naming.replace_silent_holders(kept[place].0, 2, &[]).await;
                    problem = Some("only one of the peers that are to hold them runs".to_owned());
                }
                Copies::Enough { more_are_coming: false, .. } => {
                    is_settled |= kept[place] == root.id();
                    kept.drain(..place);
                    break;
                }
                // The operator has taken this root down.
                Copies::Refused(_) => is_settled |= kept[place] == root.id(),
                Copies::Stuck(cause) => problem = problem.or(Some(cause)),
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
            self.claim(system, &name).await?;
        }
        Ok(problem)
    }

    async fn wants_a_second_copy(&self, name: &Name) -> bool {
        self.naming.pin_options(name).is_ok_and(|options| options.replication.max != 1)
            && !self.naming.roster.is_departing()
            && !self.naming.contact.writers().await.is_empty()
    }

    async fn keep_only(&self, system: &Arc<System>, root: &Root, kept: Vec<ClaimId>) -> Result<(), ApiError> {
        let ended = Vec::from_iter(root.claims.iter().copied().filter(|id| !kept.contains(id)));
        for id in &ended {
            self.release(&system.owner, *id).await?;
        }
        self.amend(system, |root| {
            root.iter_mut().for_each(|root| root.claims.retain(|id| !ended.contains(id)))
        })
        .await
        .map(drop)
    }

    pub(super) async fn release(&self, owner: &Owner, id: ClaimId) -> Result<(), ApiError> {
        if self.naming.stored_claim(&self.as_name(owner), id).await?.is_some() {
            let end = Act::End { owner: owner.clone(), request: Some(id.1) };
            self.naming.pinning.act_on(PinKey::from_cid(&id.0), end).boxed().await?;
        }
        Ok(())
    }

    async fn claim(&self, system: &Arc<System>, name: &Name) -> Result<(), ApiError> {
        // Noted first, so that a crash leaves no claim that nobody ends. This also flushes the root.
        let note = |root: &mut Root| {
            let id = root.id();
            root.claims.retain(|other| *other != id);
            root.claims.push(id);
        };
        let Some(root) = self.amend(system, |root| root.iter_mut().for_each(note)).await? else {
            return Ok(());
        };
        let (naming, options) = (&self.naming, self.naming.pin_options(name)?);
        // This peer has all blocks, and the holders so far have most.
        let before = naming.pinset.pin_of(PinKey::from_cid(&root.claims[0].0)).await?;
        let mut allocations = before.map_or_else(|| vec![naming.roster.local], |(pin, _)| pin.allocations);
        let usable = naming.pinning.candidates(&[], &[]);
        allocations.retain(|peer| usable.contains(peer) && !options.replication.is_everywhere());
        let act = Act::Make {
            owner: name.owner.clone(),
            request: Some(root.changed.0),
            size: Some(root.size),
            // The change was checked, and is acknowledged.
            quota: Quota::default(),
            label: Some(name.label.clone()),
        };
        let pin = Pin { options, allocations, ..Pin::new(root.cid) };
        let operation =
            Operation { claim: Some(act.into()), ..Operation::new(OperationKind::Pin(pin.into())) };
        naming.pinning.submit(operation).boxed().await?;
        system.state.lock().progress.claimed = Some(Instant::now());
        Ok(())
    }
}
