//! What goes wrong by itself.

use super::{
    machine::tables_of,
    model::{Machine, Stage, World},
    network::rewire,
    promises::{Blocks, Due, PinPromise, is_among},
    using::stored_pin,
};
use bytes::Bytes;
use cluster_unixfs::LongCid;
use std::{collections::BTreeMap, ops::Range, sync::Arc};
use tokio::time::Instant;

pub(super) fn reboot(world: &Arc<World>) -> Option<()> {
    stop_for(world, &world.pick(world.members())?, 200..if world.chance(50) { 4_000 } else { 30_000 });
    Some(())
}

pub(super) fn stop_for(world: &Arc<World>, machine: &Arc<Machine>, millis: Range<u64>) {
    let world = world.clone();
    let machine = machine.clone();
    world.note("reboots", &machine);
    machine.stop();
    rewire(&world);
    world.clone().meanwhile(async move {
        world.pause(millis).await;
        if machine.is_member() {
            world.say(format_args!("{machine} is back"));
            machine.start(&world, None);
        }
    });
}

pub(super) fn partition(world: &Arc<World>) {
    split(world, |_| world.chance(35), 1_000..25_000);
}

pub(super) fn cut_off(world: &Arc<World>, machine: &Machine, millis: Range<u64>) {
    split(world, |other| other.id == machine.id, millis);
}

/// Has the link between two machines lose its packets for a while, in one direction or both.
pub(super) fn break_link(world: &Arc<World>) -> Option<()> {
    let from = world.pick(world.members())?;
    let to = world.pick(world.members().into_iter().filter(|other| other.id != from.id))?;
    let (kind, directions) = match world.chance(50) {
        true => ("one-way partitions", vec![(from.number, to.number)]),
        false => ("partial partitions", vec![(from.number, to.number), (to.number, from.number)]),
    };
    world.note(kind, format_args!("{from} to {to}"));
    [&from, &to].iter().for_each(|end| end.state.lock().upsets += 1);
    world.broken.lock().extend(directions.iter().map(|direction| (*direction, Instant::now())));
    let world = world.clone();
    world.clone().meanwhile(async move {
        world.pause(1_000..40_000).await;
        world.broken.lock().retain(|direction, _| !directions.contains(direction));
        world.say(format_args!("the link from {from} to {to} is back"));
    });
    Some(())
}

/// Puts some machines on a side of their own for a while. Those that they invite meanwhile come back with them.
fn split(world: &Arc<World>, is_moved: impl Fn(&Machine) -> bool, millis: Range<u64>) {
    let change_sides = |world: &World, (from, to): (u64, u64), is_moved: &dyn Fn(&Machine) -> bool| {
        let moved =
            world.all().into_iter().filter(|machine| machine.state.lock().side == from && is_moved(machine));
        Vec::from_iter(moved.map(|machine| {
            let mut state = machine.state.lock();
            state.side = to;
            state.upsets += 1;
            machine.number
        }))
    };
    let side = 1 + world.below(1 << 30);
    let world = world.clone();
    world.note("partitions", format_args!("{:?}", change_sides(&world, (0, side), &is_moved)));
    world.clone().meanwhile(async move {
        world.pause(millis).await;
        world.say(format_args!("{:?} are in reach again", change_sides(&world, (side, 0), &|_| true)));
    });
}

/// Notes that copies of `blocks` are gone without anybody knowing.
pub(super) fn excuse(world: &World, blocks: Vec<LongCid>) {
    let mut promises = world.promises.lock();
    // Nobody repairs what is not in the pinset.
    let strays = promises
        .pins
        .values_mut()
        .filter(|pin| pin.due != Due::Present && pin.dag.iter().any(|cid| is_among(cid, &blocks)));
    strays.for_each(|pin| pin.blocks = Blocks::NotOwed);
    promises.excused.extend(blocks);
}

pub(super) fn rot(world: &Arc<World>) -> Option<()> {
    rot_on(world, &*world.pick(world.members())?)
}

pub(super) fn rot_on(world: &World, machine: &Machine) -> Option<()> {
    let cid = *world.pick(machine.content.lock().blocks.keys())?;
    world.note("rotten blocks", format_args!("{cid} on {machine}"));
    machine.content.lock().blocks.insert(cid, Bytes::new());
    excuse(world, vec![cid]);
    Some(())
}

pub(super) fn vanish(world: &Arc<World>) -> Option<()> {
    let machine = world.pick(world.members())?;
    world.note("vanished disks", &machine);
    let gone = std::mem::take(&mut machine.content.lock().blocks);
    machine.content.lock().pins.clear();
    on_vanished(world, &gone);
    Some(())
}

