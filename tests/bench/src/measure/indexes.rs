//! Rebuilds the search indexes of the large pinset while pins are added and the daemon is killed again and again.

use crate::{
    figures::{Figure, Results},
    load::{Load, Until},
    peer::Daemon,
    stage::Stage,
};
use anyhow::{Context, Result, bail, ensure};
use cluster_testkit::{cids, dice::Dice, stored::forget_search_indexes};
use std::time::{Duration, Instant};

/// A query that needs the creation-time index, which is the last index to be rebuilt.
const SEARCH: &str = "/allocations?created-from=2000-01-01T00:00:00Z&limit=1";
const KILLS: u64 = 6;
/// The polling interval for the progress of the index rebuild.
const LOOK: Duration = Duration::from_millis(20);
const ANSWER_LIMIT: Duration = Duration::from_secs(10);
const LIMIT: Duration = Duration::from_secs(900);
/// Number of connections that add pins during the rebuild.
const CONNECTIONS: usize = 4;

/// Rebuild progress: the index being built and the number of pins indexed so far. `None` when all indexes are ready.
type Place = Option<(String, u64)>;

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let settings = stage.settings;
    let seed = settings.seed;
    let quick = settings.quick;
    let (daemon, large) = stage.start_large(results).await?;
    daemon.stop().await?;
    forget_search_indexes(&large.peer.data())?;

    let mut dice = Dice::new(seed);
    let wanted = cids::text(seed, large.count / 2);
    let mut up = Duration::ZERO;
    let mut before = None;
    let mut kills = 0;
    let mut went_back = 0;
    let acks = loop {
        let mut daemon = large.peer.start()?;
        daemon.first_answer(&wanted, 200).await?;
        let began = Instant::now();
        let load = Load {
            // Use a different seed, so that later benchmarks can still generate unused CIDs from the main seed.
            seed: seed.wrapping_add(2_000_000 + kills),
            until: Until::Time(Duration::from_secs(600)),
            warm_up: Duration::ZERO,
            ..Load::new(settings, large.peer.api(), CONNECTIONS)
        };
        let load = load.start().await?;
        let found = place(&daemon).await?;
        went_back += u64::from(is_behind(&found, &before));
        let longest = if quick { 100 } else { 2_500 };
        let dies = (kills < KILLS).then(|| began + Duration::from_millis(20 + dice.below(longest)));
        before = watch(&daemon, dies).await?;
        up += began.elapsed();
        // Kill the daemon even if all indexes are ready, because that is what stops the load generator.
        daemon.kill().await?;
        let pinned = load.finish().await?;
        if before.is_none() {
            break pinned.describe();
        }
        kills += 1;
    };
    results.record(side, Figure::IndexTime, up.as_secs_f64());
    results.record(side, Figure::IndexBack, went_back as f64);
    results.note(
        side,
        &format!("{kills} kills while the indexes were built; pins added meanwhile in the last run: {acks}"),
    );
    // Discard the modified pinset, so that later benchmarks recreate the original.
    stage.large = None;
    Ok(())
}

/// Waits until all indexes are ready, or until the deadline `dies`. Returns the last observed progress.
async fn watch(daemon: &Daemon, dies: Option<Instant>) -> Result<Place> {
    let began = Instant::now();
    loop {
        let found = place(daemon).await?;
        if found.is_none() || dies.is_some_and(|moment| Instant::now() >= moment) {
            return Ok(found);
        }
        ensure!(began.elapsed() < LIMIT, "the indexes are not ready after {} s", LIMIT.as_secs());
        tokio::time::sleep(LOOK).await;
    }
}

/// Determines the rebuild progress by searching each index: an index that is not ready yields status 429.
async fn place(daemon: &Daemon) -> Result<Place> {
    for (index, search) in [
        ("name", "/allocations?name-prefix=bench&limit=1"),
        ("metadata", "/allocations?meta-group=bench&limit=1"),
        ("created", SEARCH),
    ] {
        let (status, body) = daemon.fetch(search, ANSWER_LIMIT).await?;
        match status {
            200 | 204 => {}
            429 => return Ok(Some((index.to_owned(), done(&body)?))),
            other => bail!("GET {search}: status {other}: {}", String::from_utf8_lossy(&body)),
        }
    }
    Ok(None)
}

/// Parses the number of indexed pins from an error such as "… with 4096 of 1000000 pins done; …".
fn done(body: &[u8]) -> Result<u64> {
    let text = String::from_utf8_lossy(body);
    let number = text.split(" of ").next().and_then(|text| text.rsplit(' ').next());
    number.and_then(|number| number.parse().ok()).with_context(|| format!("no number of pins in {text}"))
}

/// Returns whether the index rebuild lost progress: `found`, read after the restart, is earlier than `before`.
fn is_behind(found: &Place, before: &Place) -> bool {
    match (found, before) {
        (Some((index, done)), Some((seen, pins))) if index == seen => done < pins,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::{done, is_behind};

    #[test]
    fn the_number_of_pins_is_read_from_the_error() {
        let body = br#"{"code":429,"message":"cannot search pins by name yet: the index is still being built, with 4096 of 1000000 pins done; try again later"}"#;
        assert_eq!(done(body).unwrap(), 4096);
        assert!(done(b"busy").is_err());
    }

    #[test]
    fn progress_is_compared_within_one_index_only() {
        let place = |index: &str, pins| Some((index.to_owned(), pins));
        assert!(is_behind(&place("name", 3), &place("name", 4)));
        assert!(!is_behind(&place("name", 4), &place("name", 4)));
        assert!(!is_behind(&place("metadata", 0), &place("name", 4)));
        assert!(!is_behind(&None, &place("name", 4)));
    }
}
