//! What the operator does to the stores of the Merkle-CRDT: backups, snapshots, imports and prunings.

use super::{
    assembly::writer_config,
    faults::{cut_off, excuse, lose_store},
    machine::{new_store, tables_of},
    model::{Machine, Stage, World},
    network::rewire,
    promises::{Blocks, Due, PinPromise},
    retiring::{drain, remove_gone},
    using::{add_through, unpin},
    verdict::{pins_of, until_agreed},
};
use anyhow::Result;
use cluster_consensus::crdt::{CrdtBackend, Packing, UNDELIVERED_KEY};
use cluster_core::{
    Cid, Pin, claims,
    pinset::{Input, Writer, format},
    ports::{Datastore, consensus::AppliedOn, datastore::Tree, history::PruneOptions},
    shards,
};
use cluster_datastore::MemoryStore;
use cluster_runtime::{now, random};
use std::sync::Arc;

pub(super) async fn prune(world: Arc<World>) -> Option<()> {
    prune_on(&world, &*world.writer()?).await
}

async fn prune_on(world: &World, machine: &Machine) -> Option<()> {
    let options =
        PruneOptions { is_dry_run: false, is_forced: !world.setup.has_snapshots && world.chance(30) };
    let answer = machine.command(async move |peer| peer.history()?.prune(options).await).await?;
    world.note(
        if answer.is_ok() { "prunings" } else { "refused prunings" },
        format_args!("{machine}, {options:?}"),
    );
    Some(())
}

/// A copy of something, and what to do with it later.
pub(super) type Later =
    Box<dyn FnOnce(Arc<World>) -> cluster_core::ports::BoxFuture<'static, Option<()>> + Send>;

/// Puts an older store in place. The changes that were on their way when it was copied may be sent once more.
fn set_back(world: &World, machine: &Machine, on_their_way: &[Cid]) {
    machine.stop();
    rewire(world);
    lose_store(world, machine);
    on_their_way.iter().for_each(|cid| world.promises.lock().change(cid, PinPromise::give_up));
    // A removed peer and a peer that both have not heard of the removal cannot know better.
    world.all().iter().filter(|other| other.stage() == Stage::Removed).for_each(|ghost| ghost.stop());
}

pub(super) fn back_up(world: &Arc<World>) -> Option<Later> {
    let machine = world.writer()?;
    world.say(format_args!("{machine} is stopped for a backup"));
    machine.stop();
    rewire(world);
    let backup = machine.store().power_cut();
    let on_their_way = world.promises.lock().unsettled();
    machine.start(world, None);
    Some(Box::new(move |world| {
        Box::pin(async move {
            // Without its tables a peer may trust nobody who is left. So the operator waits until all is back to normal.
            let is_damaged = world.chance(50) && until_agreed(&world, 40).await;
            (machine.stage() == Stage::Member).then_some(())?;
            world.note("restored backups", format_args!("{machine}, damaged: {is_damaged}"));
            set_back(&world, &machine, &on_their_way);
            format::forget_releases(&backup).ok()?;
            tables_of(&machine).ok().filter(|_| !is_damaged).unwrap_or_default().store(&backup).ok()?;
            machine.state.lock().folder.store = backup;
            machine.start(&world, None);
            if is_damaged {
                until_agreed(&world, 40).await;
            }
            Some(())
        })
    }))
}

pub(super) fn take_snapshot(world: &Arc<World>) -> Option<Later> {
    snapshot_of(world, world.writer()?, None)
}

/// A `hidden_pruner` prunes before the machine is put back, and is then cut off.
pub(super) fn snapshot_of(
    world: &Arc<World>,
    machine: Arc<Machine>,
    hidden_pruner: Option<Arc<Machine>>,
) -> Option<Later> {
    (world.setup.has_snapshots && machine.state.lock().joins.is_none()).then_some(())?;
    world.say(format_args!("a snapshot of {machine} is taken"));
    let (folder, run) = {
        let state = machine.state.lock();
        (state.folder.copy(), state.run)
    };
    let content = machine.content.lock().clone();
    let mut on_their_way = world.promises.lock().unsettled();
    // While a writer is silent, nothing counts as delivered. Such a pin may come back, but must not get lost.
    let is_undelivered = folder.store.snapshot().ok()?.get(Tree::Meta, UNDELIVERED_KEY).ok()?.is_some();
    let may_come_back = if is_undelivered { pins_of(&machine).ok()? } else { Vec::new() };
    Some(Box::new(move |world| {
        Box::pin(async move {
            let hides = hidden_pruner.is_some();
            if hides || world.chance(80) {
                while remove_gone(world.clone()).await.is_some() {}
                machine.is_member().then_some(())?;
                add_through(&world, &machine).await;
                until_agreed(&world, 30).await;
                let pruner = hidden_pruner.or_else(|| world.writer())?;
                prune_on(&world, &pruner).await;
                // The others may then learn of the pruning only after the machine has come back.
                if hides || world.chance(40) {
                    cut_off(&world, &pruner, 3_000..9_000);
                }
            }
            (machine.stage() == Stage::Member).then_some(())?;
            world.note("returns to snapshots", &machine);
            let is_removed =
                |cid: &Cid| world.promises.lock().pins.get(cid).is_some_and(|pin| pin.due == Due::Absent);
            on_their_way.extend(may_come_back.iter().map(|pin| pin.cid).filter(is_removed));
            set_back(&world, &machine, &on_their_way);
            let newer = std::mem::replace(&mut *machine.content.lock(), content);
            excuse(&world, newer.blocks.into_keys().collect());
            machine.state.lock().folder = folder;
            machine.start(&world, Some(run));
            world.pause(20..400).await;
            add_through(&world, &machine).await
        })
    }))
}

