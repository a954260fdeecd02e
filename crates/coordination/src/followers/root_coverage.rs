//! Finds out how much of each sharded root the followers hold together. The sample of the pinset may have none of its shards.

use crate::{Sharding, pinset_reader::pages::PINS_PER_CALL, sharding::shown_roots};
use cluster_core::{
    PeerId, PinKey, TrackerStatus,
    ports::{
        cluster_api::ApiError,
        follower_api::{CheckResult, FollowersReport, RootCoverage},
    },
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{
    collections::{BTreeSet, HashSet},
    time::Duration,
};
use tokio::time::{Instant, timeout_at};

/// About so many shards are asked about, and of each root at least so many.
const SAMPLE: usize = 2048;
const MIN_PER_ROOT: usize = 16;

const ASKED_AT_ONCE: usize = 32;
const TIME_LIMIT: Duration = Duration::from_secs(5);

/// Fills in [`FollowersReport::roots`]. A follower that has failed a check does not count.
pub(crate) async fn add_root_coverage(
    sharding: &Sharding,
    report: &mut FollowersReport,
) -> Result<(), ApiError> {
    let records = sharding.records().await?;
    let mut samples = Vec::new();
    let roots = shown_roots(&records);
    let per_root = (SAMPLE / roots.len().max(1)).max(MIN_PER_ROOT);
    for record in roots.into_values() {
        let parts = sharding.parts(record).await?;
        let sample =
            parts.iter().step_by(parts.len().div_ceil(per_root).max(1)).map(|it| PinKey::from_cid(&it.cid));
        let listed = match record.root {
            Some(root) if record.is_derived => sharding.shown(PinKey::from_cid(&root)).await?,
            _ => None,
        };
        samples.extend(
            listed.as_ref().unwrap_or(record).to_pin().map(|pin| (pin, parts.len(), Vec::from_iter(sample))),
        );
    }
    let keys = Vec::from_iter(BTreeSet::from_iter(samples.iter().flat_map(|(.., keys)| keys.clone())));
    let counted = report.followers.iter().filter(|(_, it)| {
        it.is_online && !it.is_go && matches!(it.result, CheckResult::Passed | CheckResult::Unchecked)
    });
    let calls = Vec::from_iter(
        counted.flat_map(|(peer, _)| keys.chunks(PINS_PER_CALL).map(|keys| (*peer, keys.to_vec()))),
    );
    let ask = |(peer, keys): (PeerId, Vec<PinKey>)| async move {
        // One page only: a follower could send them without end.
        let page = sharding.roster.calls(peer).statuses_of(keys.clone()).try_next().await.ok().flatten();
        let held = keys
            .into_iter()
            .zip(page.unwrap_or_default())
            .filter(|(_, it)| it.on_peer.status == TrackerStatus::Pinned);
        Vec::from_iter(held.map(|(key, _)| key))
    };
    let mut answers = stream::iter(calls).map(ask).buffer_unordered(ASKED_AT_ONCE);
    let deadline = Instant::now() + TIME_LIMIT;
    let mut held = HashSet::new();
    while let Ok(Some(keys)) = timeout_at(deadline, answers.next()).await {
        held.extend(keys);
    }
    report.roots.extend(samples.into_iter().map(|(pin, shards, sample)| {
        let held = sample.iter().filter(|key| held.contains(*key)).count() * shards / sample.len().max(1);
        RootCoverage { pin, shards: shards as u64, held: held as u64, is_estimate: sample.len() < shards }
    }));
    Ok(())
}
