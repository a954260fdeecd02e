//! The ordinary work that follows every recovery, and the jobs that cron runs whatever has happened.

use super::archive::{Archive, writer};
use crate::operator::{
    faults::stop_for,
    model::{Machine, World},
    retiring::{eventually, invite},
    stores::{complete_backup, decrypt, take_pins},
    using::collect_on,
    verdict::{self, pins_of},
};
use anyhow::{Context, Result, ensure};
use cluster_core::Pin;
use std::sync::Arc;

const MEMBERS: usize = 3;

/// Pins, unpins, collects garbage, backs up, restarts, and reads all back.
pub(super) async fn go_on(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    archive.check_blocks(world)?;
    eventually(world, || async {
        if world.members().len() < MEMBERS {
            invite(world.clone()).await;
        }
        ensure!(world.members().len() == MEMBERS, "a machine cannot be replaced");
        Ok(())
    })
    .await?;
    verify(world, archive).await?;
    let doomed = Vec::from_iter(archive.kept.keys().copied().filter(|_| world.chance(70)));
    archive.add_some(world).await?;
    for cid in doomed {
        archive.delete(world, cid).await?;
    }
    back_up(world, archive).await?;
    world.members().iter().for_each(|machine| stop_for(world, machine, 200..3_000));
    verify(world, archive).await
}

/// Waits until all files have their copies, collects garbage, and reads all back on every peer.
pub(super) async fn verify(world: &Arc<World>, archive: &Archive) -> Result<()> {
    eventually(world, || async {
        archive.check_copies(world)?;
        verdict::judge(world).await?;
        for machine in world.members() {
            // As an hour later, when only pins protect the blocks of uploads.
            machine.content.lock().uploads.clear();
            collect_on(world, &machine).await;
            archive.check_deleted(&machine)?;
        }
        for machine in world.members() {
            archive.read_back(&machine).await?;
            ensure!(says_safe(world, &machine).await, "a sound cluster is not SAFE: on {machine}");
        }
        Ok(())
    })
    .await
}

/// Backs up a cluster at rest.
pub(super) async fn back_up(world: &Arc<World>, archive: &Archive) -> Result<Vec<u8>> {
    verify(world, archive).await?;
    checked_backup(&*writer(world)?, archive).await?.context("a sound cluster gives no complete backup")
}

/// Runs `backup --require-complete`, `health content` and `ipfs gc`. Each may refuse, but none may be wrong.
pub(super) async fn cron(world: &World, archive: &Archive, machine: &Machine) -> Result<()> {
    let backup = checked_backup(machine, archive).await?;
    world.note(if backup.is_some() { "nightly backups" } else { "refused nightly backups" }, machine);
    if says_safe(world, machine).await {
        check_pins(archive, &pins_of(machine)?).with_context(|| format!("{machine} says SAFE"))?;
    }
    collect_on(world, machine).await;
    archive.check_blocks(world)
}

async fn checked_backup(machine: &Machine, archive: &Archive) -> Result<Option<Vec<u8>>> {
    let Some(file) = complete_backup(machine).await.flatten() else { return Ok(None) };
    check_pins(archive, &take_pins(&mut decrypt(&file)?))
        .with_context(|| format!("{machine} calls a backup complete"))?;
    Ok(Some(file))
}

async fn says_safe(world: &World, machine: &Machine) -> bool {
    let Some(Ok(health)) =
        machine.command(async |peer| peer.repairs()?.content_health(Vec::new()).await).await
    else {
        return false;
    };
    world.say(format_args!("  health on {machine}: {:?}, {:?}", health.doubt, health.problems));
    health.doubt.or(health.silent_state).is_none() && health.census.below_minimum == 0
}

fn check_pins(archive: &Archive, pins: &[Pin]) -> Result<()> {
    let lacking = archive.kept.keys().filter(|cid| pins.iter().all(|pin| pin.cid != **cid)).count();
    ensure!(lacking == 0, "it lacks {lacking} of {} pins", archive.kept.len());
    Ok(())
}
