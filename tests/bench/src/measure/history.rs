//! Measures what the age and the size of a cluster cost a peer that joins it or returns to it.

use super::{arrival, newcomer};
use crate::{
    cluster::{Blocks, Cluster},
    figures::{Figure, Results},
    peer::{Peer, TRANSFER_LIMIT},
    process::within,
    procfs::disk_bytes,
    stage::{Stage, settle},
    suite::Side,
};
use anyhow::{Context, Result};
use cluster_client::{Client, Host, PruneOptions, api_types::BulkAction};
use cluster_testkit::{bulk, cids, ports::loopback};
use std::{ops::Range, time::Duration};

/// How many times the pins of the old cluster came and went.
const TURNOVER: u64 = 20;

/// The pins of the old and the young cluster are this share of the large pinset.
const SMALL: u64 = 50;

const MIB: f64 = 1024.0 * 1024.0;

async fn client(peer: &Peer) -> Result<Client> {
    Ok(Client::builder(vec![Host::parse(&loopback(peer.api().port()))?]).build().await?)
}

async fn change(stage: &Stage<'_>, client: &Client, action: BulkAction, numbers: Range<u64>) -> Result<()> {
    let cids = numbers.map(|number| cids::as_str(&cids::text(stage.settings.seed, number)).to_owned());
    bulk::change(client, action, cids).await
}

async fn until(what: &str, holds: impl AsyncFn() -> Result<bool>) -> Result<()> {
    let waiting = async {
        while !holds().await? {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    };
    within(TRANSFER_LIMIT, what, waiting).await?
}

async fn prune(client: &Client) -> Result<()> {
    client.prune_history(PruneOptions { force: true, dry_run: false }).await?;
    until("the end of the pruning", async || Ok(client.history().await?.pruning_on.is_empty())).await
}

/// Returns all bytes that a peer has sent and received since its start.
async fn traffic(client: &Client) -> Result<f64> {
    Ok(client
        .bandwidth()
        .await?
        .unwrap_or_default()
        .values()
        .map(|one| (one.total_in + one.total_out) as f64)
        .sum())
}

pub(super) async fn age(stage: &Stage<'_>, results: &mut Results) -> Result<()> {
    let (young_time, young_store) = join_after(stage, 0, results).await?;
    let (old_time, old_store) = join_after(stage, TURNOVER, results).await?;
    results.record(Side::Ours, Figure::AgeStore, old_store / young_store);
    results.record(Side::Ours, Figure::AgeTime, (old_time - 1.0).max(0.0) / young_time);
    Ok(())
}

/// Returns the seconds of a join and the MiB of the newcomer's store, after the pins have turned over so often.
async fn join_after(stage: &Stage<'_>, turnover: u64, results: &mut Results) -> Result<(f64, f64)> {
    let cluster = Cluster::new(stage, Blocks::AsSet)?;
    let count = stage.settings.pins() / SMALL;
    let (holder, _stub) = cluster.peer(&[], 0.0).await?;
    let mut daemon = holder.start_and_wait().await?;
    let of_holder = client(&holder).await?;
    for round in 1..=turnover {
        for action in [BulkAction::Pin, BulkAction::Unpin] {
            change(stage, &of_holder, action, round * count..(round + 1) * count).await?;
        }
    }
    change(stage, &of_holder, BulkAction::Pin, 0..count).await?;
    settle(&mut daemon).await?;
    if turnover > 0 {
        let before = disk_bytes(&holder.data())? as f64 / MIB;
        let blocks = of_holder.history().await?.blocks;
        prune(&of_holder).await?;
        let after = disk_bytes(&holder.data())? as f64 / MIB;
        results.note(
            Side::Ours,
            &format!("pruning {blocks} blocks took the store from {before:.0} to {after:.0} MiB"),
        );
    }
    let (peer, _own_stub) = cluster.peer(&[&holder], 0.0).await?;
    let mut newcomer = peer.start()?;
    let seconds =
        arrival::watch(&mut newcomer, peer.api(), stage.settings.seed, count).await?.sample.as_secs_f64();
    settle(&mut newcomer).await?;
    newcomer.stop().await?;
    let store = disk_bytes(&peer.data())? as f64 / MIB;
    let others = turnover * count;
    results.note(
        Side::Ours,
        &format!("{count} pins after {others} others: joined in {seconds:.2} s, {store:.1} MiB"),
    );
    daemon.stop().await?;
    Ok((seconds, store))
}

/// Uses up the large pinset, because it changes it.
pub(super) async fn returning(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    stage.start_large(results).await?.0.stop().await?;
    let mut large = stage.large.take().context("no large pinset")?;
    let cluster = Cluster::new(stage, Blocks::AsSet)?;
    cluster.admit(&mut large.peer);
    let holder = large.peer.start_and_wait().await?;
    let of_holder = client(&large.peer).await?;
    // A join of a pruned cluster is the smallest.
    prune(&of_holder).await?;
    let (peer, _stub) = cluster.peer(&[&large.peer], stage.settings.delay).await?;
    let catch_up = async || -> Result<(f64, f64)> {
        let daemon = peer.start_and_wait().await?;
        let own = client(&peer).await?;
        let wanted = of_holder.crdt_health().await?.fingerprint;
        let is_done =
            async || Ok(own.crdt_health().await.map(|own| !own.dirty && own.fingerprint == wanted)?);
        until("the same pinset", is_done).await?;
        let seconds = daemon.age().as_secs_f64();
        until("the end of its pruning", async || Ok(own.history().await?.pruning_on.is_empty())).await?;
        let bytes = traffic(&own).await?;
        daemon.stop().await?;
        Ok((bytes, seconds))
    };
    let (all, _) = catch_up().await?;
    let half = large.count / 2000;
    change(stage, &of_holder, BulkAction::Unpin, 0..half).await?;
    change(stage, &of_holder, BulkAction::Pin, large.count..large.count + half).await?;
    prune(&of_holder).await?;
    let (difference, seconds) = catch_up().await?;
    results.record(Side::Ours, Figure::ReturnShare, 100.0 * difference / all);
    let all = all / MIB;
    let difference = difference / MIB;
    results.note(
        Side::Ours,
        &format!("a join took {all:.1} MiB, the return {difference:.2} MiB and {seconds:.1} s"),
    );
    holder.stop().await
}

pub(super) async fn growth(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    if results.median(Side::Ours, Figure::SyncAll).is_none() {
        newcomer::large(stage, results).await?;
    }
    let settings = stage.settings.with_pins(10 * stage.settings.pins());
    let mut larger = Stage { suite: stage.suite, ours: stage.ours, settings: &settings, large: None };
    let (seconds, peak) = newcomer::join_large(&mut larger, results).await?;
    results.note(Side::Ours, &format!("it had the {} pins after {seconds:.1} s", settings.pins()));
    results.record(
        Side::Ours,
        Figure::GrowthTime,
        seconds / results.median(Side::Ours, Figure::SyncAll).context("no sync")?,
    );
    results.record(Side::Ours, Figure::GrowthRss, peak);
    Ok(())
}
