//! Stores and indexes are lost or set back, while the packs stay.

use super::{Operator, commands::Saved, ledger::File};
use crate::operator::{
    faults::cut_off,
    model::Machine,
    stores::{clean_up, start_around},
};
use anyhow::{Context, Result};
use cluster_consensus::raft;
use cluster_core::{
    Keypair,
    pinset::store_origin::{self, StoreOrigin},
    trust::Trust,
};
use std::{fs, sync::Arc};

impl Operator {
    fn lose_index(&self, machine: &Machine) -> Result<()> {
        self.world.say(format_args!("{machine} loses its index"));
        Ok(fs::remove_dir_all(machine.node_folder()?.index_folder())?)
    }

    fn perhaps_lose_index(&self, machine: &Machine) -> Result<()> {
        if self.world.chance(70) { self.lose_index(machine) } else { Ok(()) }
    }

    /// Uploads what no saved state knows, to each peer.
    async fn add_later_content(&mut self) -> Result<()> {
        for machine in self.world.members() {
            self.add(&File::small(&self.world, 1), Some(&machine)).await?;
        }
        self.rest().await
    }

    /// Saves the state in one of the three ways. The folder of `state backup` fits only `machine`.
    pub(super) async fn save(&mut self, machine: &Arc<Machine>) -> Result<Saved> {
        let saved = match self.world.below(3) {
            0 => self.back_up().await?,
            1 => self.back_up_folder(machine).await?,
            _ => self.export(machine).await?,
        };
        machine.start(&self.world, None);
        self.rest().await?;
        Ok(saved)
    }

    /// Brings a state back on `first`, whose store may be lost, and has the stopped others fetch it.
    pub(super) async fn restore_all(&mut self, first: &Arc<Machine>, saved: &Saved) -> Result<()> {
        let members = self.world.members();
        for machine in &members {
            if machine.id != first.id || self.world.chance(50) {
                clean_up(&self.world, machine)?;
            }
        }
        self.bring_back(first, saved)?;
        start_around(&self.world, first, &members).await?;
        self.let_cron_run().await?;
        self.work_on_unaware(&self.writer()?).await?;
        self.repair_pinset().await
    }

    /// Goes on as if nothing had happened, although `machine` may have content that no pin explains.
    pub(super) async fn work_on_unaware(&mut self, machine: &Arc<Machine>) -> Result<()> {
        let world = self.world.clone();
        if world.chance(50) {
            // The end of this pin is no decision about the blocks that it shares with an older file.
            let mut files = self.ledger.wanted();
            files.retain(|(cid, _)| self.ledger.has_a_block_on(cid, machine));
            if let Some((_, file)) = world.pick(files) {
                let cid = self.add(&File { copies: 1, ..file.next_version(&world) }, Some(machine)).await?;
                world.pause(1_000..3_000).await;
                self.unpin(machine, cid).await?;
            }
        }
        if world.chance(40) {
            world.pause(0..3_000).await;
            self.stop(machine).await?;
            self.perhaps_lose_index(machine)?;
            machine.start(&world, None);
            world.pause(8_000..9_000).await;
        }
        if world.chance(30) {
            self.fill(machine).await?;
        }
        self.let_cron_run().await
    }

    /// All peers lose their stores, and join a new machine that has one test pin.
    pub(super) async fn join_stranger(&mut self) -> Result<()> {
        let world = self.world.clone();
        self.stop_all().await?;
        let old_members = world.members();
        let key = Keypair::ed25519_from_bytes(world.bytes::<32>())?;
        let stranger = Machine::add(&world, key, Trust::Everyone, false, None)?;
        if world.setup.is_raft {
            raft::create_cluster(&stranger.store(), stranger.id)?;
        }
        world.pause(8_000..9_000).await;
        self.add(&File::small(&world, 1), Some(&stranger)).await?;
        world.pause(1_000..3_000).await;
        // A new store is made at the start, so the test pin is older than these.
        for machine in &old_members {
            clean_up(&world, machine)?;
            self.perhaps_lose_index(machine)?;
        }
        start_around(&world, &stranger, &world.members()).await?;
        // The backups are of another cluster now.
        self.backups.clear();
        self.let_cron_run().await?;
        self.work_on_unaware(&world.pick(old_members).context("no member")?).await?;
        self.repair_pinset().await?;
        if self.ledger.has_given_up() { self.trust_pinset().await } else { Ok(()) }
    }

