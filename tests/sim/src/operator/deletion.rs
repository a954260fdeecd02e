//! The course of `simulate deletion`: peers with real embedded nodes lose stores, get foreign disks and wrong clocks, and are
//! restored, while cron collects garbage at the worst moments.
//!
//! The oracle is the `ledger`. Every block that left a disk must have a decision behind it, and what users have given up must go.

mod clients;
mod clocks;
mod commands;
mod copies;
mod ledger;
mod packs;
mod routine;
mod states;

use super::{
    course,
    model::{Setup, Tally, World},
};
use crate::simulation::Trace;
use anyhow::{Context, Result};
use cluster_core::ports::BoxFuture;
use ledger::Ledger;
use std::{path::PathBuf, sync::Arc};

/// Acts on the cluster, and writes what users and commands decide into the ledger.
struct Operator {
    world: Arc<World>,
    ledger: Ledger,
    /// The files of `cluster-ctl backup`, the oldest first.
    backups: Vec<PathBuf>,
}

type Act = for<'a> fn(&'a mut Operator) -> BoxFuture<'a, Result<()>>;

/// Whether an act applies to a cluster.
type Fits = fn(&Setup) -> bool;

const ANY: Fits = |_| true;
const CRDT: Fits = |setup| !setup.is_raft;
const DISKS: Fits = |setup| setup.has_disks;

/// The seeds begin with these in turn.
const ACTS: [(&str, Fits, Act); 12] = [
    ("lost stores that join a stranger", ANY, |it| Box::pin(it.join_stranger())),
    ("released last copies", ANY, |it| Box::pin(it.lose_holder_after_release())),
    ("wrong clocks", ANY, |it| Box::pin(it.set_wrong_clock())),
    ("replacements without the holder", ANY, |it| Box::pin(it.replace_without_holder())),
    ("foreign disks", DISKS, |it| Box::pin(it.attach_foreign_disks())),
    ("restores of older states", ANY, |it| Box::pin(it.restore_older_state())),
    ("returns of lifted expiries", ANY, |it| Box::pin(it.restore_lifted_expiry())),
    ("double restores", CRDT, |it| Box::pin(it.restore_twice())),
    ("crashes during uploads", ANY, |it| Box::pin(it.crash_during_upload())),
    ("lost indexes", ANY, |it| Box::pin(it.delete_index())),
    ("lost stores of one peer", ANY, |it| Box::pin(it.lose_one_store())),
    ("older stores of one peer", CRDT, |it| Box::pin(it.restore_one_folder())),
];

fn first_of(seed: u64) -> (&'static str, Fits, Act) {
    ACTS[(seed % ACTS.len() as u64) as usize]
}

/// Draws a cluster to which the first act of `seed` applies.
fn setup(world: &World, seed: u64) -> Setup {
    let (_, fits, _) = first_of(seed);
    loop {
        let is_raft = world.chance(25);
        let has_disks = world.chance(40);
        let setup = Setup { deletion: Some(seed), is_raft, has_disks, nodes: 100, ..Setup::default() };
        if fits(&setup) {
            return setup;
        }
    }
}

pub(super) async fn play(seed: u64, trace: Trace) -> Result<Tally> {
    let folder = tempfile::tempdir()?;
    let mut world = World::new(seed, trace);
    let unshared = Arc::get_mut(&mut world).context("the world is shared")?;
    unshared.setup = setup(unshared, seed);
    unshared.folder = Some(folder.path().to_owned());
    course::play_in(world, seed).await
}

pub(super) async fn run(world: &Arc<World>, seed: u64) -> Result<()> {
    let mut operator = Operator { world: world.clone(), ledger: Ledger::default(), backups: Vec::new() };
    Box::pin(operator.work()).await.context("before any fault")?;
    // The second act meets what the first has left behind.
    let second = world.pick(ACTS.into_iter().filter(|(_, fits, _)| fits(&world.setup)));
    for (name, _, act) in [first_of(seed)].into_iter().chain(second) {
        world.note(name, "");
        act(&mut operator).await.context(name)?;
        Box::pin(operator.work()).await.with_context(|| format!("after {name}"))?;
    }
    Ok(())
}
