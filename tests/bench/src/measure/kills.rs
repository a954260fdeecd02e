//! Kills the daemon under load again and again, and checks after each restart that no acknowledged pin is lost.

use crate::{
    figures::{Figure, Results},
    load::Until,
    stage::Stage,
    stream::{cid_of_line, lines},
};
use anyhow::{Context, Result};
use cluster_testkit::{cids, dice::Dice};
use std::{collections::HashSet, time::Duration};

/// Number of connections that are sending pins when the daemon is killed.
const CONNECTIONS: usize = 16;
const READ_LIMIT: Duration = Duration::from_secs(900);

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let one = stage.fresh().await?;
    let peer = one.peer;
    let _stub = one.stub;
    let mut daemon = one.daemon;
    let mut dice = Dice::new(stage.settings.seed);
    let longest = if stage.settings.quick { 700 } else { 3_000 };
    let mut acked = HashSet::new();
    let mut lost = 0;
    let mut lossy_kills = 0;
    let mut total = 0;
    let mut first = 0;
    for round in 0..stage.settings.kills() {
        let mut load = stage.load(&peer, CONNECTIONS);
        load.first = first;
        load.warm_up = Duration::ZERO;
        load.until = Until::Time(Duration::from_secs(600));
        load.remember = true;
        let running = load.start().await?;
        tokio::time::sleep(Duration::from_millis(100 + dice.below(longest))).await;
        daemon.kill().await?;
        let outcome = running.finish().await?;
        first = outcome.next;
        total += outcome.acked.len() as u64;
        acked.extend(outcome.acked.iter().map(|index| cids::digest(stage.settings.seed, *index)));

        daemon = peer.start_and_wait().await.with_context(|| format!("after kill {}", round + 1))?;
        let mut missing = acked.clone();
        lines(peer.api(), "/allocations", READ_LIMIT, |line| {
            if let Some(digest) = cid_of_line(line).and_then(cids::parse) {
                missing.remove(&digest);
            }
        })
        .await?;
        lost += missing.len() as u64;
        lossy_kills += u64::from(!missing.is_empty());
        for gone in &missing {
            acked.remove(gone);
        }
    }
    results.record(side, Figure::Lost, lost as f64);
    results.record(side, Figure::KillAcks, total as f64);
    results.note(
        side,
        &format!(
            "{} kills at c = {CONNECTIONS}, seed {}: {lost} of {total} lost, in {lossy_kills} of the kills",
            stage.settings.kills(),
            stage.settings.seed
        ),
    );
    daemon.kill().await
}
