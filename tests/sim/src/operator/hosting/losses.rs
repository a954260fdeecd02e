//! A machine goes just after a client has written to it: on a verdict, or without warning.

use super::{files, ledger::Ledger, pins, tenants::lift_limits};
use crate::operator::{
    faults::pick_leaving,
    model::{Machine, Stage, World},
    promises::Due,
    retiring::{drain_of, finish_what_was_begun, invite, wipe},
    verdict::until_agreed,
};
use cluster_core::{Cid, ports::membership_api::Removal};
use cluster_unixfs::cid_format::lengthen;
use std::sync::Arc;
use tokio::time::Instant;

const MEMBERS: usize = 3;

/// Waits until the faults have ended, and replaces the machines that are gone. `None` if the members do not agree then.
pub(super) async fn recover(world: &Arc<World>, ledger: &mut Ledger) -> Option<()> {
    while Arc::strong_count(&world.busy) > 1 {
        world.pause(500..1000).await;
    }
    finish_what_was_begun(world).await;
    until_agreed(world, 40).await.then_some(())?;
    if world.members().len() < MEMBERS {
        files::take_over(world, ledger).await;
        finish_what_was_begun(world).await;
        world.all().iter().all(|machine| machine.stage() != Stage::Gone).then_some(())?;
        invite(world.clone()).await;
        until_agreed(world, 40).await.then_some(())?;
    }
    Some(())
}

/// Picks the machine that is to go, and has a client write a file there.
async fn pick_victim(world: &Arc<World>, ledger: &mut Ledger) -> Option<Arc<Machine>> {
    recover(world, ledger).await?;
    let owner = ledger.some_owner(world)?;
    let machine = pick_leaving(world)?;
    files::write_on(world, ledger, &machine, &owner).await;
    world.pause(0..if world.chance(50) { 100 } else { 2000 }).await;
    Some(machine)
}

fn destroy(world: &World, machine: &Machine, kind: &'static str, stage: Stage) {
    world.note(kind, machine);
    machine.stop();
    wipe(world, machine, Instant::now(), stage);
}

/// Destroys a machine as soon as `health content` says "SAFE, survives the loss of 1 peer".
pub(super) async fn believe_health(world: &Arc<World>, ledger: &mut Ledger) -> Option<()> {
    let machine = pick_victim(world, ledger).await?;
    machine.state.lock().stage = Stage::Member;
    for _ in 0..4 {
        let judge = world.writer()?;
        let health =
            judge.command(async |peer| peer.repairs()?.content_health(Vec::new()).await).await?.ok()?;
        world.say(format_args!("  {judge}: {:?}, {:?}", health.doubt, health.census));
        if health.doubt.or(health.silent_state).is_none()
            && health.census.below_minimum == 0
            && health.census.survives_losses() > Some(0)
        {
            destroy(world, &machine, "losses that health allows", Stage::Gone);
            break;
        }
        world.pause(200..1500).await;
    }
    Some(())
}

/// Drains a machine while the next acts go on, or removes it with `peers rm`.
pub(super) async fn retire(world: &Arc<World>, ledger: &mut Ledger) -> Option<()> {
    let machine = pick_victim(world, ledger).await?;
    if world.chance(60) {
        return drain_of(world.clone(), machine).await;
    }
    machine.state.lock().stage = Stage::Member;
    let peer = machine.id;
    let removal = Removal { forget: true, force: false };
    let judge = world.pick(world.members().into_iter().filter(|judge| judge.id != peer))?;
    let answer = judge.command(async move |api| api.membership()?.remove_peer(peer, removal).await).await;
    world.say(format_args!("{judge} on the removal of {machine}: {answer:?}"));
    answer?.ok().map(|()| destroy(world, &machine, "removals", Stage::Removed))
}

/// A machine dies. What had no other copy is lost, and the owners of such pins upload them again.
pub(super) async fn sudden_death(world: &Arc<World>, ledger: &mut Ledger) -> Option<()> {
    let machine = pick_victim(world, ledger).await?;
    destroy(world, &machine, "dead machines", Stage::Gone);
    let has_copy =
        |cid: &Cid| world.members().iter().any(|other| other.content.lock().has_pinned(&lengthen(cid)));
    let mut lost = Vec::new();
    for (owner, account) in &mut ledger.accounts {
        account.files.retain(|file, home| *home != machine.id || has_copy(file));
        let replaced = Vec::from_iter(account.replacements.extract_if(.., |[old, _]| !has_copy(old)));
        let pins = account.owed_pins().chain(replaced.into_iter().map(|[old, _]| old));
        for cid in Vec::from_iter(pins.filter(|cid| !has_copy(cid))) {
            account.pins.insert(cid, Due::Either);
            lost.push((owner.clone(), cid));
        }
    }
    let (owner, cid) = world.pick(lost)?;
    // The others then know that it is silent, but do not yet replace its copies.
    world.pause(10_000..11_000).await;
    lift_limits(world, &owner).await;
    pins::upload_on(world, ledger, &*world.writer()?, &owner, cid).await?;
    world.note("uploads of lost pins", cid);
    // Batches hold a change back from the other peers.
    world.pause(if world.setup.batches { 18_000..19_000 } else { 3_000..3_500 }).await;
    if !has_copy(&cid) {
        world.fail(format!("an upload gets no living holder: {cid} of {owner}"));
    }
    Some(())
}
