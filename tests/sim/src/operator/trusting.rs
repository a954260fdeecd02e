//! The course of `simulate trust`: the operator opens, closes, rotates and restores, while outsiders use every secret that they get.

mod acts;
mod oracle;

use super::model::{Setup, World};
use anyhow::{Context, Result};
use cluster_core::ports::BoxFuture;
use oracle::Oracle;
use std::sync::Arc;

const ACTS_IN_A_RUN: usize = 20;

type Act = for<'a> fn(&'a Arc<World>, &'a mut Oracle) -> BoxFuture<'a, Result<()>>;

/// Each act with its weight.
type Acts = [(usize, Act)];

const WITH_BOTH: &Acts = &[
    (3, |w, o| Box::pin(acts::add(w, o))),
    (2, |w, o| Box::pin(acts::unpin(w, o))),
    (4, |w, o| Box::pin(acts::rotate(w, o))),
    (3, |w, _| Box::pin(acts::retire(w))),
    (4, |w, _| Box::pin(acts::disturb(w))),
];

const WITH_CRDT: &Acts = &[
    (6, |w, o| Box::pin(acts::open(w, o))),
    (1, |w, _| Box::pin(acts::close(w))),
    (1, |w, o| Box::pin(acts::remove(w, o))),
    (2, |w, o| Box::pin(acts::back_up(w, o))),
    (2, |w, o| Box::pin(acts::restore(w, o))),
    (2, |w, o| Box::pin(acts::resync(w, o))),
];

pub(super) fn setup(world: &World) -> Setup {
    Setup { has_secrets: true, is_raft: world.chance(20), nodes: 50 * world.below(3), ..Setup::default() }
}

pub(super) async fn run(world: &Arc<World>) -> Result<()> {
    let oracle = &mut Oracle::default();
    acts::add(world, oracle).await?;
    oracle.settle(world).await?;
    acts::back_up(world, oracle).await?;
    for _ in 0..ACTS_IN_A_RUN {
        let acts = WITH_BOTH.iter().chain(WITH_CRDT.iter().filter(|_| !world.setup.is_raft));
        let act = world.pick(acts.flat_map(|(weight, act)| std::iter::repeat_n(act, *weight)));
        act.context("no act")?(world, oracle).await?;
        oracle.check(world)?;
        acts::intrude(world, oracle).await;
        world.pause(0..if world.chance(80) { 600 } else { 9_000 }).await;
        oracle.check(world)?;
    }
    oracle.settle(world).await?;
    acts::renew_volunteers(world, oracle).await?;
    acts::unpin(world, oracle).await?;
    oracle.settle(world).await
}
