//! Disks and machines are lost or retired (docs/reference/copies.md, docs/guides/raft.md).

use super::{
    archive::{Archive, File, writer},
    routine::verify,
};
use crate::operator::{
    faults::stop_for,
    model::{Content, Machine, Stage, World},
    retiring::{eventually, invite},
    using::send_parts,
    verdict::until_agreed,
};
use anyhow::{Context, Result, bail, ensure};
use cluster_consensus::raft::recover_from_lost_majority;
use cluster_core::ports::{membership_api::Removal, repair_api::Order};
use futures_util::{StreamExt, future::join, stream};
use std::sync::Arc;
use tokio::sync::mpsc;

fn destroy(world: &World, machine: &Machine) {
    world.note("wiped machines", machine);
    machine.stop();
    machine.state.lock().stage = Stage::Gone;
    let mut content = machine.content.lock();
    *content = Content::new(content.is_node);
}

fn other_than(world: &World, these: &[&Machine]) -> Result<Arc<Machine>> {
    let others = world.members().into_iter().filter(|other| these.iter().all(|one| one.id != other.id));
    world.pick(others).context("too few members")
}

/// Removes the dead peers, and uploads again what had all its copies on the `losses` lost disks.
async fn add_lost_again(world: &Arc<World>, archive: &mut Archive, losses: i32) -> Result<()> {
    let is_lost = |file: &&File| (1..=losses).contains(&file.copies) && file.holders(world).is_empty();
    let lost = Vec::from_iter(archive.kept.values().filter(is_lost).cloned());
    // The others must first notice the silence.
    world.pause(10_000..12_000).await;
    eventually(world, || async {
        if world.members().len() == 1 {
            invite(world.clone()).await;
        }
        ensure!(until_agreed(world, 20).await && world.members().len() > 1, "the survivors do not agree");
        Ok(())
    })
    .await?;
    for file in lost {
        archive.add(world, &*writer(world)?, file).await?;
    }
    Ok(())
}

/// A machine is gone, or starts with an empty disk.
pub(super) async fn lose_content(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let machine = writer(world)?;
    destroy(world, &machine);
    if world.chance(50) {
        machine.state.lock().stage = Stage::Member;
        stop_for(world, &machine, 200..3_000);
    }
    add_lost_again(world, archive, 1).await
}

/// Two of Raft's three voters are gone.
pub(super) async fn lose_majority(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let survivor = writer(world)?;
    while let Ok(other) = other_than(world, &[&survivor]) {
        destroy(world, &other);
    }
    stop_for(world, &survivor, 200..3_000);
    recover_from_lost_majority(&survivor.store(), survivor.id)?;
    add_lost_again(world, archive, 2).await
}

/// The peer that has acknowledged an upload with two copies dies before its batch is due.
pub(super) async fn lose_receiver(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let receiver = writer(world)?;
    let cid = archive.add(world, &receiver, File::new(world, 2)).await?;
    world.pause(0..if world.chance(50) { 1 } else { 3_000 }).await;
    world.say(format_args!("{cid} must outlive {receiver}"));
    destroy(world, &receiver);
    add_lost_again(world, archive, 1).await
}

/// Runs `peers drain --wait` for two minutes at most. Returns whether `leaving` is "safe to switch off".
async fn drain(world: &World, judge: &Machine, leaving: &Machine) -> Result<bool> {
    let peer = leaving.id;
    judge
        .command(async move |api| api.repairs()?.order(Order::Drain(peer)).await)
        .await
        .context("no answer")??;
    for _ in 0..60 {
        world.pause(1_500..2_000).await;
        let drain =
            judge.command(async move |api| api.repairs()?.drain(peer).await).await.context("no answer")??;
        world.say(format_args!("  {judge} on {leaving}: {drain:?}"));
        if drain.is_safe {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Runs `peers rm` a few times, as its refusal advises. Returns whether `leaving` is removed.
async fn remove(world: &World, judge: &Machine, leaving: &Machine) -> bool {
    let peer = leaving.id;
    let removal = Removal { forget: true, force: false };
    for _ in 0..3 {
        let answer = judge.command(async move |api| api.membership()?.remove_peer(peer, removal).await).await;
        world.say(format_args!("  {judge} on the removal of {leaving}: {answer:?}"));
        if matches!(answer, Some(Ok(()))) {
            return true;
        }
    }
    false
}

/// The only holder of a file is retired while its Kubo denies a block of it. If that is refused, the denial is lifted.
pub(super) async fn retire_denied(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    let cid = archive.add(world, &*writer(world)?, File::new(world, 1)).await?;
    verify(world, archive).await?;
    let holder = archive.kept[&cid].holders(world).pop().context("no holder")?;
    let judge = other_than(world, &[&holder])?;
    let drains = world.chance(50);
    holder.content.lock().denied.extend(world.pick(&archive.kept[&cid].dag));
    for _ in 0..2 {
        let may_go =
            if drains { drain(world, &judge, &holder).await? } else { remove(world, &judge, &holder).await };
        if may_go {
            destroy(world, &holder);
            return archive.check_blocks(world);
        }
        world.note("lifted denials", &holder);
        holder.content.lock().denied.clear();
    }
    bail!("a peer cannot be retired although it denies nothing any more: {holder}")
}

/// During a slow upload, a peer is drained and the destination reboots. The drained peer is switched off after the upload.
pub(super) async fn fail_over(world: &Arc<World>, archive: &mut Archive) -> Result<()> {
    // The fullest peer is the last choice as a destination and as a spare.
    let fullest = world.members().into_iter().max_by_key(|machine| machine.content.lock().blocks.len());
    let receiver = fullest.context("no member")?;
    let file = File::new(world, 1);
    let (client, mut parts) = mpsc::channel(3);
    let parts = stream::poll_fn(move |context| parts.poll_recv(context)).boxed();
    let meanwhile = async {
        for part in [0..64, 64..80] {
            client.send(file.bytes.slice(part)).await?;
            world.pause(600..700).await;
        }
        let is_receiving = |machine: &Arc<Machine>| Arc::strong_count(&machine.content.lock().arriving) > 1;
        let destination = world.members().into_iter().find(is_receiving).context("no destination")?;
        let drained = other_than(world, &[&receiver, &destination])?;
        ensure!(drain(world, &receiver, &drained).await?, "a drain does not end: {drained}");
        if destination.id != receiver.id {
            stop_for(world, &destination, 200..2_000);
        }
        // The upload may have failed by now.
        _ = client.send(file.bytes.slice(80..)).await;
        drop(client);
        Ok(drained)
    };
    let (cid, drained) = join(send_parts(world, &receiver, file.request(), parts), meanwhile).await;
    match cid {
        Some(cid) => archive.on_added(world, cid, file),
        None => world.note("failed slow uploads", &receiver),
    }
    destroy(world, &*drained?);
    archive.check_blocks(world)
}
