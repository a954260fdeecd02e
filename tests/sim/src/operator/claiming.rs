//! What tenants do to a few CIDs that they share, and what the operator does to those.

use super::{
    model::{Machine, World},
    promises::{Blocks, Due, PinPromise, SECRET, SMALL},
    using::{self, Outcome, api_for, outcome, some_factors, stored_pin},
    verdict::until_agreed,
};
use cluster_core::{
    Cid, Pin, PinKey,
    access::Caller,
    claims::Owner,
    ports::{cluster_api::PinRequest, consensus::Precondition},
};
use cluster_runtime::now;
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// The tenant that may be removed.
const LEAVING: &str = "secret-leaving";

const TENANTS: [&str; 4] = ["secret-a", "secret-b", SMALL.0, LEAVING];

const SHARED_CIDS: usize = 4;

pub(super) async fn create_tenants(world: &World) -> Option<()> {
    for name in TENANTS {
        let owner = name.parse::<Owner>().ok()?.full_id().parse().ok()?;
        let max_pins = (name == SMALL.0).then_some(SMALL.1);
        let edit =
            Box::new(move |tenant: &mut cluster_core::tenant::Tenant| tenant.quota.max_pins = max_pins);
        world.joined_writer()?.command(async |peer| peer.tenants()?.create(owner, edit).await).await;
    }
    until_agreed(world, 30).await.then_some(())
}

/// One act, or two on one CID at the same time.
pub(super) async fn act(world: &Arc<World>) -> Option<()> {
    let cids = BTreeSet::from_iter(world.promises.lock().claims.keys().map(|(cid, _)| *cid));
    if cids.len() < SHARED_CIDS && (cids.is_empty() || world.chance(30)) {
        return upload(world, world.pick(TENANTS[..2].iter())?.parse().ok()?).await;
    }
    let cid = world.pick(cids)?;
    let first = world.below(4) as usize;
    let one = TENANTS[first].parse().ok()?;
    let other = TENANTS[(first + 1) % 4].parse().ok()?;
    match world.below(100) {
        0..45 => of_tenant(world, cid, one).await,
        45..85 => tokio::join!(of_tenant(world, cid, one), of_tenant(world, cid, other)).0,
        85..98 => of_operator(world, cid).await,
        _ => remove_tenant(world).await,
    }
}

fn caller(owner: &Owner) -> Caller {
    Caller { tenant: Some(owner.clone()), ..Caller::default() }
}

async fn upload(world: &World, owner: Owner) -> Option<()> {
    let cid = using::upload(world, &*world.writer()?, caller(&owner), world.bytes()).await?;
    // The acts of `using` leave a pin in doubt alone.
    let promise = PinPromise { is_in_doubt: true, ..PinPromise::of_upload(using::dag_of(world, &cid)?) };
    let mut promises = world.promises.lock();
    promises.pins.insert(cid, promise);
    promises.change_claim(cid, owner, Due::Present);
    Some(())
}

