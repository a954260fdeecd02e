//! Checks where the copies are, by what is on the disks. It uses none of the code that places them.

use crate::operator::{
    machine::tables_of,
    model::{Machine, World},
    promises::{Due, is_among},
    retiring::eventually,
    using::{collect_on, dag_of},
    verdict::{is_whole_on, pins_of, trace_copies},
};
use anyhow::{Context, Result, bail, ensure};
use cluster_core::{
    Cid, PeerId, Pin,
    pinset::holder_sets::HolderSet,
    policy::{Policies, Policy, SITE, Selector},
    ports::{Datastore, repair_api::Supposed},
    shards::read,
};
use cluster_unixfs::LongCid;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::sleep;

/// Longer than the grace period and the surveys that follow it.
const SETTLING: Duration = Duration::from_secs(45);

/// Long enough for each disk to be scrubbed, so that the peers know of all rot.
const REST: Duration = Duration::from_secs(120);

fn allows(policy: &Policy, machine: &Machine) -> bool {
    let tags = machine.tags();
    let has = |selector: &Selector| tags.get(&selector.key) == Some(&selector.value);
    let meets = |wanted: &Selector| policy.only.iter().any(|other| other.key == wanted.key && has(other));
    policy.only.iter().all(meets) && !policy.not.iter().any(has)
}

/// Checks that no block of an upload has reached a disk that its policy rules out.
pub(in crate::operator) fn look(world: &World) -> Result<()> {
    let machines = world.all();
    let promises = &mut *world.promises.lock();
    let stored_pins = |cid: &Cid| {
        let parts = promises.roots.get(cid).cloned().unwrap_or_else(|| vec![*cid]);
        Vec::from_iter(parts.iter().filter_map(|part| promises.pins.get(part)))
    };
    // Once the operator has let go, a tenant may keep the content anywhere.
    promises.uploads_with_policy.retain(|cid, _| stored_pins(cid).iter().all(|pin| pin.due == Due::Present));
    for (cid, policy) in &promises.uploads_with_policy {
        let dag = Vec::from_iter(stored_pins(cid).into_iter().flat_map(|pin| &pin.dag));
        for machine in machines.iter().filter(|machine| !allows(policy, machine)) {
            let has_a_block =
                machine.content.lock().blocks.keys().any(|block| is_among(block, dag.iter().copied()));
            ensure!(!has_a_block, "a copy is stored against its policy: {cid} on {machine}");
        }
    }
    Ok(())
}

/// A pin, and the machines that could hold it.
struct Placed {
    pin: Pin,
    policies: Vec<Policy>,
    holders: Vec<Arc<Machine>>,
    takers: Vec<Arc<Machine>>,
}

fn placed_pins(world: &World, judge: &Machine) -> Result<Vec<Placed>> {
    let all = Policies::of(&tables_of(judge)?.rows);
    let placed = |pin: Pin| {
        let policies =
            Vec::from_iter(all.named(pin.options.policy()).filter_map(|(_, policy)| policy.cloned()));
        let mut takers = world.members();
        takers.retain(|it| {
            !it.is_follower && !it.is_tiny() && policies.iter().all(|policy| allows(policy, it))
        });
        let holders = pin.allocations.iter().filter_map(|peer| world.machine(peer)).collect();
        Placed { pin, policies, holders, takers }
    };
    Ok(pins_of(judge)?.into_iter().map(placed).collect())
}

/// Counts the pins for whose minimum too few machines are allowed and have room.
pub(in crate::operator) fn count_pins_that_lack_peers(world: &World, judge: &Machine) -> Result<u64> {
    let pins = if world.setup.has_sites { placed_pins(world, judge)? } else { Vec::new() };
    Ok(pins.iter().filter(|it| it.takers.len() < it.pin.options.replication.needed()).count() as u64)
}

fn check_places(world: &World, judge: &Machine) -> Result<()> {
    for Placed { pin, policies, holders, takers } in placed_pins(world, judge)? {
        let promises = world.promises.lock();
        let Some(promise) = promises.pins.get(&pin.cid) else { continue };
        let is_sound = holders.iter().all(|holder| is_whole_on(holder, &pin.cid, promise));
        if !is_sound || takers.len() < pin.options.replication.needed() {
            continue;
        }
        let numbers = Vec::from_iter(holders.iter().map(|holder| holder.number));
        let are_allowed = holders.iter().all(|holder| policies.iter().all(|policy| allows(policy, holder)));
        ensure!(are_allowed, "a copy stays against its policy: {} on {numbers:?}", pin.cid);

        let key = policies.iter().flat_map(|policy| &policy.spread).next().map_or(SITE, |over| &over.key);
        let values = |machines: &[Arc<Machine>]| {
            BTreeSet::from_iter(machines.iter().filter_map(|it| it.tags().remove(key))).len()
        };
        let reachable = values(&takers).min(holders.len());
        let may_move = HolderSet::of(&pin).is_some_and(|set| set.may_be_spread());
        ensure!(
            !may_move || values(&holders) >= reachable,
            "a pin stays below its reachable spread: {} on {numbers:?}",
            pin.cid
        );
    }
    Ok(())
}

