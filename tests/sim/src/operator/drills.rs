//! The course of `simulate recovery`: the operator follows a recovery procedure of the manual, and work goes on afterwards.
//!
//! The oracle is the `archive` of what clients have uploaded and deleted. No other fault interferes, so nothing excuses a loss.

mod archive;
mod machines;
mod routine;
mod state;

use super::model::{Setup, World};
use anyhow::{Context, Result};
use archive::Archive;
use cluster_core::ports::BoxFuture;
use std::sync::Arc;

type Act = for<'a> fn(&'a Arc<World>, &'a mut Archive) -> BoxFuture<'a, Result<()>>;

/// Whether a drill applies to a cluster.
type Fits = fn(&Setup) -> bool;

const ANY: Fits = |_| true;
const CRDT: Fits = |setup| !setup.is_raft;
const RAFT: Fits = |setup| setup.is_raft;
const KUBO: Fits = |setup| setup.nodes == 0;
const BATCHING: Fits = |setup| setup.batches;

/// The seeds begin with these in turn.
const DRILLS: [(&str, Fits, Act); 14] = [
    ("unnoticed losses of all stores", ANY, |w, a| Box::pin(state::unnoticed_loss(w, a))),
    ("retirements with denied content", KUBO, |w, a| Box::pin(machines::retire_denied(w, a))),
    ("restores over newer stores", ANY, |w, a| Box::pin(state::restore_over_newer(w, a))),
    ("lost receivers", BATCHING, |w, a| Box::pin(machines::lose_receiver(w, a))),
    ("failovers after drains", ANY, |w, a| Box::pin(machines::fail_over(w, a))),
    ("restores of lifted expiries", ANY, |w, a| Box::pin(state::restore_expiry(w, a))),
    ("restores with new identities", ANY, |w, a| Box::pin(state::new_identity(w, a))),
    ("restarts without a backup", ANY, |w, a| Box::pin(state::no_backup(w, a))),
    ("resyncs", ANY, |w, a| Box::pin(state::resync(w, a))),
    ("restored store folders", CRDT, |w, a| Box::pin(state::restore_folder(w, a))),
    ("imported exports", CRDT, |w, a| Box::pin(state::import(w, a))),
    ("undone unpins", ANY, |w, a| Box::pin(state::undo_unpin(w, a))),
    ("lost disks or machines", ANY, |w, a| Box::pin(machines::lose_content(w, a))),
    ("lost majorities", RAFT, |w, a| Box::pin(machines::lose_majority(w, a))),
];

fn first_of(seed: u64) -> (&'static str, Fits, Act) {
    DRILLS[(seed % DRILLS.len() as u64) as usize]
}

/// Draws a cluster to which the first drill of `seed` applies.
pub(super) fn setup(world: &World, seed: u64) -> Setup {
    let (_, fits, _) = first_of(seed);
    loop {
        let is_raft = world.chance(25);
        let nodes = 50 * world.below(3);
        let batches = !is_raft && world.chance(30);
        let setup = Setup { drill: Some(seed), is_raft, nodes, batches, ..Setup::default() };
        if fits(&setup) {
            return setup;
        }
    }
}

pub(super) async fn run(world: &Arc<World>, seed: u64) -> Result<()> {
    let mut archive = Archive::default();
    archive.sign_up(world).await?;
    archive.add_some(world).await?;
    routine::verify(world, &archive).await?;
    // The second drill meets what the first has left behind.
    let second = world.pick(DRILLS.into_iter().filter(|(_, fits, _)| fits(&world.setup)));
    for (name, _, drill) in [first_of(seed)].into_iter().chain(second) {
        world.note(name, "");
        drill(world, &mut archive).await.context(name)?;
        Box::pin(routine::go_on(world, &mut archive)).await.with_context(|| format!("after {name}"))?;
    }
    Ok(())
}
