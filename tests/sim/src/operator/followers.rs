//! One host and a crowd of followers that come and go, each with room for a quarter of the pinset. Measures what they cost
//! the host. The bytes are those of the payloads: gossip's copies and signatures are not simulated.

use super::{
    assembly::FOLLOWER_LIMIT,
    model::{Machine, World},
    network::on_link_changed,
    using,
};
use crate::simulation::Trace;
use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use cluster_core::{
    Keypair,
    ports::{add_api::AddRequest, follower_api::CheckResult},
    trust::Trust,
};
use std::{collections::VecDeque, sync::Arc, time::Duration};
use tokio::time::sleep;

const PIN_SIZE: usize = 4096;
const OLD_PINS: usize = 10;
/// Which followers take a pin depends on its CID, so the mean over fewer pins would vary too much.
const NEW_PINS: usize = 10;
/// The length of each of the two measured phases.
const SECONDS: u64 = 30;

/// The followers of a run.
#[derive(Debug, Clone, Copy)]
pub struct Crowd {
    /// How many run at any time. In the course of the run, a quarter are replaced by new ones.
    pub online: usize,
    /// Whether they reach each other. If not, as behind routers, the host carries all.
    pub is_meshed: bool,
}

/// What a crowd has cost its host.
#[derive(Debug)]
pub struct CrowdCost {
    /// Bytes a second of pings and other metrics that it has received while followers came and went.
    pub metrics: u64,
    /// The same of queries and their replies, in both directions.
    pub queries: u64,
    /// The same of blocks for spot checks.
    pub checks: u64,
    /// How often it has uploaded a new pin.
    pub uploads: f64,
    /// How many followers have fetched a new pin.
    pub copies: f64,
    /// The bytes of the heap that its end has freed.
    pub memory: usize,
}

impl Crowd {
    /// `heap` returns the bytes that this process has allocated.
    ///
    /// # Errors
    /// If a follower exceeds its limit, or the host's list of them is wrong.
    pub fn run(self, heap: fn() -> usize) -> Result<CrowdCost> {
        cluster_runtime::simulation::run(0, async move {
            let mut world = World::new(2, Trace::Off);
            let setup = &mut Arc::get_mut(&mut world).context("the world is shared")?.setup;
            setup.is_crowd = true;
            setup.is_raft = false;
            setup.batches = false;
            setup.nodes = 100;
            let cost = Box::pin(self.play(&world, heap)).await;
            std::mem::take(&mut *world.machines.lock()).iter().for_each(|machine| machine.stop());
            cost
        })?
    }

    async fn play(self, world: &Arc<World>, heap: fn() -> usize) -> Result<CrowdCost> {
        let key = || Keypair::ed25519_from_bytes(world.bytes::<32>());
        let host = Machine::add(world, key()?, Trust::Everyone, false, None)?;
        sleep(Duration::from_secs(1)).await;
        host.command(async |peer| peer.followers()?.open(false).await).await.context("no answer")??;
        let add = || {
            using::send(
                world,
                &host,
                AddRequest::default(),
                Bytes::copy_from_slice(&world.bytes::<PIN_SIZE>()),
            )
        };
        for _ in 0..OLD_PINS {
            add().await.context("cannot add")?;
        }
        let taken = |kind| world.tally.lock().0.remove(kind).unwrap_or(0);
        let mut online = VecDeque::<Arc<Machine>>::new();
        for second in 0..SECONDS as usize + 10 {
            if second == 10 {
                world.tally.lock().0.clear();
            }
            let due = self.online + self.online / 4 * second.saturating_sub(9) / SECONDS as usize;
            let arrive = |_| Machine::add(world, key()?, Trust::Only([host.id].into()), true, None);
            let new = (world.all().len() - 1..due).map(arrive).collect::<Result<Vec<_>>>()?;
            sleep(Duration::from_secs(1)).await;
            for follower in new {
                if online.len() == self.online
                    && let Some(gone) = online.pop_front()
                {
                    gone.stop();
                    on_link_changed(&host, &gone, false);
                }
                for other in online.iter().filter(|_| self.is_meshed).chain([&host]) {
                    world.links.lock().insert((other.number, follower.number));
                    on_link_changed(other, &follower, true);
                }
                online.push_back(follower);
            }
        }
        let [metrics, queries, checks] = ["metrics", "queries", "checked"].map(|kind| taken(kind) / SECONDS);

        // By then, the pings of those that have gone have expired.
        sleep(Duration::from_secs(SECONDS + 1)).await;
        taken("uploaded");
        let mut new = Vec::new();
        for _ in 0..NEW_PINS {
            new.extend(add().await);
        }
        sleep(Duration::from_secs(SECONDS)).await;
        let mut copies = 0;
        for follower in &online {
            let content = follower.content.lock();
            ensure!(
                (4..=FOLLOWER_LIMIT as usize / PIN_SIZE).contains(&content.pins.len()),
                "{follower} has {} pins",
                content.pins.len()
            );
            copies += new.iter().filter(|cid| content.pins.contains(cid)).count();
        }
        let report =
            host.command(async |peer| peer.followers()?.report().await).await.context("no answer")??;
        let listed = report.followers.iter().filter(|(_, info)| info.is_online).count();
        // The network loses pings.
        ensure!((self.online * 9 / 10..=self.online).contains(&listed), "{listed} are listed as online");
        ensure!(
            !report.followers.iter().any(|(_, info)| matches!(info.result, CheckResult::Failed(_))),
            "an honest follower is flagged"
        );

        online.iter().for_each(|follower| follower.stop());
        sleep(Duration::from_secs(1)).await;
        let before = heap();
        host.stop();
        sleep(Duration::from_secs(1)).await;
        Ok(CrowdCost {
            metrics,
            queries,
            checks,
            uploads: taken("uploaded") as f64 / (NEW_PINS * PIN_SIZE) as f64,
            copies: copies as f64 / NEW_PINS as f64,
            memory: before.saturating_sub(heap()),
        })
    }
}
