//! The operator makes, limits, suspends and removes tenants, and gives their names to others.

use super::{
    files,
    ledger::{Account, Ledger, request},
    pins,
};
use crate::operator::{
    faults::{cut_off, stop_for},
    model::{Machine, World},
    promises::SECRET,
    using::{Outcome, outcome},
};
use cluster_core::{
    access::{Rights, Scopes},
    claims::Owner,
    ports::{name_api::NameRef, token_api::TokenName},
    tenant::{Quota, Tenant},
};
use cluster_ipns::key_file;
use std::sync::Arc;

/// No cluster here has as many peers as the last asks for.
const REPLICATION: [u64; 7] = [1, 1, 2, 2, 2, 3, 5];

/// Makes a tenant with a token.
pub(super) async fn create(
    world: &World,
    ledger: &mut Ledger,
    machine: &Machine,
    name: &str,
) -> Option<Owner> {
    let name = name.parse().ok()?;
    let replication = world.pick(REPLICATION);
    let edit = Box::new(move |tenant: &mut Tenant| tenant.replication = replication);
    let answer = machine.command(async |peer| peer.tenants()?.create(name, edit).await).await?;
    let owner = answer.inspect_err(|error| world.say(format_args!("  {error}"))).ok()?.owner;
    world.note("tenants", format_args!("{} on {machine}, {replication:?}", owner.as_str()));
    let name = TokenName { tenant: Some(owner.clone()), name: "app".to_owned() };
    let rights = Rights { scopes: Scopes::ALL, publishes: None };
    let token = machine.command(async |peer| peer.tokens()?.create(name, rights, None).await).await;
    let token = token.and_then(Result::ok).map(|token| token.to_string());
    ledger.accounts.entry(owner.clone()).or_default().token = token;
    Some(owner)
}

fn new_name(world: &World) -> String {
    format!("{SECRET}-{:x}", world.below(1 << 24))
}

pub(super) async fn sign_up(world: &World, ledger: &mut Ledger) -> Option<()> {
    let machine = world.writer()?;
    let owner = create(world, ledger, &machine, &new_name(world)).await?;
    world.chance(60).then_some(())?;
    create_key(world, ledger, &machine, &owner).await
}

/// Returns the one IPNS name that a tenant may have.
pub(super) fn site_of(owner: &Owner) -> Option<NameRef> {
    Some(NameRef { owner: owner.clone(), label: "site".parse().ok()?, suffix: String::new() })
}

async fn create_key(world: &World, ledger: &mut Ledger, machine: &Machine, owner: &Owner) -> Option<()> {
    let account = ledger.accounts.get_mut(owner).filter(|account| account.key.is_none())?;
    let site = site_of(owner)?;
    let key = key_file::generate();
    let sent = key.clone();
    request(machine, owner, async |api, _| api.names()?.create(site, sent).await).await?.ok()?;
    world.note("keys", format_args!("of {owner} on {machine}"));
    account.key = Some(key);
    Some(())
}

async fn edit(world: &World, owner: &Owner, edit: impl FnOnce(&mut Tenant) + Send + 'static) -> Option<()> {
    edit_on(world, &*world.writer()?, owner, edit).await
}

async fn edit_on(
    world: &World,
    machine: &Machine,
    owner: &Owner,
    edit: impl FnOnce(&mut Tenant) + Send + 'static,
) -> Option<()> {
    let of = owner.clone();
    let answer = machine.command(async |peer| peer.tenants()?.edit(of, Box::new(edit)).await).await?;
    let Tenant { quota, replication, is_suspended, .. } = answer.ok()?.tenant;
    let kind = if is_suspended { "suspensions" } else { "changed limits" };
    world.note(kind, format_args!("{owner} on {machine}: {quota:?}, replication {replication:?}"));
    Some(())
}

/// Sets the quota to so many bytes more than the tenant uses.
pub(super) async fn set_room(world: &World, owner: &Owner, room: i64) -> Option<()> {
    let only = Some(owner.clone());
    let accounts = world.writer()?.command(async |peer| peer.tenants()?.accounts(only).await).await?;
    let limit = accounts.ok()?.pop()?.usage.bytes.saturating_add_signed(room);
    edit(world, owner, move |tenant| tenant.quota.max_bytes = Some(limit)).await
}