    /// Does to the stores what `ipfs trust-pinset` does, which itself needs the index in files.
    async fn trust_pinset(&mut self) -> Result<()> {
        self.stop_all().await?;
        for machine in self.world.members() {
            store_origin::set(&machine.store(), StoreOrigin::Established)?;
            machine.start(&self.world, None);
        }
        Ok(())
    }

    /// The whole cluster gets a state of any age, which lacks some of the content.
    pub(super) async fn restore_older_state(&mut self) -> Result<()> {
        let first = self.writer()?;
        let saved = match self.world.pick(self.backups.clone()).filter(|_| self.world.chance(40)) {
            Some(path) => Saved::Backup(path),
            None => self.save(&first).await?,
        };
        self.add_later_content().await?;
        self.stop_all().await?;
        self.world.members().iter().try_for_each(|machine| self.perhaps_lose_index(machine))?;
        self.restore_all(&first, &saved).await
    }

    /// Two peers are restored from one backup. A pin is removed on one, before the other starts.
    pub(super) async fn restore_twice(&mut self) -> Result<()> {
        let world = self.world.clone();
        let first = self.writer()?;
        let second = self.other_than(&first)?;
        let saved = self.back_up().await?;
        self.stop_all().await?;
        world.members().iter().try_for_each(|machine| clean_up(&world, machine))?;
        self.bring_back(&first, &saved)?;
        self.bring_back(&second, &saved)?;
        first.start(&world, None);
        world.pause(1_500..3_000).await;
        let (cid, _) = world.pick(self.ledger.wanted()).context("no file")?;
        self.unpin(&first, cid).await?;
        start_around(&world, &first, &world.members()).await?;
        self.let_cron_run().await?;
        self.discard_unclaimed().await
    }

    /// A node loses its index beside garbage. Its store is intact, so the garbage must go without a further command.
    pub(super) async fn delete_index(&mut self) -> Result<()> {
        let machine = self.writer()?;
        let cid = self.add(&File::small(&self.world, 2), Some(&machine)).await?;
        self.rest().await?;
        self.unpin(&machine, cid).await?;
        self.world.pause(0..3_000).await;
        self.stop(&machine).await?;
        self.lose_index(&machine)?;
        machine.start(&self.world, None);
        self.let_cron_run().await?;
        // Unless the node has kept a pin that the store never knew. Without the index, nothing tells its blocks from garbage.
        if self.ledger.has_given_up() { self.discard_unclaimed().await } else { Ok(()) }
    }

    /// One peer fetches the state from the others.
    pub(super) async fn lose_one_store(&mut self) -> Result<()> {
        let machine = self.writer()?;
        self.stop(&machine).await?;
        clean_up(&self.world, &machine)?;
        let through = self.other_than(&machine)?.id;
        machine.state.lock().joins = Some(through);
        self.return_cut_off(&machine).await
    }

    /// One peer gets the folder of an earlier `state backup`.
    pub(super) async fn restore_one_folder(&mut self) -> Result<()> {
        let machine = self.writer()?;
        let saved = self.back_up_folder(&machine).await?;
        machine.start(&self.world, None);
        self.rest().await?;
        self.add_later_content().await?;
        self.stop(&machine).await?;
        self.bring_back(&machine, &saved)?;
        self.return_cut_off(&machine).await
    }

    /// Starts a peer that does not reach the others at first.
    async fn return_cut_off(&mut self, machine: &Arc<Machine>) -> Result<()> {
        self.perhaps_lose_index(machine)?;
        cut_off(&self.world, machine, 0..25_000);
        machine.start(&self.world, None);
        self.let_cron_run().await?;
        self.discard_unclaimed().await
    }
}
