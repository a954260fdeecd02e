//! Checks claims against pins, counters and promises, without the code that derives and counts them.

use super::{
    machine::tables_of,
    model::{Machine, World},
    promises::{Due, SECRET, SMALL},
    using::stored_pin,
};
use anyhow::{Context, Result, ensure};
use cluster_core::{
    Pin, ReplicationFactors,
    claims::{Claim, usage},
    ports::{
        Datastore,
        datastore::{MAX_PAGE, Tree},
    },
    tables::{Claims, Tenants},
};
use cluster_runtime::now;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn live_claims(machine: &Machine) -> Result<Vec<Claim>> {
    let rows = tables_of(machine)?.rows;
    Ok(rows.list::<Claims>().map(|(_, claim)| claim).filter(Claim::is_live).collect())
}

/// The invariant: the pin has at least the factors and the lifetime of the claim.
pub(super) fn check_served(machine: &Machine, claim: &Claim) -> Result<()> {
    let cid = claim.pin.cid;
    let owner = &claim.owner;
    let figures = |Pin { options, .. }: &Pin| {
        let factors = [options.replication.min, options.replication.max]
            .map(|factor| u64::from(factor.cast_unsigned()));
        [factors[0], factors[1], options.expire_at.map_or(u64::MAX, |at| at.millis().0)]
    };
    let pin = stored_pin(machine, &cid)
        .with_context(|| format!("a claim has no pin: {cid} of {owner} on {machine}"))?;
    let is_enough = figures(&pin).into_iter().zip(figures(&claim.pin)).all(|(has, asked)| has >= asked);
    ensure!(is_enough, "a pin does less than a claim asks: {cid} of {owner} on {machine}");
    Ok(())
}

/// With Raft, the invariant and the quota of pins hold at every moment.
pub(super) fn look(world: &World) -> Result<()> {
    for machine in world.members().iter().filter(|_| world.setup.has_tenants && world.setup.is_raft) {
        let mut claims = live_claims(machine)?;
        let rows = tables_of(machine)?.rows;
        // A tenant's new replication reaches its claims first and their pins next, so only `judge` checks those factors.
        for claim in &mut claims {
            if rows
                .get::<Tenants>(&claim.owner)
                .is_some_and(|tenant| tenant.replication_changed > Some(tenant.created))
            {
                claim.pin.options.replication = ReplicationFactors { min: 1, max: 1 };
            }
        }
        claims
            .iter()
            .filter(|claim| !claim.pin.is_expired_at(now()))
            .try_for_each(|claim| check_served(machine, claim))?;
        let pins = claims.iter().filter(|claim| claim.owner.as_str() == SMALL.0).count();
        ensure!(pins as u64 <= SMALL.1, "a tenant has passed its quota of pins: on {machine}");
    }
    Ok(())
}

/// Checks what must hold once all members agree.
pub(super) fn judge(world: &World) -> Result<()> {
    for machine in world.members().iter().filter(|_| world.setup.has_tenants) {
        let view = machine.store().snapshot()?;
        let shows_secret = |block: &[u8]| block.windows(SECRET.len()).any(|part| part == SECRET.as_bytes());
        let blocks = view.prefix(Tree::Blocks, &[], MAX_PAGE)?;
        ensure!(!blocks.iter().any(|(_, block)| shows_secret(block)), "a block shows a claim: on {machine}");
        ensure!(view.prefix(Tree::Meta, b"crdt/sealed/", 1)?.is_empty(), "rows wait for ever: on {machine}");
        if !machine.is_follower {
            let claims = live_claims(machine)?;
            claims.iter().try_for_each(|claim| check_served(machine, claim))?;
            check_promises(world, machine, &claims)?;
            check_usage(machine, &claims)?;
        }
    }
    Ok(())
}

fn check_promises(world: &World, machine: &Machine, claims: &[Claim]) -> Result<()> {
    let promises = world.promises.lock();
    for ((cid, owner), (due, _)) in &promises.claims {
        let on_cid = Vec::from_iter(claims.iter().filter(|claim| claim.pin.cid == *cid));
        let is_live = on_cid.iter().any(|claim| claim.owner == *owner);
        ensure!(is_live || *due != Due::Present, "an acknowledged claim is lost: {cid} of {owner}");
        ensure!(!is_live || *due != Due::Absent, "an ended claim is live: {cid} of {owner}");
        let Some(pin) = stored_pin(machine, cid) else { continue };
        let has_owner = match pin.is_claimed {
            true => on_cid.iter().any(|claim| !claim.owner.is_operator()),
            false => promises.may_be_operators.contains(cid),
        };
        ensure!(has_owner, "a pin stays without an owner: {cid}");
        let has_size = on_cid.iter().all(|claim| claim.size.is_some() || claim.owner.is_operator());
        let is_whole = |member: &Machine| {
            let content = member.content.lock();
            let dag = &promises.pins[cid].dag;
            content.pins.contains(cid) && dag.iter().all(|block| content.intact(block).is_some())
        };
        ensure!(
            has_size || !world.members().iter().any(|member| is_whole(member)),
            "a claim is not charged: {cid}"
        );
    }
    Ok(())
}

fn check_usage(machine: &Machine, claims: &[Claim]) -> Result<()> {
    for (name, tenant) in tables_of(machine)?.rows.list::<Tenants>() {
        let own = Vec::from_iter(claims.iter().filter(|claim| claim.owner == name));
        ensure!(own.is_empty() || tenant.removed.is_none(), "a removed tenant has claims: {name}");
        // Of several claims on a CID the largest counts, and one that no holder has measured counts as it was uploaded.
        let sorted = BTreeSet::from_iter(own.iter().map(|claim| (claim.pin.cid, claim.charged())));
        let sizes = BTreeMap::from_iter(sorted);
        let counted = usage::now(&*machine.store().snapshot()?, &name, 1)?;
        let recount = (own.len() as u64, sizes.values().sum());
        ensure!(
            (counted.pins, counted.bytes) == recount,
            "the counters differ from a recount: {name} on {machine} has {counted:?} for {own:?}"
        );
    }
    Ok(())
}