/// Returns the lines of `state export`.
pub(super) fn export_of(machine: &Machine) -> Result<Vec<Pin>> {
    let view = machine.store().snapshot()?;
    pins_of(machine)?.into_iter().map(|pin| Ok(claims::exports::exported(&*view, pin)?)).collect()
}

/// Replaces the store of a stopped peer, as `state import` does.
pub(super) fn import_into(world: &World, machine: &Machine, pins: &[Pin]) -> Result<()> {
    let store: MemoryStore = new_store(&machine.id)?;
    let backend = CrdtBackend::new(Packing::Immediate).in_run(random());
    let mut writer =
        Writer::open(Arc::new(store.clone()), backend, writer_config(machine.id, AppliedOn::Local))?;
    let tables = tables_of(machine)?;
    let view = machine.state.lock().folder.store.snapshot()?;
    let mut records = Vec::new();
    for pin in pins {
        let (line, record) = shards::exports::detach(Pin { is_claimed: false, ..pin.clone() });
        records.extend(record);
        let Some(line) = line else { continue };
        let Some(pin) = claims::exports::imported(&*view, line, Vec::new(), now())? else { continue };
        // A peer that is behind cannot recognise a derived pin. In `hosting`, it has caught up.
        let is_excused = !pin.is_claimed && !world.setup.is_hosting;
        world.promises.lock().may_be_operators.extend(is_excused.then_some(pin.cid));
        writer.stage(Input::Import(Box::new(pin)), now());
    }
    writer.commit_except(&[], now())?;
    tables.store(&store)?;
    shards::exports::revive(&store, &records, (machine.id, now()), random)?;
    store.sync()?;
    machine.state.lock().folder.store = store;
    Ok(())
}

fn on_import(world: &World, pins: &[Pin], is_whole_cluster: bool) {
    let mut promises = world.promises.lock();
    promises.new_histories += u64::from(is_whole_cluster);
    for cid in Vec::from_iter(promises.pins.keys().copied()) {
        let is_imported = pins.iter().any(|pin| pin.cid == cid);
        let is_pinned = world.members().iter().any(|machine| machine.content.lock().pins.contains(&cid));
        promises.change(&cid, |pin| match is_imported {
            _ if pin.expires.is_some() && (is_imported || is_whole_cluster) => pin.give_up(),
            true if !pin.is_in_doubt => pin.due = Due::Present,
            // A shard comes back only with its root, of which the export may have been too early.
            true if pin.due == Due::Absent => pin.due = Due::Either,
            // A daemon still has what was pinned after the export.
            false if is_whole_cluster => {
                (pin.due, pin.blocks) = (
                    Due::Either,
                    if is_pinned && pin.blocks == Blocks::Owed { Blocks::Owed } else { Blocks::NotOwed },
                )
            }
            _ => {}
        });
    }
    let damaged = Vec::from_iter(promises.excused.iter().copied());
    drop(promises);
    excuse(world, damaged);
}

pub(super) fn export(world: &Arc<World>) -> Option<Later> {
    let mut pins = export_of(&*world.writer()?).ok()?;
    pins.retain(|pin| pin.options.expire_at.is_none());
    Some(Box::new(move |world| {
        Box::pin(async move {
            let is_whole_cluster =
                world.chance(50) && until_agreed(&world, 40).await && Arc::strong_count(&world.busy) == 1;
            let machine = world.writer().filter(|machine| machine.stage() == Stage::Member)?;
            world.note(if is_whole_cluster { "imports into new clusters" } else { "imports" }, &machine);
            set_back(&world, &machine, &[]);
            import_into(&world, &machine, &pins).ok()?;
            let others = Vec::from_iter(
                world.members().into_iter().filter(|other| is_whole_cluster && other.id != machine.id),
            );
            for other in &others {
                other.stop();
                other.state.lock().folder.store = new_store(&other.id).ok()?;
            }
            rewire(&world);
            on_import(&world, &pins, is_whole_cluster);
            others.iter().chain([&machine]).for_each(|machine| machine.start(&world, None));
            if is_whole_cluster {
                until_agreed(&world, 40).await;
                return drain(world).await;
            }
            // A pin is removed by mistake, and the same file is to bring it back.
            (world.chance(50) && until_agreed(&world, 20).await).then_some(())?;
            unpin(world.clone()).await?;
            (until_agreed(&world, 20).await && machine.stage() == Stage::Member).then_some(())?;
            world.note("imports", &machine);
            set_back(&world, &machine, &[]);
            import_into(&world, &machine, &pins).ok()?;
            on_import(&world, &pins, false);
            machine.start(&world, None);
            Some(())
        })
    }))
}
