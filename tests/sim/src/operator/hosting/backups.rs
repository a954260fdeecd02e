//! Stores are lost, and the operator has a backup, an export, or nothing. The content stays.

use super::{files, ledger::Ledger, losses::recover, pins, tenants};
use crate::operator::{
    assembly::{cluster_secret, writer_config},
    faults::cut_off,
    machine::new_store,
    model::{Machine, World},
    network::rewire,
    recovery::{export_of, import_into},
    using::collect_on,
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
    backup::BackupKeys,
    pinset::{Backend, Input, Staged, Writer, read},
    ports::{
        ClusterApi, Datastore,
        consensus::AppliedOn,
        datastore::{Durability, Row, Tree},
    },
    tables::stored,
};
use cluster_runtime::{now, random};
use futures_util::TryStreamExt;
use std::sync::Arc;

/// Claims end after an export, which is then imported.
pub(super) async fn import_older_export(world: &Arc<World>, ledger: &mut Ledger) -> Option<()> {
    let export = export_of(&*world.writer().filter(|_| !world.setup.is_raft)?).ok()?;
    pins::unpin(world, ledger).await;
    files::write(world, ledger).await;
    recover(world, ledger).await?;
    let machine = world.writer()?;
    world.note("imports", &machine);
    machine.stop();
    rewire(world);
    import_into(world, &machine, &export).ok()?;
    machine.start(world, None);
    Some(())
}

fn fill(machine: &Machine, backend: impl Backend, pins: Vec<Pin>) -> Result<()> {
    let mut writer =
        Writer::open(Arc::new(machine.store()), backend, writer_config(machine.id, AppliedOn::Local))?;
    for pin in pins {
        writer.stage(Input::Import(Box::new(pin)), now());
    }
    Ok(writer.commit_except(&[], now()).map(drop)?)
}

fn decrypt(file: &[u8]) -> Result<Vec<(Tree, Row)>> {
    let identity = Identity::of_cluster(&cluster_secret())?;
    Ok(Encrypted::open(file)?.with_identities(&[identity])?.collect::<Result<_, _>>()?)
}

/// Fills an empty store as `state restore` does, which itself needs a folder and the real clock.
fn restore(world: &World, machine: &Machine, mut rows: Vec<(Tree, Row)>) -> Result<()> {
    let pins = rows.extract_if(.., |(tree, _)| *tree == Tree::Pins).map(|(_, row)| row);
    let (pins, store) = (read::decode_pins(pins.collect()), machine.store());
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
    Ok(store.sync()?)
}

/// Deletes all stores. One peer gets the `backup`, and the others join it.
async fn begin_anew(world: &Arc<World>, backup: Option<Vec<u8>>) -> Result<()> {
    let mut members = world.members();
    for machine in &members {
        machine.stop();
        machine.state.lock().folder.store = new_store(&machine.id)?;
    }
    rewire(world);
    let first = members.swap_remove(world.below(members.len() as u64) as usize);
    restore(world, &first, backup.as_deref().map(decrypt).transpose()?.unwrap_or_default())?;
    first.start(world, None);
    for machine in &members {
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

/// All stores are lost just after a backup that is called complete. No promise changes.
pub(super) async fn drill(world: &Arc<World>, ledger: &mut Ledger) -> Option<()> {
    recover(world, ledger).await?;
    if world.chance(30) {
        cut_off(world, &*world.writer()?, 1_000..10_000);
    }
    files::write(world, ledger).await;
    pins::upload(world, ledger).await;
    let (machine, keys) = (world.writer()?, BackupKeys { recipients: Vec::new(), cluster_secret: true });
    let download = machine.command(async |peer| {
        let backup = peer.operator().ok()?.backup(keys).await.ok().filter(|backup| backup.is_complete)?;
        backup.file.try_concat().await.ok()
    });
    let file = download.await?;
    world.note(if file.is_some() { "clusters from a backup" } else { "incomplete backups" }, &machine);
    begin_anew(world, Some(file?)).await.map_err(|error| world.fail(format!("{error:#}"))).ok()
}

/// All stores are lost without a backup, and a tenant is made again. The files of the old one stay, as an orphan.
pub(super) async fn lose_all_stores(world: &Arc<World>, ledger: &mut Ledger) -> Option<()> {
    let (old, machine) = (world.pick(ledger.tenants())?.clone(), world.writer()?);
    files::write_on(world, ledger, &machine, &old).await?;
    world.note("clusters without a backup", "");
    begin_anew(world, None).await.map_err(|error| world.fail(format!("{error:#}"))).ok()?;
    let new = tenants::create(world, ledger, &machine, &old.to_string()).await?;
    files::write_on(world, ledger, &machine, &new).await;
    for _ in 0..30 {
        world.pause(2000..3000).await;
        collect_on(world, &machine).await;
        let orphans = machine.command(async |peer| peer.tenants()?.orphans().await).await;
        if orphans.into_iter().flatten().flatten().any(|orphan| orphan.owner == old) {
            return Some(());
        }
    }
    world.fail(format!("an orphan is not listed: {old}"));
    None
}
