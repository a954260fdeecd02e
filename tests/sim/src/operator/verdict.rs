//! Checks the promises: those about blocks all the time, and the others once all faults have ended.

use super::{
    claim_verdict,
    machine::tables_of,
    model::{Machine, Stage, World},
    name_verdict,
    network::rewire,
    placing,
    promises::{Blocks, Due, PinPromise, is_among},
    sharding,
    using::stored_pin,
};
use anyhow::{Context, Result, bail, ensure};
use cluster_consensus::crdt::reconcile::was_reset;
use cluster_core::{
    Cid, Pin, PinKey,
    pinset::{TrackedState, check, read},
    ports::{
        Datastore,
        datastore::{MAX_PAGE, Tree},
    },
    tables::{Change, Rows},
};
use cluster_runtime::now;
use cluster_unixfs::cid_format::lengthen;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

const LOOK_EVERY: Duration = Duration::from_millis(250);

/// A copy that is given up this soon after another has vanished was confirmed before.
const CONFIRMED_BEFORE: Duration = Duration::from_secs(8);

pub(super) fn pins_of(machine: &Machine) -> Result<Vec<Pin>> {
    Ok(read::decode_pins(machine.store().snapshot()?.prefix(Tree::Pins, &[], MAX_PAGE)?))
}

/// Returns whether a follower has all rows of the writers, and beyond them only some that were lost with a writer's store. No
/// writer takes those back from it.
fn differs_only_by_lost_rows(world: &World, of_follower: &Rows, of_writers: &Rows) -> bool {
    let lost = &world.promises.lock().lost_rows;
    let known = || of_writers.iter().chain(lost.iter().map(|(name, version)| (name.as_str(), version)));
    of_follower.includes(of_writers) && of_follower.iter().all(|row| known().any(|it| it == row))
}

/// Returns in what a member differs from the first, or what it has on its way; `None` if all agree.
fn difference(world: &World) -> Result<Option<String>> {
    let mut first = None;
    let mut of_writers = None;
    let mut members = world.members();
    members.sort_by_key(|machine| machine.is_follower);
    for machine in members {
        let view = machine.store().snapshot()?;
        let [pins, heads, pending, missing] = [Tree::Pins, Tree::Heads, Tree::Pending, Tree::Frontier]
            .map(|tree| view.prefix(tree, &[], MAX_PAGE));
        let tables = Change::of_store(&*view)?;
        let open = tables.rows.clone().open();
        let mut own = (pins?, Vec::from_iter(heads?.into_iter().map(|(head, _)| head)), open);
        let first = first.get_or_insert_with(|| own.clone());
        // It keeps the pins that the writers have lost.
        if was_reset(&*view)? {
            own.0.retain(|(key, _)| first.0.iter().any(|(theirs, _)| theirs == key));
        }
        ensure!(!machine.is_follower || tables.rows == own.2, "the follower {machine} has guarded rows");
        let has_open_rows =
            own.2 == first.2 || (machine.is_follower && differs_only_by_lost_rows(world, &own.2, &first.2));
        let differences = [
            (!has_open_rows, "other open rows"),
            (
                !machine.is_follower && *of_writers.get_or_insert_with(|| tables.clone()) != tables,
                "other guarded rows",
            ),
            (own.0 != first.0, "other pins"),
            (own.1 != first.1, "other heads"),
            (!pending?.is_empty(), "unsent changes"),
            (!missing?.is_empty(), "missing blocks"),
        ];
        if let Some((_, what)) = differences.iter().find(|(is_so, _)| *is_so) {
            return Ok(Some(format!("{machine} has {what}")));
        }
    }
    Ok(None)
}

/// Waits so many seconds at most until all members run, reach each other, and have agreed for a while.
pub(super) async fn until_agreed(world: &World, seconds: u64) -> bool {
    let began = Instant::now();
    for _ in 0..seconds {
        sleep(Duration::from_secs(1)).await;
        let members = world.members();
        let is_in_reach =
            |machine: &Arc<Machine>| machine.id == members[0].id || world.is_connected(machine, &members[0]);
        let promises = world.promises.lock();
        if members.iter().all(is_in_reach)
            && world.broken.lock().is_empty()
            && promises.agreed_since.is_some()
            && promises.is_settled(began)
        {
            return true;
        }
    }
    false
}

