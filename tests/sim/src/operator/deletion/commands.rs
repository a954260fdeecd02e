//! Runs the real `state` commands on a stopped peer. They need files, so its store is written to its folder and read back.

use super::Operator;
use crate::operator::{
    assembly::cluster_secret,
    model::{Machine, World},
    stores::complete_backup,
};
use anyhow::{Context, Result};
use cluster_admin::{
    BesideGo, OpenedState, StateBackup, StateCommand, StateExport, StateImport, StateRestore,
};
use cluster_config::{Config, ConsensusKind, Environment, ExecutionLock, Identity, IpfsKind, Prepared};
use cluster_core::ports::datastore::{Batch, Cursor, Datastore, Durability, MAX_PAGE, Tree};
use cluster_datastore::{EngineKind, MemoryStore};
use std::{fs, path::PathBuf};

/// A state that was put aside.
#[derive(Debug, Clone)]
pub(super) enum Saved {
    /// By `cluster-ctl backup`, or by `state backup` for the same peer.
    Backup(PathBuf),
    /// By `state export`.
    Export(PathBuf),
}

impl Operator {
    fn new_path(&self) -> Result<PathBuf> {
        let folder = self.world.folder.as_ref().context("the world has no folder")?;
        Ok(folder.join(format!("saved-{:x}", self.world.below(u64::MAX))))
    }

    /// Runs `cluster-ctl backup --require-complete`, again and again for a minute.
    pub(super) async fn back_up(&mut self) -> Result<Saved> {
        let mut file = None;
        for _ in 0..12 {
            file = complete_backup(&*self.writer()?).await.flatten();
            if file.is_some() {
                break;
            }
            self.world.pause(5_000..6_000).await;
        }
        let path = self.new_path()?;
        fs::write(&path, file.context("a sound cluster gives no complete backup")?)?;
        self.backups.push(path.clone());
        Ok(Saved::Backup(path))
    }

    /// Stops a peer for `state backup`.
    pub(super) async fn back_up_folder(&mut self, machine: &Machine) -> Result<Saved> {
        let folder = self.new_path()?;
        self.stop(machine).await?;
        run(&self.world, machine, StateCommand::Backup(StateBackup { folder: folder.clone() }))?;
        Ok(Saved::Backup(folder))
    }

    /// Stops a peer for `state export`.
    pub(super) async fn export(&mut self, machine: &Machine) -> Result<Saved> {
        let path = self.new_path()?;
        let export = StateExport { file: Some(path.clone()), tables: None, guarded: false };
        self.stop(machine).await?;
        run(&self.world, machine, StateCommand::Export(export))?;
        Ok(Saved::Export(path))
    }

    /// Runs `state restore` or `state import` on a stopped peer.
    pub(super) fn bring_back(&self, machine: &Machine, saved: &Saved) -> Result<()> {
        let command = match saved.clone() {
            Saved::Backup(source) => StateCommand::Restore(StateRestore {
                source,
                identity: None,
                passphrase_file: None,
                force: true,
            }),
            Saved::Export(file) => StateCommand::Import(StateImport {
                file: Some(file),
                force: true,
                replication_min: 0,
                replication_max: 0,
                allocations: Vec::new(),
                tables: None,
            }),
        };
        run(&self.world, machine, command)
    }
}

fn run(world: &World, machine: &Machine, command: StateCommand) -> Result<()> {
    let doing = command.doing();
    world.note(doing, machine);
    let prepared = prepare(world, machine)?;
    let before = OpenedState::open(&prepared, BesideGo::Refuse)?;
    copy_rows(&machine.store(), &*before.store)?;
    before.store.close()?;
    drop(before);

    cluster_admin::run(&prepared, command).context(doing)?;

    let after = OpenedState::open(&prepared, BesideGo::Refuse)?;
    let store = MemoryStore::new();
    copy_rows(&*after.store, &store)?;
    machine.state.lock().folder.store = store;
    after.store.close()?;
    let path = after.path.clone();
    drop(after);
    Ok(fs::remove_dir_all(path)?)
}

fn prepare(world: &World, machine: &Machine) -> Result<Prepared> {
    let folder = machine.node_folder()?;
    let consensus = if world.setup.is_raft { ConsensusKind::Raft } else { ConsensusKind::Crdt };
    let environment = Environment::of::<&str, &str>([]);
    let mut config =
        Config::initial_with(EngineKind::Fjall, consensus, IpfsKind::Embedded, &folder.base, &environment)?;
    config.cluster.secret = Some(cluster_secret());
    config.embedded.as_mut().context("no node is configured")?.disks = folder.node_disks();
    let identity =
        Identity::from_private_key(&data_encoding::BASE64.encode(&machine.key.to_protobuf_encoding()?))?;
    let lock = ExecutionLock::acquire(&folder.base)?;
    Ok(Prepared { base: folder.base, config, identity, lock })
}

/// Replaces all rows of `to`.
fn copy_rows(from: &dyn Datastore, to: &dyn Datastore) -> Result<()> {
    let mut batch = Batch::new();
    for tree in Tree::ALL {
        let mut old = Cursor::all(tree);
        while !old.is_done() {
            old.next_page(to, MAX_PAGE)?.into_iter().for_each(|(key, _)| batch.delete(tree, key));
        }
        let mut new = Cursor::all(tree);
        while !new.is_done() {
            new.next_page(from, MAX_PAGE)?.into_iter().for_each(|(key, value)| batch.put(tree, key, value));
        }
    }
    Ok(to.commit(batch, Durability::Flushed)?)
}
