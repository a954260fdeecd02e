//! The checks at the end of a simulation run.

use super::{checker, client, shown::replicated, world::World};
use anyhow::{Context, Result, bail, ensure};
use cluster_core::{pinset::check, ports::consensus::RaftState};
use std::{sync::Arc, time::Duration};

/// How long the members may take to converge after the faults have ended, in virtual time.
const QUIET_LIMIT: Duration = Duration::from_secs(120);

/// Returns the members, according to the leader of the latest term.
fn members(world: &World) -> Option<Vec<usize>> {
    let all = world.peers.iter().filter_map(|peer| {
        let (_, _, serving) = peer.serving()?;
        let status = serving.node.status();
        (status.state == RaftState::Leader).then(|| (status.term, serving.node.members()))
    });
    let (_, members) = all.max_by_key(|(term, _)| *term)?;
    members.iter().map(|peer| world.number_of(peer)).collect()
}

/// Returns why the cluster has not converged yet, or `None` if it has.
fn unrest(world: &World) -> Result<Option<String>> {
    let Some(members) = members(world) else { return Ok(Some("nobody leads".to_owned())) };
    let mut rows = None;
    for number in members {
        let peer = &world.peers[number];
        let Some((_, disk, serving)) = peer.serving() else {
            return Ok(Some(format!("peer {number} does not run")));
        };
        if !serving.node.is_ready() {
            return Ok(Some(format!("peer {number} is not ready: {:?}", serving.node.status())));
        }
        let own = replicated(disk.store())?;
        if rows.get_or_insert_with(|| own.clone()) != &own {
            return Ok(Some(format!("the pinset of peer {number} differs from that of another member")));
        }
    }
    Ok(None)
}

/// Waits until all members are ready and hold identical replicated state.
///
/// # Errors
/// If that takes too long.
pub(super) async fn settle(world: &Arc<World>) -> Result<()> {
    let end = world.journal.elapsed() + QUIET_LIMIT;
    let mut last = None;
    while world.journal.elapsed() < end {
        tokio::time::sleep(Duration::from_millis(250)).await;
        let now = unrest(world)?;
        if now.is_none() && last == Some(None) {
            return Ok(());
        }
        last = Some(now);
    }
    let why = last.flatten().unwrap_or_default();
    bail!("the members do not agree within {QUIET_LIMIT:?}: {why}")
}

/// Runs the correctness checks at the end of a simulation.
///
/// # Errors
/// If one of them fails.
pub(super) async fn judge(world: &Arc<World>) -> Result<()> {
    let members = members(world).context("nobody leads")?;
    for &number in &members {
        for key in 0..world.faults.keys {
            let mut known = vec![None; world.faults.keys];
            let was_answered = client::read(world, client::SIMULATOR, number, key, &mut known).await;
            ensure!(was_answered, "peer {number} refuses a read although all faults have ended");
        }
        client::local_read(world, number);
    }
    for (number, peer) in world.peers.iter().enumerate() {
        let store = peer.store();
        let report = check::check(&store, &peer.id)?;
        ensure!(report.total_mismatches() == 0, "peer {number} has an inconsistent store: {report}");
    }
    let rows = members.iter().map(|number| replicated(&world.peers[*number].store()));
    let rows = rows.collect::<Result<Vec<_>>>()?;
    ensure!(rows.windows(2).all(|pair| pair[0] == pair[1]), "members differ although they had agreed");
    for key in 0..world.faults.keys {
        checker::check(key, &world.history.of(key))?;
    }
    Ok(())
}