pub(super) fn is_whole_on(machine: &Machine, cid: &Cid, pin: &PinPromise) -> bool {
    let content = machine.content.lock();
    content.pins.contains(cid) && pin.dag.iter().all(|block| content.intact(block).is_some())
}

fn is_wanted_on(machine: &Machine, cid: &Cid) -> bool {
    let row = machine.store().snapshot().and_then(|view| read::tracker_row(&*view, &PinKey::from_cid(cid)));
    row.ok().flatten().is_some_and(|row| matches!(row.state, TrackedState::Pinned | TrackedState::Surplus))
}

/// Keeps the connections and the promises up to date, and checks that no block is lost.
pub(super) async fn watch(world: Arc<World>) {
    for look in 0_u64.. {
        sleep(LOOK_EVERY).await;
        rewire(&world);
        if look % 2 == 0
            && let Err(error) = name_verdict::look(&world)
                .and_then(|()| check_blocks(&world))
                .and_then(|()| claim_verdict::look(&world))
                .and_then(|()| placing::look(&world))
        {
            return world.fail(format!("{error:#}"));
        }
    }
}

fn check_blocks(world: &World) -> Result<()> {
    let members = world.members();
    let agree = difference(world)?.is_none();
    let mut promises = world.promises.lock();
    promises.on_look(agree);
    for cid in Vec::from_iter(promises.pins.keys().copied()) {
        let is_everywhere = promises.is_everywhere(&cid);
        let promises = &mut *promises;
        let Some(pin) = promises.pins.get_mut(&cid) else { continue };
        let lost = Vec::from_iter(
            pin.dag
                .iter()
                .filter(|block| members.iter().all(|machine| machine.content.lock().intact(block).is_none()))
                .copied(),
        );
        let is_held =
            || members.iter().any(|machine| is_whole_on(machine, &cid, pin) && is_wanted_on(machine, &cid));
        match pin.blocks {
            _ if pin.expires.is_some_and(|at| at <= now()) => pin.blocks = Blocks::NotOwed,
            Blocks::NotOwed | Blocks::Restored(_)
                if pin.due == Due::Present && is_everywhere && is_held() =>
            {
                pin.blocks = Blocks::Owed;
                pin.last_held = Instant::now();
            }
            Blocks::NotOwed if pin.due == Due::Present && is_everywhere && lost.is_empty() => {
                pin.blocks = Blocks::Restored(Instant::now())
            }
            Blocks::NotOwed => {}
            _ if lost.is_empty() => {
                if pin.vanished.is_some() && is_held() {
                    pin.last_held = Instant::now();
                }
            }
            _ if pin.vanished.is_some_and(|at| pin.last_held < at + CONFIRMED_BEFORE) => {
                pin.blocks = Blocks::NotOwed
            }
            // Without the root, nobody can find the rest.
            _ if is_among(&pin.dag[0], &promises.excused) => {}
            _ => ensure!(
                lost.iter().all(|block| is_among(block, &promises.excused)),
                "blocks are lost: {} of the pin {cid}",
                lost.len()
            ),
        }
    }
    Ok(())
}

pub(super) async fn ask_for_health(world: Arc<World>) -> Option<()> {
    ask_health_of(&world, &*world.writer()?).await
}

/// Asks for `health content`. A peer that says "safe" must have all settled pins.
pub(super) async fn ask_health_of(world: &World, machine: &Machine) -> Option<()> {
    let settled = {
        let promises = world.promises.lock();
        let is_due = |pin: &PinPromise| pin.due == Due::Present && promises.is_settled(pin.changed);
        Vec::from_iter(promises.pins.iter().filter(|(_, pin)| is_due(pin)).map(|(cid, _)| *cid))
    };
    let published = world.promises.lock().published.clone();
    let health =
        machine.command(async |peer| peer.repairs()?.content_health(Vec::new()).await).await?.ok()?;
    // Publications go on meanwhile, and let older versions go.
    name_verdict::look(world).unwrap_or_else(|error| world.fail(format!("{error:#}")));
    let replaced = &published - &world.promises.lock().published;
    let is_safe = health.doubt.is_none() && health.census.below_minimum == 0;
    world.note(
        if is_safe { "times safe" } else { "times not safe or not known" },
        format_args!("{machine}: {:?}", health.doubt),
    );
    for cid in settled.into_iter().filter(|cid| is_safe && machine.is_member() && !replaced.contains(cid)) {
        if stored_pin(machine, &cid).is_none() {
            world.fail(format!("health is called safe by a peer that lacks a pin: {machine}, {cid}"));
        }
    }
    Some(())
}

