//! Owners upload, unpin and replace content, with their default replication factors.

use super::{
    ledger::{Ledger, caller, request},
    tenants::set_room,
};
use crate::operator::{
    model::{Machine, World},
    promises::Due,
    using::{Outcome, outcome, send},
};
use cluster_core::{
    Cid, Pin, PinKey,
    claims::Owner,
    ports::{
        add_api::{AddRequest, ImportChoices},
        consensus::Precondition,
    },
};
use futures_util::TryStreamExt;

/// Uploads new content, or content that another owner has.
pub(super) async fn upload(world: &World, ledger: &mut Ledger) -> Option<()> {
    let owner = ledger.some_owner(world)?;
    let other = ledger.some_owner(world)?;
    let is_new = |cid: &Cid| !ledger.accounts[&owner].pins.contains_key(cid);
    let shared = world.pick(ledger.accounts[&other].owed_pins().filter(is_new)).filter(|_| world.chance(40));
    let cid = shared.or_else(|| ledger.new_content::<100>(world))?;
    upload_on(world, ledger, &*world.writer()?, &owner, cid).await
}

pub(super) async fn upload_on(
    world: &World,
    ledger: &mut Ledger,
    machine: &Machine,
    owner: &Owner,
    cid: Cid,
) -> Option<()> {
    let due = ledger.accounts.get_mut(owner)?.pins.entry(cid).or_insert(Due::Either);
    let mut import = ImportChoices::default();
    import.cid_version = Some(1);
    let request = AddRequest { import, by: caller(owner), ..AddRequest::default() };
    world.say(format_args!("{owner} uploads {cid}"));
    send(world, machine, request, ledger.content.get(&cid)?.clone()).await?;
    *due = Due::Present;
    Some(())
}

pub(super) async fn unpin(world: &World, ledger: &mut Ledger) -> Option<()> {
    let (owner, account) = world.pick(&mut ledger.accounts)?;
    let cid = world.pick(account.owed_pins())?;
    let machine = world.writer()?;
    let answer = request(&machine, owner, async move |api, owner| {
        api.pins.unpin(PinKey::from_cid(&cid), Precondition::None, None, caller(&owner)).await
    });
    let outcome = outcome(world, answer.await);
    world.note("unpins", format_args!("{cid} of {owner} on {machine}: {outcome:?}"));
    let due = match outcome {
        Outcome::Refused => Due::Present,
        // The operator's pin comes back with a claim that was made at the same time (reference/tenants.md).
        Outcome::Acknowledged if !owner.is_operator() => Due::Absent,
        _ => Due::Either,
    };
    account.pins.insert(cid, due).map(drop)
}

/// A tenant replaces a pin by a CID whose size is not known yet. Meanwhile its quota may be lowered or used up.
pub(super) async fn replace(world: &World, ledger: &mut Ledger) -> Option<()> {
    let owner = world.pick(ledger.tenants())?.clone();
    let machine = world.writer()?;
    let old = ledger.new_content::<100>(world)?;
    let new = ledger.new_content::<1000>(world)?;
    upload_on(world, ledger, &machine, &owner, old).await?;
    set_room(world, &owner, world.pick([-50, 50, 150, 950, 5000])?).await;
    let answer = request(&machine, &owner, async move |api, owner| {
        let claims = api.own_claims()?;
        let mut pin = Pin::new(new);
        let replaced = claims.claims(vec![PinKey::from_cid(&old)]).try_concat().await?.pop();
        pin.options.pin_update = Some(old);
        claims.claim(pin, replaced, caller(&owner)).await
    });
    let outcome = outcome(world, answer.await);
    world.note("replacements", format_args!("{old} by {new} of {owner} on {machine}: {outcome:?}"));
    let account = ledger.accounts.get_mut(&owner)?;
    account.pins.insert(new, Due::Either);
    (outcome != Outcome::Refused).then_some(())?;
    account.pins.insert(old, Due::Either);
    account.replacements.push([old, new]);

    if world.chance(50) {
        let other = ledger.new_content::<100>(world)?;
        upload_on(world, ledger, &machine, &owner, other).await;
    }
    world.pause(0..3000).await;
    // Only now can the new version be fetched.
    for _ in 0..40 {
        if let Some(source) = world.writer()
            && upload_on(world, ledger, &source, &Owner::Operator, new).await.is_some()
        {
            break;
        }
        world.pause(1000..2000).await;
    }
    // Not owed, so that no act unpins it before the tenant's holders have it.
    ledger.accounts.get_mut(&Owner::Operator)?.pins.insert(new, Due::Either).map(drop)
}
