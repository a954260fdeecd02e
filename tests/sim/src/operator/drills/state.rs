//! The state is lost or wrong, and the content stays (docs/guides/backup.md).

use super::{
    archive::{Archive, File, writer},
    routine::{back_up, cron, verify},
};
use crate::operator::{
    faults::cut_off,
    machine::tables_of,
    model::{Machine, Stage, World},
    network::rewire,
    recovery::{export_of, import_into},
    stores::{self, clean_up, decrypt, start_around},
    using::api_for,
    verdict::until_agreed,
};
use anyhow::{Context, Result, ensure};
use cluster_core::{
    Cid, Keypair, PinKey,
    pinset::{
        format,
        store_origin::{self, StoreOrigin},
    },
    ports::Datastore,
    trust::Trust,
};
use cluster_runtime::now;
use std::{sync::Arc, time::Duration};

fn clean_up_all(world: &World) -> Result<()> {
    world.members().iter().try_for_each(|machine| clean_up(world, machine))
}

/// Restores the whole cluster on `first`. `has_store` says whether the store that is replaced there can be read.
async fn restore(world: &Arc<World>, first: &Arc<Machine>, backup: &[u8], has_store: bool) -> Result<()> {
    world.say(format_args!("{first} is restored"));
    let replaced = first.state.lock().folder.copy().store;
    clean_up_all(world)?;
    stores::restore(world, first, decrypt(backup)?, has_store.then_some(&*replaced.snapshot()?))?;
    start_restored(world, first).await
}

async fn start_restored(world: &Arc<World>, first: &Arc<Machine>) -> Result<()> {
    store_origin::begin(&first.store(), StoreOrigin::Established, now())?;
    start_around(world, first, &world.members()).await
}

async fn pin_again(world: &World, archive: &Archive, cids: Vec<Cid>) -> Result<()> {
    for cid in cids {
        archive.pin(&*writer(world)?, cid, None).await?;
    }
    Ok(())
}

/// The peers start without their stores, and cron runs before the operator restores the backup.
pub(super) async fn unnoticed_loss(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let backup = back_up(world, archive).await?;
    let later = archive.add_some(world).await?;
    verify(world, archive).await?;
    clean_up_all(world)?;
    // A restart does not make the store any older.
    for _ in 0..2 {
        world.members().iter().for_each(|machine| machine.stop());
        rewire(world);
        world.members().iter().for_each(|machine| machine.start(world, None));
        world.pause(1_000..15_000).await;
        cron(world, archive, &*writer(world)?).await?;
    }
    restore(world, &writer(world)?, &backup, true).await?;
    pin_again(world, archive, later).await
}

/// The tenant's later pins are kept from the replaced store. The operator adds its own again.
pub(super) async fn restore_over_newer(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let backup = back_up(world, archive).await?;
    let first = writer(world)?;
    let mut later = archive.add_some(world).await?;
    verify(world, archive).await?;
    restore(world, &first, &backup, true).await?;
    later.retain(|cid| archive.kept[cid].owner != archive.tenant);
    pin_again(world, archive, later).await
}

/// The backup has an expiry that was lifted afterwards, and that has passed when it is restored.
pub(super) async fn restore_expiry(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let machine = writer(world)?;
    let at = now().plus(Duration::from_secs(50));
    let tenants = File { owner: archive.tenant.clone(), ..File::new(world, 1) };
    let mut cids = Vec::new();
    for file in [File::new(world, 2), tenants] {
        let cid = archive.add(world, &machine, file).await?;
        archive.pin(&machine, cid, Some(at.seconds())).await?;
        cids.push(cid);
    }
    let backup = back_up(world, archive).await?;
    pin_again(world, archive, cids).await?;
    tokio::time::sleep(at.since(now()) + Duration::from_secs(1)).await;
    verify(world, archive).await?;
    restore(world, &machine, &backup, world.chance(50)).await
}

/// A machine has lost its folder with the identity, but has its content.
pub(super) async fn new_identity(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let backup = back_up(world, archive).await?;
    let single = archive.kept.values().filter(|file| file.copies == 1);
    let old = world.pick(single.flat_map(|file| file.holders(world))).context("no holder")?;
    old.stop();
    old.state.lock().stage = Stage::Gone;
    let key = Keypair::ed25519_from_bytes(world.bytes::<32>())?;
    let new = Machine::add(world, key, Trust::Everyone, false, None)?;
    world.say(format_args!("{new} has the content of {old}"));
    *new.content.lock() = std::mem::take(&mut *old.content.lock());
    restore(world, &new, &backup, false).await?;
    cron(world, archive, &new).await
}

/// All stores are lost for good. The owners pin their CIDs again, and the operator runs `ipfs trust-pinset`.
pub(super) async fn no_backup(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let first = writer(world)?;
    clean_up_all(world)?;
    stores::restore(world, &first, Vec::new(), None)?;
    start_around(world, &first, &world.members()).await?;
    archive.sign_up(world).await?;
    cron(world, archive, &*writer(world)?).await?;
    for file in archive.kept.values_mut().filter(|file| file.owner.tenant.is_some()) {
        file.owner = archive.tenant.clone();
    }
    pin_again(world, archive, archive.kept.keys().copied().collect()).await?;
    first.stop();
    rewire(world);
    store_origin::set(&first.store(), StoreOrigin::Established)?;
    first.start(world, None);
    Ok(())
}

/// One peer fetches the state from the others, which it does not reach at first.
pub(super) async fn resync(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let machine = writer(world)?;
    clean_up(world, &machine)?;
    let through = writer(world)?.id;
    machine.state.lock().joins = Some(through);
    cut_off(world, &machine, 0..20_000);
    machine.start(world, None);
    world.pause(100..10_000).await;
    cron(world, archive, &machine).await
}

/// One peer gets the folder of an earlier `state backup`, which brings back nothing that was removed.
pub(super) async fn restore_folder(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let machine = writer(world)?;
    let backup = machine.state.lock().folder.copy().store;
    archive.delete(world, *world.pick(archive.kept.keys()).context("no file")?).await?;
    archive.add_some(world).await?;
    verify(world, archive).await?;
    machine.stop();
    rewire(world);
    format::forget_releases(&backup)?;
    tables_of(&machine)?.store(&backup)?;
    store_origin::begin(&backup, StoreOrigin::Established, now())?;
    machine.state.lock().folder.store = backup;
    machine.start(world, None);
    Ok(())
}

/// One peer imports an export, and the others resync.
pub(super) async fn import(world: &Arc<World>, _: &mut Archive) -> Result<()> {
    let first = writer(world)?;
    first.stop();
    for other in world.members().iter().filter(|other| other.id != first.id) {
        clean_up(world, other)?;
    }
    import_into(world, &first, &export_of(&first)?)?;
    start_restored(world, &first).await
}

/// A pin is removed by mistake, and is restored before garbage is collected.
pub(super) async fn undo_unpin(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let (cid, File { owner, .. }) = world.pick(archive.kept.clone()).context("no file")?;
    archive.delete(world, cid).await?;
    ensure!(until_agreed(world, 60).await, "an unpin does not reach all peers");
    let undo =
        async move |peer| api_for(peer, &owner)?.restores()?.restore(PinKey::from_cid(&cid), owner).await;
    writer(world)?.command(undo).await.context("no answer")??;
    archive.kept.extend(archive.deleted.remove_entry(&cid));
    Ok(())
}
