//! `tenant restore`: brings back a removed tenant, with what its removal has ended (reference/tenants.md#removing-a-tenant).

use super::{no_such_tenant, resolve};
use crate::{
    NameService, ownership::claims::unless_outdated, pins::service::CHANGED_AT_ONCE,
    pinset_reader::pages::PAGE,
};
use cluster_core::{
    UnixMillis,
    access::Caller,
    claims::{Claim, Label, Owner, Source, read},
    pinset::removed::KEPT_FOR,
    ports::cluster_api::ApiError,
    tables::{Rows, Tenants, Write},
    tenant::Tenant,
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::sleep;

/// The peer that ends the claims of removed tenants may be in the middle of a page. It gets this long to finish that.
const LAST_ENDS: Duration = Duration::from_secs(1);

/// Restores the tenant. Returns when its claims are back.
pub(super) async fn restore(names: NameService, owner: Owner, by: Caller) -> Result<(), ApiError> {
    names.tables.prefetch_rows().await;
    let mut removed = UnixMillis::default();
    let write = |known: &Rows| {
        let tenant = known.get::<Tenants>(&owner).ok_or_else(|| no_such_tenant(&owner))?;
        removed = removal_to_undo(known, &owner, &tenant, names.roster.expiry_time())?;
        Ok(vec![Write::put::<Tenants>(&owner, &Tenant { removed: None, ..tenant })])
    };
    names.tables.write(write).await?;
    sleep(LAST_ENDS).await;
    names.tables.prefetch_rows().await;
    Box::pin(restore_claims(&names, &owner, removed, &by)).await
}

fn removal_to_undo(
    known: &Rows,
    owner: &Owner,
    tenant: &Tenant,
    time: UnixMillis,
) -> Result<UnixMillis, ApiError> {
    let is_name_taken = resolve(known, &owner.name()).is_some_and(|(_, other)| other.removed.is_none());
    let cause = match tenant.removed {
        None => "it is not removed".to_owned(),
        Some(at) if time.since(at) >= KEPT_FOR => "it was removed more than 7 days ago".to_owned(),
        Some(_) if is_name_taken => format!("another tenant is named {owner} now"),
        Some(at) => return Ok(at),
    };
    Err(ApiError::Impossible { what: "restore the tenant", cause })
}

async fn restore_claims(
    names: &NameService,
    owner: &Owner,
    removed: UnixMillis,
    by: &Caller,
) -> Result<(), ApiError> {
    let mut versions = BTreeMap::<Label, Vec<Claim>>::new();
    let mut position = Some(Vec::new());
    while let Some(after) = position {
        let of = owner.clone();
        let mut claims;
        (claims, position) =
            names.pinset.view(move |view| read::unpinned(view, &of, Some(&after), PAGE)).await?;
        claims.retain(|claim| {
            claim.has_ended_since(Some(removed))
                && !claim.pin.is_expired_at(names.roster.dating_time())
                && !names.roster.takedowns.has(&claim.pin.cid)
        });
        for claim in claims.iter_mut() {
            let Some(label) = claim.source.label().cloned() else { continue };
            if matches!(claim.source, Source::Name(_)) && names.published(owner, &label).await?.is_some() {
                versions.entry(label).or_default().push(claim.clone());
            } else {
                // Without its name, nothing would keep it.
                claim.source = Source::Request;
            }
        }
        let revive = |claim: Claim| async move { unless_outdated(names.claims.revive(claim, by).await) };
        stream::iter(claims).map(Ok).try_for_each_concurrent(CHANGED_AT_ONCE, revive).await?;
    }
    for (label, claims) in versions {
        if let Some(name) = names.published(owner, &label).await? {
            names.restore_versions(&name, &claims).await?;
        }
    }
    Ok(())
}
