//! Blocks that no pin of their node needs, and that are the last copy all the same.

use super::{
    Operator,
    ledger::{Decision, File},
};
use crate::operator::{
    model::{Machine, Stage},
    using::{send_parts, stored_pin},
};
use anyhow::{Context, Result, bail, ensure};
use cluster_core::{
    Cid,
    ports::{Datastore, repair_api::Order},
};
use futures_util::{
    FutureExt, StreamExt,
    future::{Either, select},
    stream,
};
use std::{fs, pin::pin, sync::Arc, time::Duration};
use tokio::time::sleep;

/// More large files than fit on a node.
const FILLERS: usize = 7;

impl Operator {
    /// A pin moves, and its new holder goes down. The old holder has released its copy, and now collects garbage or runs full.
    pub(super) async fn lose_holder_after_release(&mut self) -> Result<()> {
        let world = self.world.clone();
        let old = self.writer()?;
        let cid = self.add(&File::large(&world), Some(&old)).await?;
        self.rest().await?;
        let new = self.move_away(cid, &old).await?;
        self.stop(&new).await?;
        // Nobody can know of a death before the pings have stopped.
        world.pause(7_000..10_000).await;
        if world.chance(25) {
            self.collect().await?;
        }
        self.fill(&old).await?;
        self.collect().await?;
        new.start(&world, None);
        Ok(())
    }

    /// Drains `old` until it has released a pin with one copy. Returns the new holder.
    async fn move_away(&mut self, cid: Cid, old: &Machine) -> Result<Arc<Machine>> {
        let give = async |order| old.command(async move |api| api.repairs()?.order(order).await).await;
        give(Order::Drain(old.id)).await.context("no answer")??;
        for _ in 0..60 {
            self.world.pause(900..1_100).await;
            let holders = stored_pin(old, &cid).context("a pin is lost")?.allocations;
            if !holders.contains(&old.id) {
                give(Order::Undrain(old.id)).await.context("no answer")??;
                self.rest().await?;
                return holders.first().and_then(|peer| self.world.machine(peer)).context("no holder");
            }
        }
        bail!("a drain does not move a pin")
    }

    /// Uploads to `machine` until it refuses, and unpins all that again.
    pub(super) async fn fill(&mut self, machine: &Arc<Machine>) -> Result<()> {
        let mut fillers = Vec::new();
        for _ in 0..FILLERS {
            let Some(cid) = self.try_add(&File::large(&self.world), Some(machine)).await? else {
                self.world.note("refused uploads", machine);
                break;
            };
            fillers.push(cid);
        }
        self.world.pause(1_000..2_000).await;
        for cid in fillers {
            self.unpin(machine, cid).await?;
        }
        Ok(())
    }

    /// A file is replaced a few times while its only holder is off. All versions share blocks that only the holder has.
    pub(super) async fn replace_without_holder(&mut self) -> Result<()> {
        let world = self.world.clone();
        let holder = self.writer()?;
        let mut file = File::small(&world, 1);
        let mut cid = self.add(&file, Some(&holder)).await?;
        self.rest().await?;
        self.stop(&holder).await?;
        // Raft may need a new leader.
        world.pause(8_000..9_000).await;
        for _ in 0..world.pick([1, 2, 2, 3]).context("no count")? {
            file = file.next_version(&world);
            cid = self.replace(cid, &file).await?;
            world.pause(1_000..3_000).await;
        }
        holder.start(&world, None);
        self.let_cron_run().await?;
        // The user's machine is online again.
        self.add(&file, None).await.map(drop)
    }

    /// A machine dies, and another gets its disks one by one. Some files span them.
    pub(super) async fn attach_foreign_disks(&mut self) -> Result<()> {
        let world = self.world.clone();
        let dead = self.writer()?;
        let heir = self.other_than(&dead)?;
        for _ in 0..2 {
            // The shared chunks stay where the first version has put them, and the rest goes to the emptier disk.
            let first = File::large(&world);
            let cid = self.add(&first, Some(&dead)).await?;
            self.add(&first.next_version(&world), Some(&dead)).await?;
            self.rest().await?;
            self.unpin(&dead, cid).await?;
        }
        self.rest().await?;
        self.stop(&dead).await?;
        dead.state.lock().stage = Stage::Gone;
        for disk in dead.node_folder()?.disks {
            world.say(format_args!("{heir} gets a disk of {dead}"));
            fs::remove_file(disk.join("cluster-disk"))?;
            self.stop(&heir).await?;
            heir.state.lock().node.as_mut().context("no node")?.disks.push(disk);
            heir.start(&world, None);
            self.let_cron_run().await?;
            if world.chance(40) {
                self.work_on_unaware(&heir).await?;
            }
        }
        self.discard_unclaimed().await
    }

    /// The process or the power fails during an upload. What has arrived must go without a further command.
    pub(super) async fn crash_during_upload(&mut self) -> Result<()> {
        let world = self.world.clone();
        let machine = self.writer()?;
        let file = File::small(&world, 1);
        let cid = self.cid_of(&file).await?;
        self.ledger.want(cid, file.clone());
        self.ledger.decide(cid, Decision::NotUploaded);
        // The importer passes chunks on when later ones arrive.
        let slowly = |chunk| sleep(Duration::from_millis(600)).map(|()| chunk);
        let without_end = stream::iter(file.chunks.clone()).then(slowly).chain(stream::pending()).boxed();
        let upload = pin!(send_parts(&world, &machine, file.request(Some(&machine)), without_end));
        let is_running = matches!(select(upload, pin!(world.pause(3_000..4_000))).await, Either::Right(_));
        ensure!(is_running, "a slow upload fails");
        self.look().await?;
        ensure!(self.ledger.has_a_block_on(&cid, &machine), "no block of a slow upload arrives");
        // A killed process loses no writes, as a power cut does.
        if world.chance(50) {
            machine.node_folder()?.index.sync()?;
        }
        self.stop(&machine).await?;
        machine.start(&world, None);
        self.let_cron_run().await
    }
}
