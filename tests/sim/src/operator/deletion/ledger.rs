//! The oracle. It knows what users and commands have decided, and which blocks are on which disk. It has none of the product's
//! rules, and goes by the true time.

use super::packs::{self, Block, Disks};
use crate::operator::{
    model::{Machine, World},
    using::stored_pin,
};
use anyhow::{Result, ensure};
use bytes::Bytes;
use cluster_core::{Cid, UnixSeconds};
use cluster_runtime::now;
use sha2::{Digest, Sha256};
use std::{collections::BTreeMap, path::Path};

/// Why the blocks of a file may go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    Unpinned,
    Expired,
    /// Its client broke off, or was told that the upload had failed.
    NotUploaded,
    /// The operator did not pin it again before a command that destroys all that is not pinned.
    GivenUp,
}

#[derive(Clone)]
pub(super) struct File {
    /// All have the same length, so each becomes one block.
    pub(super) chunks: Vec<Bytes>,
    /// Both replication factors.
    pub(super) copies: u8,
    pub(super) expires: Option<UnixSeconds>,
}

struct Entry {
    file: File,
    /// The root, and then the chunks.
    blocks: Vec<Block>,
    decision: Option<Decision>,
}

#[derive(Default)]
pub(super) struct Ledger {
    entries: BTreeMap<Cid, Entry>,
    /// As they were at the last look.
    disks: Disks,
}

impl Entry {
    fn decision(&self) -> Option<Decision> {
        let has_expired = self.file.expires.is_some_and(|at| at.millis() <= now());
        self.decision.or(has_expired.then_some(Decision::Expired))
    }
}

impl Ledger {
    /// Records that a user wants `file` from now on, with these options.
    pub(super) fn want(&mut self, cid: Cid, file: File) {
        let leaves = file.chunks.iter().map(|chunk| [&[0x12, 32], &Sha256::digest(chunk)[..]].concat());
        let blocks = [cid.hash().to_bytes()].into_iter().chain(leaves).collect();
        self.entries.insert(cid, Entry { file, blocks, decision: None });
    }

    pub(super) fn decide(&mut self, cid: Cid, decision: Decision) {
        self.entries.entry(cid).and_modify(|entry| entry.decision = Some(decision));
    }

    pub(super) fn wanted(&self) -> Vec<(Cid, File)> {
        let wanted = self.entries.iter().filter(|(_, entry)| entry.decision().is_none());
        wanted.map(|(cid, entry)| (*cid, entry.file.clone())).collect()
    }

    pub(super) fn ended(&self) -> Vec<Cid> {
        self.entries.iter().filter(|(_, entry)| entry.decision().is_some()).map(|(cid, _)| *cid).collect()
    }

    pub(super) fn has_given_up(&self) -> bool {
        self.entries.values().any(|entry| entry.decision == Some(Decision::GivenUp))
    }

    /// Lists the numbers of the running machines that have all blocks of a file.
    pub(super) fn holders(&self, cid: &Cid) -> Vec<usize> {
        let mut machines = Vec::from_iter(self.disks.values().filter_map(|disk| disk.served_by));
        machines.sort_unstable();
        machines.dedup();
        let blocks = &self.entries[cid].blocks;
        machines.retain(|machine| blocks.iter().all(|block| self.servers(block).any(|it| it == *machine)));
        machines
    }

    pub(super) fn has_a_block_on(&self, cid: &Cid, machine: &Machine) -> bool {
        self.entries[cid].blocks.iter().any(|block| self.servers(block).any(|it| it == machine.number))
    }

    fn servers(&self, block: &Block) -> impl Iterator<Item = usize> {
        self.disks.values().filter(|disk| disk.blocks.contains(block)).filter_map(|disk| disk.served_by)
    }

    fn owners(&self, block: &Block) -> impl Iterator<Item = (&Cid, &Entry)> {
        self.entries.iter().filter(|(_, entry)| entry.blocks.contains(block))
    }

    /// Checks that every block that has left a disk since the last look has a decision behind it. That depends on which copies
    /// live, so look before a machine stops, and after each collection.
    pub(super) async fn look(&mut self, world: &World) -> Result<()> {
        let disks = packs::survey(world, &self.disks).await?;
        let before = std::mem::replace(&mut self.disks, disks);
        for (path, disk) in &before {
            for block in disk.blocks.difference(&self.disks[path].blocks) {
                self.check_departure(world, path, block)?;
            }
        }
        Ok(())
    }

    fn check_departure(&self, world: &World, path: &Path, block: &Block) -> Result<()> {
        let machine = self.disks[path].served_by.map(|number| world.all()[number].clone());
        let living = Vec::from_iter(self.servers(block));
        let is_on_another_disk = machine.as_ref().is_some_and(|machine| living.contains(&machine.number));
        if is_on_another_disk {
            return Ok(());
        }
        let disk =
            world.folder.iter().find_map(|folder| path.strip_prefix(folder).ok()).unwrap_or(path).display();
        for (cid, entry) in self.owners(block) {
            if entry.decision().is_some() {
                world.count("blocks that left by a decision");
                continue;
            }
            // A release needs a pin that names other holders.
            let is_released = machine.as_ref().is_some_and(|machine| {
                stored_pin(machine, cid).is_some_and(|pin| !pin.allocations.contains(&machine.id))
            });
            let copies = living.len();
            ensure!(
                is_released,
                "a block left a disk without a decision: {disk}, of {cid}, copies left: {copies}"
            );
            ensure!(copies > 0, "a released block left a disk without a living copy: {disk}, of {cid}");
            world.count("blocks that left after a release");
        }
        Ok(())
    }

    /// Holds when the cluster is at rest.
    pub(super) fn check_pins(&self, world: &World) -> Result<()> {
        for (cid, entry) in &self.entries {
            let decision = entry.decision();
            for machine in world.members() {
                let is_listed = stored_pin(&machine, cid).is_some();
                ensure!(is_listed || decision.is_some(), "an acknowledged pin is lost: {cid} on {machine}");
                ensure!(
                    !is_listed || decision.is_none(),
                    "a pin that ended is listed: {cid} on {machine}, {decision:?}"
                );
            }
            let holders = self.holders(cid);
            let has_copies = decision.is_some() || holders.len() >= entry.file.copies.into();
            ensure!(has_copies, "a pin lacks copies: {cid} is on {holders:?}");
        }
        Ok(())
    }

    /// Holds when the cluster is at rest, and all peers have collected their garbage.
    pub(super) fn check_freed(&self) -> Result<()> {
        // A node keeps its own pin of what the pinset has never heard of, such as a file that was given up.
        let must_go = |entry: &Entry| entry.decision().is_some_and(|decision| decision != Decision::GivenUp);
        for (cid, entry) in &self.entries {
            let own = entry.blocks.iter().filter(|block| self.owners(block).all(|(_, owner)| must_go(owner)));
            let kept_on = Vec::from_iter(own.flat_map(|block| self.servers(block)));
            let decision = entry.decision();
            ensure!(
                kept_on.is_empty(),
                "a collection does not free what ended: {cid} on {kept_on:?}, {decision:?}"
            );
            let holders = self.holders(cid);
            let has_surplus = decision.is_none() && holders.len() > entry.file.copies.into();
            ensure!(!has_surplus, "a collection does not free a surplus copy: {cid} is on {holders:?}");
        }
        Ok(())
    }
}
