//! The course of one run: a cluster is set up, the acts follow each other at random, and then all comes to rest.

use super::{
    claiming, deletion, drills, faults, hosting, meetings,
    model::{Machine, Setup, Tally, World},
    placing, publishing,
    recovery::{self, Later},
    retiring, sharding, trusting, using, verdict,
};
use crate::simulation::Trace;
use anyhow::{Context, Result, bail};
use cluster_core::{Keypair, ports::BoxFuture, trust::Trust};
use cluster_runtime::spawn;
use std::{future::ready, sync::Arc, time::Duration};
use tokio::time::sleep;

const FIRST_PINS: usize = 6;
const ACTS_IN_A_RUN: usize = 30;

type Act = fn(Arc<World>) -> BoxFuture<'static, Option<()>>;

type Copying = fn(&Arc<World>) -> Option<Later>;

/// Each act with its weight.
const ACTS: [(usize, Act); 26] = [
    (2, |world| Box::pin(meetings::snapshot_that_never_met_the_pruner(world))),
    (1, |world| Box::pin(meetings::death_between_two_blocks(world))),
    (5, |world| Box::pin(meetings::eventful_drain(world))),
    (3, |world| Box::pin(meetings::rename_during_a_drain(world))),
    (3, |world| Box::pin(meetings::expiry_lifted_meanwhile(world))),
    (2, |world| Box::pin(meetings::removal_and_after(world))),
    (8, |world| Box::pin(using::add(world))),
    (4, |world| Box::pin(using::rename(world))),
    (4, |world| Box::pin(using::set_expiry(world))),
    (8, |world| Box::pin(using::lift_expiry(world))),
    (4, |world| Box::pin(using::unpin(world))),
    (5, |world| Box::pin(using::undo_unpin(world))),
    (6, |world| Box::pin(using::collect_garbage(world))),
    (2, |world| Box::pin(using::create_token(world))),
    (3, |world| Box::pin(using::revoke_token(world))),
    (5, |world| Box::pin(verdict::ask_for_health(world))),
    (8, |world| Box::pin(retiring::invite(world))),
    (2, |world| Box::pin(retiring::drain(world))),
    (2, |world| Box::pin(retiring::remove(world))),
    (6, |world| Box::pin(retiring::remove_gone(world))),
    (4, |world| Box::pin(retiring::haunt(world))),
    (2, |world| Box::pin(recovery::prune(world))),
    (5, |world| Box::pin(ready(faults::reboot(&world)))),
    (3, |world| {
        faults::partition(&world);
        Box::pin(ready(Some(())))
    }),
    (3, |world| Box::pin(ready(faults::rot(&world)))),
    (2, |world| {
        if world.chance(70) {
            Box::pin(ready(faults::vanish(&world)))
        } else {
            Box::pin(ready(faults::die(&world)))
        }
    }),
];

/// The acts whose second half comes later.
const COPIES: [Copying; 3] = [recovery::back_up, recovery::take_snapshot, recovery::export];

pub(super) async fn play(seed: u64, trace: Trace) -> Result<Tally> {
    play_in(World::new(seed, trace), seed).await
}

pub(super) async fn play_with(seed: u64, trace: Trace, setup: fn(&World, u64) -> Setup) -> Result<Tally> {
    let mut world = World::new(seed, trace);
    let setup = setup(&world, seed);
    Arc::get_mut(&mut world).context("the world is shared")?.setup = setup;
    play_in(world, seed).await
}

pub(super) async fn play_in(world: Arc<World>, seed: u64) -> Result<Tally> {
    world.say(format_args!("{:?}", world.setup));
    let played = Box::pin(run(&world)).await;
    // The machines and the world hold each other.
    std::mem::take(&mut *world.machines.lock()).iter().for_each(|machine| machine.stop());
    let failure = world.failure.lock().take();
    if let Some(failure) = failure.or(played.err().map(|error| format!("{error:#}"))) {
        bail!("seed {seed}: {failure}");
    }
    Ok(world.tally.lock().clone())
}

async fn run(world: &Arc<World>) -> Result<()> {
    spawn(verdict::watch(world.clone()));
    let founder =
        Machine::add(world, Keypair::ed25519_from_bytes(world.bytes::<32>())?, Trust::Everyone, false, None)?;
    sleep(Duration::from_secs(if world.setup.is_raft { 8 } else { 1 })).await;
    if world.setup.lists_trust {
        founder
            .command(async |peer| peer.invitations()?.invite(true, false).await)
            .await
            .context("no answer")??;
    }
    while world.members().iter().filter(|machine| !machine.is_follower).count() < 3
        && retiring::invite(world.clone()).await.is_some()
    {}
    sleep(Duration::from_secs(3)).await;
    if let Some(seed) = world.setup.drill {
        return Box::pin(drills::run(world, seed)).await;
    }
    if let Some(seed) = world.setup.deletion {
        return Box::pin(deletion::run(world, seed)).await;
    }
    if world.setup.has_secrets {
        return Box::pin(trusting::run(world)).await;
    }
    if world.setup.is_hosting {
        return Box::pin(hosting::run(world)).await;
    }
    if world.setup.has_sites {
        placing::begin(world).await;
    }
    for _ in 0..FIRST_PINS {
        using::add(world.clone()).await;
    }
    if world.setup.has_tenants {
        claiming::create_tenants(world).await;
    }

    let mut copies: Vec<Later> = Vec::new();
    for _ in 0..ACTS_IN_A_RUN {
        if world.failure.lock().is_some() {
            return Ok(());
        }
        match world.below(100) {
            0..10 if !world.setup.is_raft => copies.extend(world.pick(COPIES).and_then(|copy| copy(world))),
            10..22 if !copies.is_empty() => {
                let before = world.promises.lock().new_histories;
                copies.remove(0)(world.clone()).await;
                copies.retain(|_| world.promises.lock().new_histories == before);
            }
            _ => {
                let act = world.pick(ACTS.iter().flat_map(|(weight, act)| std::iter::repeat_n(act, *weight)));
                act.context("no act")?(world.clone()).await;
            }
        }
        if world.setup.has_tenants {
            Box::pin(claiming::act(world)).await;
        }
        if world.setup.has_disks && world.chance(15) {
            faults::lose_disk(world);
        }
        if world.setup.has_broken_links && world.chance(25) {
            faults::break_link(world);
        }
        if world.setup.has_names && world.chance(50) {
            publishing::act(world);
        }
        if world.setup.has_shards && world.chance(50) {
            Box::pin(sharding::act(world)).await;
        }
        if world.setup.has_sites && world.chance(15) {
            placing::change_policy(world).await;
        }
        world.pause(0..if world.chance(88) { 600 } else { 9_000 }).await;
    }
    come_to_rest(world).await
}

async fn come_to_rest(world: &Arc<World>) -> Result<()> {
    world.promises.lock().is_closing = true;
    while Arc::strong_count(&world.busy) > 1 {
        sleep(Duration::from_secs(1)).await;
    }
    world.say("all faults have ended");
    retiring::eventually(world, || verdict::judge(world)).await?;
    if world.setup.has_sites {
        Box::pin(placing::conclude(world)).await?;
    }
    Ok(())
}
