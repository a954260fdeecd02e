//! Drives one simulation run: starts the peers and clients, injects faults for a while, then runs the final checks.

use super::{client, life, members, nemesis, summary::RaftSummary, verdict, world::World};
use crate::simulation::Trace;
use anyhow::{Context, Result};
use cluster_runtime::simulation::{Host, spawn_on};
use std::sync::Arc;

/// Runs the simulation with the given random seed.
pub(super) async fn play(seed: u64, trace: Trace) -> Result<RaftSummary> {
    let world = Arc::new(World::new(seed, trace)?);
    world.say(|| format!("seed {seed}: {:?}", world.faults));
    let course = course(world.clone());
    let done = tokio::select! {
        biased;
        () = world.failed.cancelled() => Err(world.failure()),
        done = course => done,
    };
    world.faults_ended.cancel();
    done.with_context(|| format!("seed {seed}, last events:{}", world.journal.last()))?;
    let mut summary = *world.summary.lock();
    summary.millis = u64::try_from(world.journal.elapsed().as_millis()).unwrap_or(u64::MAX);
    summary.course = world.journal.course();
    Ok(summary)
}

async fn course(world: Arc<World>) -> Result<()> {
    for number in 0..world.peers.len() {
        life::start(&world, number);
    }
    let faults = spawn_on(Host::WORLD, nemesis::rage(world.clone()));
    let members = spawn_on(Host::WORLD, members::change(world.clone()));
    let clients: Vec<_> = (0..world.faults.clients)
        .map(|number| spawn_on(Host::WORLD, client::play(world.clone(), number)))
        .collect();
    tokio::time::sleep(world.faults.duration).await;
    world.say(|| "all faults end".to_owned());
    world.faults_ended.cancel();
    faults.await?;
    for client in clients {
        client.await?;
    }
    members.await?;
    verdict::settle(&world).await?;
    verdict::judge(&world).await
}
