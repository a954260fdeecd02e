//! The course of a cluster that hosts tenants: pins, MFS, keys, limits, reused names and backups.
//!
//! Peers reboot, are cut off and are drained while clients work, but no disk rots. So nothing excuses a loss, and the `ledger`
//! of what was acknowledged is exact. `verdict` compares it with what each owner can read.

mod backups;
mod files;
mod ledger;
mod losses;
mod pins;
mod tenants;
mod verdict;

use super::{faults, model::World, retiring, using};
use anyhow::{Context, Result, ensure};
use cluster_core::ports::BoxFuture;
use ledger::Ledger;
use std::{future::ready, sync::Arc};

const FIRST_TENANTS: usize = 2;
const ACTS_IN_A_RUN: usize = 24;

type Act = for<'a> fn(&'a Arc<World>, &'a mut Ledger) -> BoxFuture<'a, Option<()>>;

/// Each act with its weight.
const ACTS: [(usize, Act); 17] = [
    (18, |world, ledger| Box::pin(files::write(world, ledger))),
    (3, |world, ledger| Box::pin(files::remove(world, ledger))),
    (12, |world, ledger| Box::pin(pins::upload(world, ledger))),
    (4, |world, ledger| Box::pin(pins::unpin(world, ledger))),
    (6, |world, ledger| Box::pin(pins::replace(world, ledger))),
    (12, |world, ledger| Box::pin(tenants::change_limits(world, ledger))),
    (3, |world, ledger| Box::pin(tenants::reuse_name(world, ledger))),
    (3, |world, ledger| Box::pin(tenants::remove_if_empty(world, ledger))),
    (3, |world, ledger| Box::pin(losses::believe_health(world, ledger))),
    (3, |world, ledger| Box::pin(losses::retire(world, ledger))),
    (2, |world, ledger| Box::pin(losses::sudden_death(world, ledger))),
    (2, |world, ledger| Box::pin(backups::import_older_export(world, ledger))),
    (2, |world, ledger| Box::pin(backups::drill(world, ledger))),
    (8, |world, _| Box::pin(using::collect_garbage(world.clone()))),
    (5, |world, _| Box::pin(ready(faults::reboot(world)))),
    (4, |world, _| Box::pin(ready(world.writer().map(|away| faults::cut_off(world, &away, 1_000..15_000))))),
    (1, |world, _| Box::pin(retiring::drain(world.clone()))),
];

pub(super) async fn run(world: &Arc<World>) -> Result<()> {
    let mut ledger = Ledger::new();
    for _ in 0..FIRST_TENANTS {
        tenants::sign_up(world, &mut ledger).await;
    }
    ensure!(ledger.tenants().count() == FIRST_TENANTS, "a sound cluster refuses a tenant");
    for _ in 0..ACTS_IN_A_RUN {
        let act = world.pick(ACTS.iter().flat_map(|(weight, act)| std::iter::repeat_n(act, *weight)));
        act.context("no act")?(world, &mut ledger).await;
        verdict::check_blocks(world, &ledger)?;
        if world.failure.lock().is_some() {
            return Ok(());
        }
        world.pause(0..if world.chance(90) { 600 } else { 4_000 }).await;
    }

    world.promises.lock().is_closing = true;
    losses::recover(world, &mut ledger).await;
    files::take_over(world, &mut ledger).await;
    world.say("all faults have ended");
    // The limits are still in force: they must not keep anything from getting its copies.
    retiring::eventually(world, || ready(verdict::check_copies(world, &ledger))).await?;
    for owner in Vec::from_iter(ledger.tenants()) {
        tenants::lift_limits(world, owner).await;
    }
    retiring::eventually(world, || verdict::judge(world, &ledger)).await?;
    if world.chance(25) {
        backups::lose_all_stores(world, &mut ledger).await;
    }
    verdict::check_blocks(world, &ledger)
}