/// Gives a tenant settings that refuse nothing, and that the cluster can meet.
pub(super) async fn lift_limits(world: &World, owner: &Owner) -> Option<()> {
    edit(world, owner, |tenant| {
        tenant.quota = Quota::default();
        tenant.is_suspended = false;
        tenant.replication = tenant.replication.min(Some(2));
    })
    .await
}

/// Often comes just after a write, whose root has no claim yet.
pub(super) async fn change_limits(world: &World, ledger: &mut Ledger) -> Option<()> {
    let owner = world.pick(ledger.tenants())?.clone();
    let replication = world.pick(REPLICATION);
    if world.chance(50) {
        files::write_on(world, ledger, &*world.writer()?, &owner).await;
    }
    match world.below(100) {
        0..10 => set_room(world, &owner, -50).await,
        10..15 => edit(world, &owner, |tenant| tenant.quota.max_pins = Some(1)).await,
        15..30 => edit(world, &owner, |tenant| tenant.is_suspended = true).await,
        30..60 => edit(world, &owner, move |tenant| tenant.replication = replication).await,
        _ => lift_limits(world, &owner).await,
    }
}

/// Returns the account of the tenant if it is removed for sure.
async fn remove<'a>(
    world: &World,
    ledger: &'a mut Ledger,
    machine: &Machine,
    owner: &Owner,
    force: bool,
) -> Option<&'a Account> {
    let of = owner.clone();
    let outcome =
        outcome(world, machine.command(async move |peer| peer.tenants()?.remove(of, force).await).await);
    (outcome != Outcome::Refused).then_some(())?;
    world.note("removed tenants", format_args!("{owner} on {machine}, force: {force}, {outcome:?}"));
    let account = ledger.accounts.remove(owner).filter(|_| outcome == Outcome::Acknowledged)?;
    Some(ledger.removed.entry(owner.clone()).or_insert(account))
}

/// A tenant's name goes to a new customer. The last acts of the old one may be on a peer that is cut off.
pub(super) async fn reuse_name(world: &Arc<World>, ledger: &mut Ledger) -> Option<()> {
    let old = world.pick(ledger.tenants())?.clone();
    let last = world.writer()?;
    let machine = world.writer()?;
    let cid = ledger.new_content::<100>(world)?;
    if last.id != machine.id && !world.setup.is_raft && world.chance(60) {
        cut_off(world, &last, 8_000..20_000);
    }
    create_key(world, ledger, &last, &old).await;
    pins::upload_on(world, ledger, &last, &old, cid).await;
    files::write_on(world, ledger, &last, &old).await;
    remove(world, ledger, &machine, &old, true).await?;
    // A later edit must not undo the removal.
    edit_on(world, &last, &old, |tenant| tenant.quota = Quota::default()).await;
    for _ in 0..5 {
        if create(world, ledger, &machine, &old.to_string()).await.is_some() {
            world.note("reused names", old);
            break;
        }
        world.pause(1000..2000).await;
    }
    Some(())
}

/// The operator tidies up with `tenant rm`, just after a new tenant may have stored its first thing.
pub(super) async fn remove_if_empty(world: &Arc<World>, ledger: &mut Ledger) -> Option<()> {
    let machine = world.writer()?;
    let cid = ledger.new_content::<100>(world)?;
    let owner = create(world, ledger, &machine, &new_name(world)).await?;
    match world.below(6) {
        0 => None,
        1 => create_key(world, ledger, &machine, &owner).await,
        2 => pins::upload_on(world, ledger, &machine, &owner, cid).await,
        _ => files::write_on(world, ledger, &machine, &owner).await,
    };
    if world.chance(30) {
        stop_for(world, &machine, 3_000..12_000);
        world.pause(0..9000).await;
    }
    let account = remove(world, ledger, &*world.writer()?, &owner, false).await?;
    if let Some(kind) = account.owed().map(|(kind, _)| kind).chain(account.key.iter().map(|_| "key")).next() {
        world.fail(format!("`tenant rm` without force deletes a {kind}: of {owner}"));
    }
    Some(())
}