fn allocations_on(judge: &Machine) -> Result<BTreeMap<Cid, BTreeSet<PeerId>>> {
    Ok(pins_of(judge)?.into_iter().map(|pin| (pin.cid, pin.allocations.into_iter().collect())).collect())
}

/// Fails if a pin moves within `time`.
async fn check_rest(judge: &Machine, time: Duration) -> Result<()> {
    let before = allocations_on(judge)?;
    sleep(time).await;
    let has_moved =
        |(cid, holders): &(Cid, BTreeSet<PeerId>)| before.get(cid).is_some_and(|earlier| earlier != holders);
    match allocations_on(judge)?.into_iter().find(has_moved) {
        Some((cid, _)) => bail!("a pin moves after all has settled: {cid}"),
        None => Ok(()),
    }
}

/// Lists the blocks of each pin that users see. A sharded root has those of all its shards.
fn content_of(world: &World, judge: &Machine) -> Result<Vec<Vec<LongCid>>> {
    let blocks_of = |cid: &Cid| {
        let promised = world.promises.lock().pins.get(cid).map(|pin| pin.dag.clone());
        promised.or_else(|| dag_of(world, cid)).unwrap_or_default()
    };
    let mut whole = BTreeSet::from_iter(pins_of(judge)?.iter().map(|pin| pin.cid));
    let mut content = Vec::new();
    let view = judge.store().snapshot()?;
    for record in read::all(&*view)? {
        let shards = Vec::from_iter(read::parts(&*view, &record)?.iter().map(|part| part.cid));
        whole.retain(|cid| !shards.contains(cid));
        if record.is_live() && record.root.is_some() {
            content.push(shards.iter().flat_map(blocks_of).collect());
        }
    }
    content.extend(whole.iter().map(blocks_of));
    Ok(content)
}

/// Asks what the loss of a site and perhaps of one more peer would cost, destroys them, and reads everything back.
async fn burn_a_site(world: &World, judge: &Machine) -> Result<()> {
    // Garbage is no copy, but could be read. Neither is what an upload has left on a peer, which a collection spares for an hour.
    for machine in world.members() {
        machine.content.lock().uploads.clear();
        collect_on(world, &machine).await;
    }
    let site =
        world.pick(world.members()).and_then(|machine| machine.tags().remove(SITE)).context("no site")?;
    let also = world.pick(world.members()).map(|machine| machine.id).filter(|_| world.chance(50));
    let tag = Supposed::Tagged(Selector { key: SITE.to_owned(), value: site.clone() });
    let without = Vec::from_iter([tag].into_iter().chain(also.map(Supposed::Peer)));
    let health = judge
        .command(async |api| api.repairs()?.content_health(without).await)
        .await
        .context("no answer")??;
    let foretold = health.without.map(|loss| loss.pins + loss.single_site_pins).context("no loss")?;

    let content = content_of(world, judge)?;
    let readable = || {
        let members = world.members();
        let can_read =
            |block: &LongCid| members.iter().any(|machine| machine.content.lock().intact(block).is_some());
        content.iter().filter(|blocks| !blocks.is_empty() && blocks.iter().all(can_read)).count() as u64
    };
    trace_copies(world, judge)?;
    let before = readable();
    for machine in world.members().iter().filter(|it| it.tags()[SITE] == site || Some(it.id) == also) {
        machine.stop();
        machine.content.lock().blocks.clear();
    }
    let lost = before - readable();
    world.note(
        if lost > 0 { "fires that cost pins" } else { "harmless fires" },
        format_args!("site {site} and {also:?}"),
    );
    ensure!(lost == foretold, "--without is wrong: {lost} pins are lost, and it said {foretold}");
    Ok(())
}

/// Checks, once all faults have ended, that the pins reach their places and stay there.
pub(in crate::operator) async fn conclude(world: &Arc<World>) -> Result<()> {
    let judge = world.joined_writer().context("no writer runs")?;
    sleep(REST).await;
    eventually(world, async || {
        check_places(world, &judge)?;
        check_rest(&judge, SETTLING).await
    })
    .await?;
    check_rest(&judge, REST).await?;
    burn_a_site(world, &judge).await
}
