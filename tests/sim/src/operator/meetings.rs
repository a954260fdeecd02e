//! Acts that aim at one machine from several sides at once. Independent acts would rarely meet like this.

use super::{
    faults::{cut_off, destroy_unasked, pick_leaving, rot_on, stop_for},
    model::{Machine, Stage, World},
    promises::{Blocks, Due},
    recovery::snapshot_of,
    retiring::{drain_of, haunt, invite, remove, remove_gone},
    using::{add_through, collect_on, lift_expiry_of, rename_on, set_expiry_of, stored_pin},
    verdict::until_agreed,
};
use cluster_core::{
    Cid,
    ports::{
        Datastore,
        datastore::{Batch, Durability, MAX_PAGE, Tree},
    },
};
use std::sync::Arc;

/// Picks a settled pin of which `machine` has the only copy.
fn only_on(world: &World, machine: &Machine) -> Option<Cid> {
    let promises = world.promises.lock();
    let plain = promises.pins.iter().filter(|(cid, pin)| {
        (pin.due, pin.blocks, pin.expires, pin.is_in_doubt) == (Due::Present, Blocks::Owed, None, false)
            && promises.is_everywhere(cid)
    });
    let is_only = |cid: &&Cid| stored_pin(machine, cid).is_some_and(|pin| pin.allocations == [machine.id]);
    world.pick(plain.map(|(cid, _)| cid).filter(is_only)).copied()
}

/// Something happens to a machine just before and after its drain begins.
pub(super) async fn eventful_drain(world: Arc<World>) -> Option<()> {
    let machine = pick_leaving(&world)?;
    for step in 0..4 {
        match world.below(4) {
            _ if step == 2 => _ = drain_of(world.clone(), machine.clone()).await,
            _ if !machine.is_member() => {}
            0 => _ = rot_on(&world, &machine),
            1 if step > 0 => stop_for(&world, &machine, 1_000..15_000),
            _ => _ = add_through(&world, &machine).await,
        }
    }
    Some(())
}

/// A pin is renamed on a peer that is cut off, while its holder is drained and removed.
pub(super) async fn rename_during_a_drain(world: Arc<World>) -> Option<()> {
    let away = world.writer()?;
    let machine = pick_leaving(&world)?;
    let cid = only_on(&world, &machine).filter(|_| away.id != machine.id);
    if cid.is_some() {
        cut_off(&world, &away, 15_000..25_000);
    }
    drain_of(world.clone(), machine).await;
    let cid = cid?;
    world.pause(5_000..12_000).await;
    rename_on(&world, &away, cid).await;
    remove_gone(world).await
}

/// An expiry is lifted while the holder is away, which then is alone for a while, and collects its garbage.
pub(super) async fn expiry_lifted_meanwhile(world: Arc<World>) -> Option<()> {
    let holder = world.writer().filter(|holder| holder.stage() == Stage::Member)?;
    let cid = only_on(&world, &holder)?;
    set_expiry_of(&world, &holder, cid, 7).await;
    world.pause(2_500..3_000).await;
    cut_off(&world, &holder, 20_000..30_000);
    if world.chance(50) {
        stop_for(&world, &holder, 1_000..8_000);
    }
    let other = world.writer().filter(|other| other.id != holder.id)?;
    lift_expiry_of(&world, &other, cid).await;
    world.pause(10_000..16_000).await;
    collect_on(&world, &holder).await
}

/// A machine is removed, and a script on it goes on.
pub(super) async fn removal_and_after(world: Arc<World>) -> Option<()> {
    remove(world.clone()).await?;
    until_agreed(&world, 15).await;
    until_agreed(&world, 5).await;
    haunt(world).await
}

/// A machine dies when the others have fetched its last block of the history, but not the one before.
pub(super) async fn death_between_two_blocks(world: Arc<World>) -> Option<()> {
    let machine = (!world.setup.is_raft).then(|| pick_leaving(&world))??;
    let heads = || {
        machine
            .store()
            .snapshot()
            .and_then(|view| view.prefix(Tree::Heads, &[], MAX_PAGE))
            .unwrap_or_default()
    };
    cut_off(&world, &machine, 400..500);
    let known = heads();
    for _ in 0..2 {
        let mut lost = Batch::new();
        heads()
            .into_iter()
            .filter(|head| !known.contains(head))
            .for_each(|(id, _)| lost.delete(Tree::Blocks, id));
        _ = machine.store().commit(lost, Durability::Flushed);
        add_through(&world, &machine).await;
    }
    world.pause(1_000..2_500).await;
    destroy_unasked(&world, &machine);
    Some(())
}

/// A newcomer is put back to a snapshot from before it met the peer that has just pruned.
pub(super) async fn snapshot_that_never_met_the_pruner(world: Arc<World>) -> Option<()> {
    let pruner =
        world.writer().filter(|pruner| world.setup.has_snapshots && pruner.stage() == Stage::Member)?;
    stop_for(&world, &pruner, 12_000..15_000);
    world.pause(500..1000).await;
    invite(world.clone()).await?;
    let newcomer =
        world.members().pop().filter(|newcomer| !newcomer.is_follower && newcomer.running().is_some())?;
    snapshot_of(&world, newcomer, Some(pruner))?(world).await
}