/// A node loses one of its two disks. That comes back, is replaced by an empty one, or stays away.
pub(super) fn lose_disk(world: &Arc<World>) -> Option<()> {
    let machine = world.pick(world.members())?;
    let mut content =
        Some(machine.content.lock()).filter(|content| content.is_node && content.failed_disk.is_none())?;
    let on_disk = Vec::from_iter(content.blocks.keys().copied().filter(|_| world.chance(50)));
    let gone = BTreeMap::from_iter(on_disk.iter().filter_map(|cid| content.lose(cid)));
    content.failed_disk = Some(gone.clone());
    drop(content);
    world.note("failed disks", format_args!("{machine}, with {} blocks", gone.len()));
    on_vanished(world, &gone);
    let world = world.chance(75).then(|| world.clone())?;
    world.clone().meanwhile(async move {
        world.pause(500..30_000).await;
        let hidden = machine.content.lock().failed_disk.take();
        if let Some(mut blocks) = hidden.filter(|_| machine.is_member() && world.chance(70)) {
            world.note("returned disks", &machine);
            let mut content = machine.content.lock();
            // A block that was stored again replaces its hidden copy.
            blocks.append(&mut content.blocks);
            content.blocks = blocks;
        }
    });
    Some(())
}

fn on_vanished(world: &World, gone: &BTreeMap<LongCid, Bytes>) {
    let mut promises = world.promises.lock();
    promises
        .pins
        .values_mut()
        .filter(|pin| pin.dag.iter().any(|cid| is_among(cid, gone.keys())))
        .for_each(|pin| pin.vanished = Some(Instant::now()));
}

pub(super) fn die(world: &Arc<World>) -> Option<()> {
    // Raft would lose its majority.
    let machine = (!world.setup.is_raft).then(|| pick_leaving(world))??;
    destroy_unasked(world, &machine);
    Some(())
}

/// Destroys a machine without a verdict. What only it had is lost.
pub(super) fn destroy_unasked(world: &World, machine: &Machine) {
    world.note("dead machines", machine);
    machine.stop();
    machine.state.lock().stage = Stage::Gone;
    let blocks = std::mem::take(&mut machine.content.lock().blocks);
    machine.content.lock().pins.clear();
    excuse(world, blocks.into_keys().collect());
    lose_store(world, machine);
}

/// Gives up the changes that may be only in the store of `machine`.
pub(super) fn lose_store(world: &World, machine: &Machine) {
    let mut promises = world.promises.lock();
    let others = Vec::from_iter(
        world.members().into_iter().filter(|other| other.id != machine.id && !other.is_follower),
    );
    if !machine.is_follower {
        let kept = Vec::from_iter(others.iter().filter_map(|other| tables_of(other).ok()));
        let own = tables_of(machine).unwrap_or_default().rows.open();
        let lost =
            own.iter().filter(|row| !kept.iter().any(|tables| tables.rows.iter().any(|it| it == *row)));
        promises.lost_rows.extend(lost.map(|(name, version)| (name.to_owned(), version.clone())));
    }
    // A settled change is among them if only followers have it, or the others were set back and have not got it again.
    if others.is_empty() || promises.set_back.is_some_and(|at| !promises.is_settled(at)) {
        for cid in Vec::from_iter(promises.pins.keys().copied()) {
            if others.iter().all(|other| stored_pin(other, &cid) != stored_pin(machine, &cid)) {
                promises.change(&cid, PinPromise::give_up);
            }
        }
        if others.iter().all(|other| tables_of(other).ok() != tables_of(machine).ok()) {
            promises.tokens.iter_mut().for_each(|token| token.due = Due::Either);
            promises.give_up_claims(|_| true);
        }
    }
    promises.on_lost_store();
}

/// Picks a member that can go without leaving fewer than two writers, and notes that it is leaving.
pub(super) fn pick_leaving(world: &World) -> Option<Arc<Machine>> {
    let staying = Vec::from_iter(
        world
            .members()
            .into_iter()
            .filter(|machine| machine.stage() == Stage::Member && machine.state.lock().joins.is_none()),
    );
    let writers = staying.iter().filter(|machine| !machine.is_follower).count();
    let machine = world.pick(staying).filter(|machine| machine.is_follower || writers > 2)?;
    machine.state.lock().stage = Stage::Leaving;
    Some(machine)
}
