//! Backups, and what the commands for a stopped peer do to its store.

use super::{
    assembly::{cluster_secret, writer_config},
    machine::new_store,
    model::{Machine, World},
    network::rewire,
    verdict::until_agreed,
};
use anyhow::Result;
use cluster_backup::{Encrypted, Identity};
use cluster_consensus::{
    crdt::{CrdtBackend, Packing},
    raft::{self, RaftBackend},
};
use cluster_core::{
    Pin,
    backup::{BackupKeys, expiry},
    pinset::{
        Backend, Input, Staged, Writer, read,
        store_origin::{self, StoreOrigin},
    },
    ports::{
        Datastore,
        consensus::AppliedOn,
        datastore::{Durability, Row, Snapshot, Tree},
    },
    tables::{Change, stored},
};
use cluster_runtime::{now, random};
use futures_util::TryStreamExt;
use std::sync::Arc;

/// Runs `backup --require-complete`. Returns `None` if there is no answer, and `Some(None)` if it is refused.
pub(super) async fn complete_backup(machine: &Machine) -> Option<Option<Vec<u8>>> {
    let keys = BackupKeys { recipients: Vec::new(), cluster_secret: true };
    let download = machine.command(async |peer| {
        let backup = peer.backups().ok()?.backup(keys).await.ok().filter(|backup| backup.is_complete)?;
        backup.file.try_concat().await.ok()
    });
    download.await
}

/// Stops a peer, and leaves it with the store that it has after `state cleanup` or a loss.
pub(super) fn clean_up(world: &World, machine: &Machine) -> Result<()> {
    machine.stop();
    rewire(world);
    let store = new_store(&machine.id)?;
    store_origin::begin(&store, StoreOrigin::Replacement, now())?;
    machine.state.lock().folder.store = store;
    Ok(())
}

fn fill(machine: &Machine, backend: impl Backend, pins: Vec<Pin>) -> Result<()> {
    let mut writer =
        Writer::open(Arc::new(machine.store()), backend, writer_config(machine.id, AppliedOn::Local))?;
    for pin in pins {
        writer.stage(Input::Import(Box::new(pin)), now());
    }
    Ok(writer.commit_except(&[], now()).map(drop)?)
}

pub(super) fn decrypt(file: &[u8]) -> Result<Vec<(Tree, Row)>> {
    decrypt_with(file, Identity::of_cluster(&cluster_secret())?)
}

pub(super) fn decrypt_with(file: &[u8], identity: Identity) -> Result<Vec<(Tree, Row)>> {
    Ok(Encrypted::open(file)?.with_identities(&[identity])?.collect::<Result<_, _>>()?)
}

pub(super) fn take_pins(rows: &mut Vec<(Tree, Row)>) -> Vec<Pin> {
    read::decode_pins(rows.extract_if(.., |(tree, _)| *tree == Tree::Pins).map(|(_, row)| row).collect())
}

/// Fills an empty store as `state restore` does, which itself needs a folder and the real clock.
pub(super) fn restore(
    world: &World,
    machine: &Machine,
    mut rows: Vec<(Tree, Row)>,
    replaced: Option<&dyn Snapshot>,
) -> Result<()> {
    let mut pins = take_pins(&mut rows);
    let store = machine.store();
    pins.iter_mut().for_each(|pin| _ = expiry::restore_pin(pin, replaced, now()));
    if world.setup.is_raft {
        fill(machine, RaftBackend::default(), pins)?;
        raft::create_cluster(&store, machine.id)?;
    } else {
        fill(machine, CrdtBackend::new(Packing::Immediate).in_run(random()), pins)?;
    }
    let mut staged = Staged::new(store.snapshot()?);
    for (tree, (key, value)) in rows {
        match tree {
            Tree::Tables => _ = stored::overwrite(&mut staged, key, Some(&value))?,
            _ => staged.put(tree, key, value),
        }
    }
    store.commit(staged.take(), Durability::Lazy)?;
    if let Some(replaced) = replaced {
        Change::of_store(replaced)?.store(&store)?;
    }
    expiry::restore_claims(&store, machine.id, now())?;
    Ok(store.sync()?)
}

/// Starts `first`, and the other `members` with `--bootstrap`.
pub(super) async fn start_around(
    world: &Arc<World>,
    first: &Arc<Machine>,
    members: &[Arc<Machine>],
) -> Result<()> {
    first.start(world, None);
    for machine in members.iter().filter(|machine| machine.id != first.id) {
        machine.state.lock().joins = Some(first.id);
        machine.start(world, None);
    }
    for _ in 0..10 {
        if until_agreed(world, 20).await && members.iter().all(|machine| machine.state.lock().joins.is_none())
        {
            return Ok(());
        }
    }
    anyhow::bail!("the peers do not join the restored one")
}
