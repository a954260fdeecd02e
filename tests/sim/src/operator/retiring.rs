//! How the operator brings machines into the cluster, and takes them out.

use super::{
    faults::{self, pick_leaving},
    machine::tables_of,
    model::{Machine, Stage, World},
    promises::{Blocks, Due},
    using,
    verdict::ask_health_of,
};
use anyhow::Result;
use cluster_coordination::{PeerQuery, PeerSettings};
use cluster_core::{
    Keypair,
    invitation::Invitation,
    ports::{membership_api::Removal, repair_api::Order},
    tables::{Drains, Retired},
    trust::Trust,
};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// How long the operator waits for a drain.
const PATIENCE: Duration = Duration::from_secs(60);

/// How long the cluster may take to keep its promises once all faults have ended.
const REST_LIMIT: Duration = Duration::from_mins(5);

pub(super) async fn invite(world: Arc<World>) -> Option<()> {
    let inviter =
        world.writer().filter(|_| world.members().len() < if world.setup.has_sites { 7 } else { 5 })?;
    let is_follower = world.setup.lists_trust && world.chance(20);
    let key = Keypair::ed25519_from_bytes(world.bytes::<32>()).ok()?;
    let id = key.public().to_peer_id();
    let peer = inviter.running()?.peer.clone();
    let init = inviter.command(async move |api| {
        let pass =
            Invitation::read(&api.invitations().ok()?.invite(is_follower, false).await.ok()?.word).ok()?.pass;
        let question =
            pass.map_or(PeerQuery::Settings, |pass| PeerQuery::Redeem { pass: *pass, peer: id.to_string() });
        question.ask::<PeerSettings>(id, &*peer).await.ok()
    });
    let trusted = init.await??.trusted;
    let trust = trusted.map_or(Trust::Everyone, |peers| {
        Trust::Only(peers.iter().filter_map(|peer| peer.parse().ok()).collect())
    });
    let newcomer = Machine::add(&world, key, trust, is_follower, Some(inviter.id)).ok()?;
    newcomer.state.lock().side = inviter.state.lock().side;
    world.pause(10..400).await;
    ask_health_of(&world, &newcomer).await;
    // The operator looks whether it has joined, and otherwise gives it up.
    for _ in 0..20 {
        world.pause(500..1000).await;
        if newcomer.state.lock().joins.is_none() {
            return Some(());
        }
    }
    // With Raft it may get a vote at any moment.
    if !world.setup.is_raft {
        faults::destroy_unasked(&world, &newcomer);
    }
    Some(())
}

/// Gets rid of a machine without a verdict. A voter of Raft must run until it is removed.
fn give_up(world: &Arc<World>, machine: Arc<Machine>) {
    let world = world.clone();
    let peer = machine.id;
    machine.state.lock().stage = Stage::Leaving;
    world.clone().meanwhile(async move {
        for _ in 0..if world.setup.is_raft { 30 } else { 0 } {
            if let Some(judge) = world.joined_writer().filter(|judge| judge.id != peer) {
                let removal = Removal { forget: true, force: true };
                if let Some(Ok(())) =
                    judge.command(async move |api| api.membership()?.remove_peer(peer, removal).await).await
                {
                    break;
                }
                // The refusal names the dead voters that stand in the way.
                remove_gone(world.clone()).await;
            }
            world.pause(1000..3000).await;
        }
        faults::destroy_unasked(&world, &machine);
    });
}

/// Wipes the content of a machine on the word of a verdict that was asked for at `asked`.
pub(super) fn wipe(world: &World, machine: &Machine, asked: Instant, stage: Stage) {
    let mut promises = world.promises.lock();
    for pin in promises
        .pins
        .values_mut()
        .filter(|pin| matches!(pin.blocks, Blocks::Restored(since) if since >= asked))
    {
        pin.blocks = Blocks::NotOwed;
    }
    let mut content = machine.content.lock();
    (content.blocks, content.pins) = Default::default();
    machine.state.lock().stage = stage;
}

pub(super) async fn drain(world: Arc<World>) -> Option<()> {
    drain_of(world.clone(), pick_leaving(&world)?).await
}

pub(super) async fn drain_of(world: Arc<World>, machine: Arc<Machine>) -> Option<()> {
    let first = world.writer().unwrap_or_else(|| machine.clone());
    let peer = machine.id;
    let began = Instant::now();
    let begun = first.command(async move |api| api.repairs()?.order(Order::Drain(peer)).await).await;
    world.note("drains", format_args!("{machine} on {first}: {begun:?}"));
    world.clone().meanwhile(async move {
        while matches!(begun, Some(Ok(()))) && began.elapsed() < PATIENCE && !world.promises.lock().is_closing
        {
            world.pause(0..3000).await;
            let Some(judge) = world.writer() else { continue };
            let asked = Instant::now();
            let Some(Ok(drain)) = judge.command(async move |api| api.repairs()?.drain(peer).await).await
            else {
                continue;
            };
            world.say(format_args!("  {judge} on {machine}: {drain:?}"));
            if drain.is_safe {
                world.note("destroyed as safe", &machine);
                machine.stop();
                return wipe(&world, &machine, asked, Stage::Gone);
            }
            for cid in drain.unknown_pins {
                using::adopt(&world, &judge, cid).await;
            }
        }
        // The drain goes on until the end of the run.
        machine.state.lock().stage = Stage::Member;
    });
    Some(())
}