fn request(pin: Pin, by: Caller) -> PinRequest {
    PinRequest {
        pin,
        expires_in: None,
        precondition: Precondition::None,
        request_id: None,
        replaces: None,
        by,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Act {
    Pin,
    PinThatExpires,
    /// A request of the Pinning Service API, which stands beside the tenant's other claims.
    Request,
    Unpin,
    Undo,
}

async fn submit(world: &World, machine: &Machine, cid: Cid, owner: &Owner, act: Act) -> Option<Outcome> {
    let mut pin = Pin::new(cid);
    let by = caller(owner);
    let key = PinKey::from_cid(&cid);
    (pin.options.name, pin.options.replication) = (format!("{SECRET} name"), some_factors(world)?);
    let expiry = now().plus(Duration::from_secs(5 + world.below(20))).seconds();
    pin.options.expire_at = (act == Act::PinThatExpires).then_some(expiry);
    let answer = machine.command(async move |peer| {
        let api = api_for(peer, &by)?;
        match act {
            Act::Pin | Act::PinThatExpires => api.pins.pin(request(pin, by)).await.map(drop),
            Act::Request => api.own_claims()?.claim(pin, None, by).await.map(drop),
            Act::Unpin => api.pins.unpin(key, Precondition::None, None, by).await.map(drop),
            Act::Undo => api.restores()?.restore(key, by).await.map(drop),
        }
    });
    Some(outcome(world, answer.await))
}

async fn of_tenant(world: &World, cid: Cid, owner: Owner) -> Option<()> {
    let acts = [
        Act::Pin,
        Act::Pin,
        Act::Request,
        Act::PinThatExpires,
        Act::Unpin,
        Act::Unpin,
        Act::Unpin,
        Act::Undo,
    ];
    let machine = world.writer()?;
    let act = world.pick(acts)?;
    let (was, is_known) = {
        let promises = world.promises.lock();
        let was = promises.claims.get(&(cid, owner.clone())).map(|(due, _)| *due);
        (was, promises.is_everywhere(&cid))
    };
    // A change without an answer may take effect after later ones.
    let is_in_doubt = |world: &World| world.promises.lock().claims_in_doubt.contains(&(cid, owner.clone()));
    let outcome = submit(world, &machine, cid, &owner, act).await?;
    world.note("acts of tenants", format_args!("{owner}: {act:?} {cid} on {machine}: {outcome:?}"));
    let due = match (outcome, act) {
        (Outcome::Refused, _) => return Some(()),
        (Outcome::Unknown, _) => {
            world.promises.lock().claims_in_doubt.insert((cid, owner.clone()));
            Due::Either
        }
        _ if is_in_doubt(world) || owner.as_str() == LEAVING => Due::Either,
        (_, Act::Pin | Act::Request) => Due::Present,
        (_, Act::Unpin) if is_known || world.setup.is_raft => Due::Absent,
        (_, Act::PinThatExpires) if is_known && was.is_none_or(|due| due == Due::Absent) => Due::Absent,
        _ => Due::Either,
    };
    if outcome == Outcome::Acknowledged
        && due == Due::Present
        && !world.setup.is_raft
        && stored_pin(&machine, &cid).is_none()
    {
        world.fail(format!("a claim is acknowledged without its pin: {cid} on {machine}"));
    }
    world.promises.lock().change_claim(cid, owner, due);
    Some(())
}

async fn of_operator(world: &World, cid: Cid) -> Option<()> {
    let machine = world.writer()?;
    let key = PinKey::from_cid(&cid);
    let act = world.pick(["pin", "pin", "unpin", "unpin", "force"])?;
    let mut pin = Pin::new(cid);
    (pin.options.name, pin.options.replication) = ("of the operator".to_owned(), some_factors(world)?);
    world.promises.lock().may_be_operators.extend((act == "pin").then_some(cid));
    let answer = machine.command(async move |peer| match act {
        "pin" => peer.pins.pin(request(pin, Caller::default())).await.map(drop),
        "unpin" => peer.pins.unpin(key, Precondition::None, None, Caller::default()).await.map(drop),
        _ => peer.tenants()?.unpin_by_force(key, Caller::default()).await.map(drop),
    });
    let outcome = outcome(world, answer.await);
    world.note("acts of the operator on claimed pins", format_args!("{act} {cid} on {machine}: {outcome:?}"));
    (outcome != Outcome::Refused).then_some(())?;
    let mut promises = world.promises.lock();
    // A peer that has not heard of a claim lets the pin go. It comes back, but its blocks may be gone by then.
    let may_miss_claims = !promises.is_everywhere(&cid) && !world.setup.is_raft;
    promises.change(&cid, |pin| {
        if act == "unpin" && may_miss_claims {
            pin.blocks = Blocks::NotOwed;
        }
    });
    for owner in TENANTS.iter().filter(|_| act == "force").filter_map(|name| name.parse::<Owner>().ok()) {
        promises.claims_in_doubt.extend((outcome == Outcome::Unknown).then(|| (cid, owner.clone())));
        let is_final = !may_miss_claims && !promises.claims_in_doubt.contains(&(cid, owner.clone()));
        promises.change_claim(cid, owner, if is_final { Due::Absent } else { Due::Either });
    }
    Some(())
}

async fn remove_tenant(world: &World) -> Option<()> {
    let machine = world.writer()?;
    let name = LEAVING.parse().ok()?;
    machine.command(async |peer| peer.tenants()?.remove(name, true).await).await?.ok()?;
    world.note("removed tenants", machine);
    Some(())
}
