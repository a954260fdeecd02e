//! `tenant rm`. Without `--force`, it first makes sure that no peer has data of the tenant
//! (reference/copies.md#what-one-peer-alone-can-hold).

use super::existing;
use crate::pinset_reader::pages::PAGE;
use crate::{
    SyncStatus,
    membership::inventory::{LocalState, LocalStates},
};
use cluster_core::{
    PeerId, UnixMillis,
    claims::Owner,
    claims::read,
    inventory::StateKind,
    naming,
    ports::cluster_api::ApiError,
    tables::{Rows, Tenants, Tokens, Write},
    tenant::Tenant,
};
use cluster_runtime::now;
use std::sync::Arc;

/// A request can begin at any moment. So an empty tenant is suspended on all writers, and checked again. A request that stores
/// something looks at the suspension afterwards: either it fails, or the second check finds what it has stored.
pub(super) async fn remove(sync_status: Arc<SyncStatus>, owner: Owner, force: bool) -> Result<(), ApiError> {
    let sync_status = &*sync_status;
    let owner = &owner;
    if force {
        return write_removal(sync_status, owner, None).await;
    }
    // First without the suspension, which would disturb a tenant that is in use.
    Box::pin(require_empty(sync_status, owner, None)).await?;
    let (was_suspended, told) = set_suspended(sync_status, owner, true).await?;
    let mut removed = Box::pin(require_empty(sync_status, owner, Some(&told))).await;
    if removed.is_ok() {
        removed = write_removal(sync_status, owner, Some(was_suspended)).await;
    }
    if removed.is_err() && !was_suspended {
        set_suspended(sync_status, owner, false).await?;
    }
    removed
}

/// It begins no rank, so that its passing suspension and the end of that yield to one that somebody has asked for.
fn with_suspension(tenant: &Tenant, is_suspended: bool) -> Tenant {
    let mut changed = Tenant { is_suspended, ..tenant.clone() };
    changed.note_changes(tenant, now(), false);
    changed
}

/// Returns whether the tenant was suspended before, and the other peers that have confirmed the change.
async fn set_suspended(
    sync_status: &SyncStatus,
    owner: &Owner,
    is_suspended: bool,
) -> Result<(bool, Vec<PeerId>), ApiError> {
    let mut was_suspended = false;
    let write = |known: &Rows| {
        let tenant = existing(known, owner)?;
        was_suspended = tenant.is_suspended;
        Ok(vec![Write::put::<Tenants>(owner, &with_suspension(&tenant, is_suspended))])
    };
    let told = sync_status.tables.write_confirmed(write).await?;
    Ok((was_suspended, told))
}

/// Marks the tenant as removed, and revokes all tokens with its ID. A restore brings back `was_suspended`, if that is given.
async fn write_removal(
    sync_status: &SyncStatus,
    owner: &Owner,
    was_suspended: Option<bool>,
) -> Result<(), ApiError> {
    let has_data = sync_status.pinset.usage(owner.clone(), 0).await?.pins > 0;
    let removed_at = sync_status.roster.removal_time().max(after_last_end(sync_status, owner).await?);
    let write = |known: &Rows| {
        let is_orphan = has_data && !known.has::<Tenants>(owner);
        let tenant =
            if is_orphan { Tenant { created: now(), ..Tenant::default() } } else { existing(known, owner)? };
        let is_suspended = was_suspended.unwrap_or(tenant.is_suspended);
        let removed = Tenant {
            removed: Some(removed_at),
            is_removal_final: true,
            ..with_suspension(&tenant, is_suspended)
        };
        let tokens = known.list::<Tokens>().filter(|(_, grant)| grant.tenant.as_ref() == Some(owner));
        let revocations = tokens.map(|(key, _)| Write::delete::<Tokens>(&key));
        Ok(revocations.chain([Write::put::<Tenants>(owner, &removed)]).collect())
    };
    sync_status.tables.write(write).await
}

/// Returns a time after the ends of all claims of `owner`. A clock that was ahead may have dated one, and `tenant restore` must not
/// take that for the work of the removal.
async fn after_last_end(sync_status: &SyncStatus, owner: &Owner) -> Result<UnixMillis, ApiError> {
    let mut last = UnixMillis(0);
    let mut position = Some(Vec::new());
    while let Some(after) = position {
        let of = owner.clone();
        let claims;
        (claims, position) =
            sync_status.pinset.view(move |view| read::unpinned(view, &of, Some(&after), PAGE)).await?;
        last = claims.into_iter().filter_map(|claim| claim.end).map(|end| end.at).fold(last, Ord::max);
    }
    Ok(UnixMillis(last.0.saturating_add(1)))
}

/// Fails unless it is known that removing `owner` deletes nothing. If `told` is given, all other writers must be among them.
async fn require_empty(
    sync_status: &SyncStatus,
    owner: &Owner,
    told: Option<&[PeerId]>,
) -> Result<(), ApiError> {
    let SyncStatus { roster, pinset, tables, .. } = sync_status;
    let states = LocalStates::of_writers(sync_status).await;
    let id = owner.as_str();
    let is_synced = tables.sync_rows().await.is_ok();
    let on_a_peer = |what: &str, has: &dyn Fn(&LocalState) -> bool| {
        let (peer, _) = states.answered.iter().find(|(_, state)| has(state))?;
        Some(format!("{what} on {}", roster.name_of(peer)))
    };
    let may_take_requests =
        |peer: &&PeerId| **peer != roster.local && told.is_some_and(|told| !told.contains(*peer));
    let unsuspended = states.answered.keys().find(may_take_requests);
    let mut obstacles = Vec::new();
    for kind in StateKind::ALL {
        obstacles.extend(match kind {
            StateKind::Pins => match pinset.usage(owner.clone(), 0).await?.pins {
                0 => None,
                pins => Some(format!("it has {pins} {}", if pins == 1 { "pin" } else { "pins" })),
            },
            // They are kept for the sake of a pin, which counts above.
            StateKind::SurplusCopies => None,
            StateKind::UnsentChanges => match states.silent.first().or(unsuspended) {
                Some(peer) => Some(format!(
                    "it is not known whether it has pins or files on {}, which does not answer",
                    roster.name_of(peer)
                )),
                None => (!is_synced).then(|| "another peer may know of pins of it".to_owned()),
            },
            StateKind::UnpinnedUploads => {
                on_a_peer("it has a running upload", &|state| state.uploading.iter().any(|other| other == id))
            }
            StateKind::MfsRoots => on_a_peer("it has files (MFS)", &|state| {
                state.fresh_roots.iter().any(|root| root.owner == id)
            }),
            StateKind::GuardedTables => {
                let owner = owner.clone();
                let names = pinset.view(move |view| naming::read::labels(view, &owner));
                (!names.await?.is_empty())
                    .then(|| "it has names, whose keys would be deleted after 7 days".to_owned())
            }
            // The proxy lets no tenant reach them.
            StateKind::KuboMfs | StateKind::KuboKeys => None,
        });
    }
    if obstacles.is_empty() {
        return Ok(());
    }
    let cause = format!("{}. `tenant rm --force` unpins all that it has", obstacles.join("; "));
    Err(ApiError::Impossible { what: "remove the tenant", cause })
}