pub(super) async fn remove(world: Arc<World>) -> Option<()> {
    let judge = world.writer()?;
    let machine = pick_leaving(&world)?;
    // Behind a broken link, another writer can tell that it runs.
    let witness = if world.can_call(&judge, &machine) {
        Some(judge.clone())
    } else {
        world.writer_between(&judge, &machine)
    };
    let Some(witness) = witness.filter(|_| world.is_connected(&judge, &machine)) else {
        machine.state.lock().stage = Stage::Member;
        return None;
    };
    world.clone().meanwhile(async move {
        let upsets = || [&judge, &witness, &machine].map(|machine| machine.state.lock().upsets);
        let peer = machine.id;
        let asked = Instant::now();
        let before = upsets();
        world.say(format_args!("{judge} is to remove {machine}"));
        let answer = judge
            .command(async move |api| {
                api.membership()?.remove_peer(peer, Removal { forget: true, force: false }).await
            })
            .await;
        world.say(format_args!("  {judge} on the removal of {machine}: {answer:?}"));
        match answer {
            // A peer that does not answer is removed without a check.
            Some(Ok(())) if before == upsets() => {}
            Some(Err(_)) if before == upsets() && !world.setup.is_raft => {
                return machine.state.lock().stage = Stage::Member;
            }
            _ => return give_up(&world, machine),
        }
        world.note("removals", &machine);
        // Only a drain asks for the pins that Kubo has besides.
        if !machine.content.lock().is_node {
            let mut promises = world.promises.lock();
            promises
                .pins
                .values_mut()
                .filter(|pin| pin.due == Due::Either || pin.changed >= asked)
                .for_each(|pin| pin.blocks = Blocks::NotOwed);
        }
        wipe(&world, &machine, asked, Stage::Removed);
        if world.setup.is_raft || world.chance(30) {
            machine.stop();
        }
        world.promises.lock().set_back = Some(Instant::now());
    });
    Some(())
}

/// Removes a machine that was destroyed. Somebody may later switch it on again, without its content.
pub(super) async fn remove_gone(world: Arc<World>) -> Option<()> {
    let machine = world.pick(world.all().into_iter().filter(|machine| machine.stage() == Stage::Gone))?;
    let peer = machine.id;
    let judge = world.joined_writer()?;
    let answer = judge
        .command(async move |api| {
            api.membership()?.remove_peer(peer, Removal { forget: true, force: false }).await
        })
        .await;
    world.say(format_args!("{judge} removes the destroyed {machine}: {answer:?}"));
    answer?.ok()?;
    machine.state.lock().stage = Stage::Removed;
    world.promises.lock().set_back = Some(Instant::now());
    Some(())
}

/// A script on a removed machine unpins, once all members know of the removal. No promise changes.
pub(super) async fn haunt(world: Arc<World>) -> Option<()> {
    let is_known = {
        let promises = world.promises.lock();
        promises.set_back.is_some_and(|at| promises.is_settled(at))
    };
    let removed =
        world.all().into_iter().filter(|machine| machine.stage() == Stage::Removed && !machine.is_follower);
    let ghost = world.pick(removed).filter(|_| is_known && !world.setup.is_raft)?;
    let is_told = |machine: &Arc<Machine>| machine.state.lock().folder.forgotten.contains(&ghost.id);
    let pins = Vec::from_iter(
        world.promises.lock().pins.iter().filter(|(_, pin)| pin.due == Due::Present).map(|(cid, _)| *cid),
    );
    // The store that had the removal may have been lost since.
    world.members().iter().any(is_told).then_some(())?;
    ghost.start(&world, None);
    world.pause(100..3000).await;
    let cid = world.pick(pins.into_iter().filter(|cid| using::stored_pin(&ghost, cid).is_some()))?;
    let answer = using::unpin_on(&ghost, cid).await?;
    world.note("unpins by removed peers", format_args!("{cid} on {ghost}: {:?}", answer.map(drop)));
    Some(())
}

/// Ends the drains, and removes the machines that are gone. An order that was only in a store that is lost is given again.
pub(super) async fn finish_what_was_begun(world: &Arc<World>) -> Option<()> {
    let machine = world.joined_writer()?;
    let rows = tables_of(&machine).ok()?.rows;
    let eldest = world.members().into_iter().find(|member| !member.is_follower)?.running()?;
    for other in world.all() {
        let peer = other.id;
        // A removed peer's voucher proves nothing, so whom only it knew of must be invited anew (reference/access.md).
        let is_orphan = other.inviter.is_some_and(|inviter| eldest.trust.is_retired(&inviter));
        if other.is_member() && !other.is_follower && is_orphan && !eldest.trust.is_trusted(&peer) {
            faults::destroy_unasked(world, &other);
        }
        let through = other.state.lock().joins.and_then(|through| world.machine(&through));
        if other.is_member() && through.is_some_and(|through| through.id != machine.id) {
            other.stop();
            other.state.lock().joins = Some(machine.id);
            other.start(world, None);
        }
        if other.is_member() && rows.has::<Drains>(&peer) {
            machine.command(async move |api| api.repairs()?.order(Order::Undrain(peer)).await).await;
        }
        let is_forgotten = world
            .members()
            .iter()
            .any(|member| member.running().is_some_and(|running| running.trust.is_forgotten(&peer)));
        if other.stage() == Stage::Removed && !(is_forgotten && rows.has::<Retired>(&peer)) {
            other.stop();
            other.state.lock().stage = Stage::Gone;
        }
    }
    while remove_gone(world.clone()).await.is_some() {}
    Some(())
}

/// Tidies up and repeats `check` until it passes.
pub(super) async fn eventually<F: Future<Output = Result<()>>>(
    world: &Arc<World>,
    check: impl Fn() -> F,
) -> Result<()> {
    let began = Instant::now();
    loop {
        finish_what_was_begun(world).await;
        sleep(Duration::from_secs(4)).await;
        match check().await {
            Err(error) if began.elapsed() < REST_LIMIT && world.failure.lock().is_none() => {
                world.say(format_args!("not yet: {error:#}"))
            }
            judged => return judged,
        }
    }
}
