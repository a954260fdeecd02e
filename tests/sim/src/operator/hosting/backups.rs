//! Stores are lost, and the operator has a backup, an export, or nothing. The content stays.

use super::{files, ledger::Ledger, losses::recover, pins, tenants};
use crate::operator::{
    faults::cut_off,
    machine::new_store,
    model::World,
    network::rewire,
    recovery::{export_of, import_into},
    stores::{complete_backup, decrypt, restore, start_around},
    using::collect_on,
};
use anyhow::Result;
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

/// Deletes all stores. One peer gets the `backup`, and the others join it.
async fn begin_anew(world: &Arc<World>, backup: Option<Vec<u8>>) -> Result<()> {
    let mut members = world.members();
    for machine in &members {
        machine.stop();
        machine.state.lock().folder.store = new_store(&machine.id)?;
    }
    rewire(world);
    let first = members.swap_remove(world.below(members.len() as u64) as usize);
    restore(world, &first, backup.as_deref().map(decrypt).transpose()?.unwrap_or_default(), None)?;
    start_around(world, &first, &members).await
}

/// All stores are lost just after a backup that is called complete. No promise changes.
pub(super) async fn drill(world: &Arc<World>, ledger: &mut Ledger) -> Option<()> {
    recover(world, ledger).await?;
    if world.chance(30) {
        cut_off(world, &*world.writer()?, 1_000..10_000);
    }
    files::write(world, ledger).await;
    pins::upload(world, ledger).await;
    let machine = world.writer()?;
    let file = complete_backup(&machine).await?;
    world.note(if file.is_some() { "clusters from a backup" } else { "incomplete backups" }, &machine);
    begin_anew(world, Some(file?)).await.map_err(|error| world.fail(format!("{error:#}"))).ok()
}

/// All stores are lost without a backup, and a tenant is made again. The files of the old one stay, as an orphan.
pub(super) async fn lose_all_stores(world: &Arc<World>, ledger: &mut Ledger) -> Option<()> {
    let old = world.pick(ledger.tenants())?.clone();
    let machine = world.writer()?;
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