/// Checks all that must hold in the end.
///
/// # Errors
/// With the first promise that does not hold, or not yet.
pub(super) async fn judge(world: &World) -> Result<()> {
    if let Some(difference) = difference(world)? {
        bail!("the members differ: {difference}");
    }
    let members = world.members();
    let floors = members
        .iter()
        .filter_map(|member| tables_of(member).ok())
        .flat_map(|tables| tables.floors.into_values());
    if floors.flat_map(|floor| floor.0.into_values()).any(|time| time > 0) {
        world.note("ends with dropped tombstones", "");
    }
    let mut incomplete = 0;
    let excused = world.promises.lock().excused.clone();
    for (cid, pin) in &world.promises.lock().pins {
        match (pin.due, stored_pin(&members[0], cid)) {
            (Due::Present, None) => bail!("an acknowledged pin is lost: {cid}"),
            (Due::Absent, Some(_)) => bail!("a removed or expired pin is in the pinset: {cid}"),
            // Kubo cannot pin what has a rotten root on its own disk.
            (_, Some(_)) if is_among(&pin.dag[0], &excused) => incomplete += 1,
            (_, Some(_)) => {
                incomplete += u64::from(!members.iter().any(|machine| is_whole_on(machine, cid, pin)))
            }
            (_, None) => {}
        }
    }
    for machine in &members {
        let running = machine.running().with_context(|| format!("a member does not run: {machine}"))?;
        for (name, token) in world.promises.lock().tokens.iter().enumerate() {
            match (token.due, running.peer.api.tokens()?.caller_of(&token.word)) {
                (_, Some(_)) if machine.is_follower => {
                    bail!("a token works on a follower: {name} on {machine}")
                }
                (Due::Present, None) if !machine.is_follower => bail!("a token is lost: {name} on {machine}"),
                (Due::Absent, Some(_)) => bail!("a revoked token works: {name} on {machine}"),
                _ => {}
            }
        }
        for removed in world.all().iter().filter(|other| other.stage() == Stage::Removed) {
            ensure!(
                !running.trust.is_trusted(&removed.id),
                "a removed peer is trusted: {removed} by {machine}"
            );
        }
        let report = check::check(&machine.store(), &machine.id)?;
        ensure!(report.total_mismatches() == 0, "a store is inconsistent: {machine}: {report}");
    }
    claim_verdict::judge(world)?;
    name_verdict::judge(world)?;
    sharding::judge(world)?;
    let judge = world.writer().context("no writer runs")?;
    let health = judge
        .command(async |peer| peer.repairs()?.content_health(Vec::new()).await)
        .await
        .context("no answer")??;
    // An add without an answer may have left a pin of which nothing was promised.
    let unpromised =
        pins_of(&judge)?.iter().filter(|pin| !world.promises.lock().pins.contains_key(&pin.cid)).count()
            as u64;
    let lacking_peers = placing::count_pins_that_lack_peers(world, &judge)?;
    let has_healed =
        health.doubt.is_none() && health.census.below_minimum <= incomplete + unpromised + lacking_peers;
    if !has_healed {
        trace_copies(world, &judge)?;
    }
    ensure!(
        has_healed,
        "a pin with a complete copy does not heal: {:?}, {:?}",
        health.doubt,
        health.problems
    );
    Ok(())
}

pub(super) fn trace_copies(world: &World, judge: &Machine) -> Result<()> {
    let members = world.members();
    let promises = world.promises.lock();
    for Pin { cid, allocations, options, .. } in pins_of(judge)? {
        let allocated =
            Vec::from_iter(allocations.iter().filter_map(|peer| Some(world.machine(peer)?.number)));
        let whole = members
            .iter()
            .filter(|machine| promises.pins.get(&cid).is_some_and(|pin| is_whole_on(machine, &cid, pin)));
        let with_root =
            members.iter().filter(|machine| machine.content.lock().intact(&lengthen(&cid)).is_some());
        world.say(format_args!(
            "  {cid} {:?} is allocated to {allocated:?}, whole on {:?}, its root on {:?}",
            options.policy(),
            Vec::from_iter(whole.map(|machine| machine.number)),
            Vec::from_iter(with_root.map(|machine| machine.number))
        ));
    }
    Ok(())
}
