//! What the operator, the clients and the outsiders do. A command may fail while a peer is off.

use super::oracle::{Oracle, cids_of, secret_of, volunteers, writers};
use crate::operator::{
    faults,
    model::{Machine, Stage, World},
    stores, using,
};
use anyhow::{Context, Result, ensure};
use cluster_backup::Identity;
use cluster_coordination::PeerQuery;
use cluster_core::{
    ClusterSecret, Keypair,
    access::Caller,
    invitation::Invitation,
    ports::{membership_api::Removal, secret_api::RotateOptions},
    trust::Trust,
};
use std::sync::Arc;

pub(super) async fn add(world: &Arc<World>, oracle: &mut Oracle) -> Result<()> {
    if let Some(writer) = world.writer() {
        using::create_token(world.clone()).await;
        oracle.present.extend(using::upload(world, &writer, Caller::default(), world.bytes()).await);
    }
    Ok(())
}

pub(super) async fn unpin(world: &Arc<World>, oracle: &mut Oracle) -> Result<()> {
    if let (Some(writer), Some(cid)) = (world.writer(), world.pick(oracle.settled.iter().copied())) {
        world.note("unpins", format_args!("{cid} on {writer}"));
        oracle.settled.remove(&cid);
        oracle.present.remove(&cid);
        oracle.absent.extend(using::unpin_on(&writer, cid).await.and_then(Result::ok).map(|_| cid));
    }
    Ok(())
}

pub(super) async fn disturb(world: &Arc<World>) -> Result<()> {
    match world.writer() {
        Some(writer) if world.chance(70) => faults::stop_for(world, &writer, 1_000..40_000),
        _ => faults::partition(world),
    }
    world.pause(0..8_000).await;
    Ok(())
}

/// Runs `followers open`, and returns the secret that it prints.
async fn publish(world: &World, oracle: &mut Oracle, host: &Machine) -> Option<ClusterSecret> {
    let opened = host.command(async |api| api.followers()?.open(false).await).await?;
    world.note(
        if opened.is_ok() { "openings" } else { "refused openings" },
        format_args!("{host}: {:?}", opened.as_ref().err()),
    );
    let secret = Invitation::read(&opened.ok()?.token).ok()?.secret?;
    oracle.leaked.insert(secret.fingerprint());
    oracle.published.push(secret.clone());
    Some(secret)
}

pub(super) async fn open(world: &Arc<World>, oracle: &mut Oracle) -> Result<()> {
    let Some(host) = world.writer() else { return Ok(()) };
    let Some(secret) = publish(world, oracle, &host).await else { return Ok(()) };
    let key = || Keypair::ed25519_from_bytes(world.bytes::<32>());
    if volunteers(world).len() < 2 {
        let trust = Trust::Only(writers(world).iter().map(|writer| writer.id).collect());
        Machine::add_with(world, (key()?, secret.clone()), trust, true, Some(host.id))?;
    }
    let intruder = Machine::add_with(world, (key()?, secret), Trust::Everyone, false, None)?;
    intruder.state.lock().stage = Stage::Removed;
    let members = world.members().iter().map(|member| member.id).collect();
    intruder.state.lock().folder.peerstore = members;
    oracle.intruders.push(intruder);
    if oracle.intruders.len() > 2 {
        oracle.intruders.remove(0).stop();
    }
    Ok(())
}

/// Has an outsider pin, unpin, and ask for the newest secret.
pub(super) async fn intrude(world: &World, oracle: &mut Oracle) -> Option<()> {
    let outsider = world.pick(oracle.intruders.iter().chain(&oracle.removed))?.clone();
    let running = outsider.running()?;
    // Its own checks are the first thing that an attacker takes out.
    running.trust.set_accepted(true);
    world.note("intrusions", &outsider);
    let target = world.pick(cids_of(&outsider).ok()?.intersection(&oracle.present).copied());
    if let Some(cid) = target {
        using::unpin_on(&outsider, cid).await;
    }
    oracle.forged.extend(using::upload(world, &outsider, Caller::default(), world.bytes()).await);
    let writer = world.writer()?.running()?;
    let rotation = writer.keyring.rotation()?;
    let id = outsider.id;
    let peer = writer.peer.clone();
    let query = PeerQuery::Secret(rotation.secret);
    let answer =
        writer.link.machine.command(async move |_| query.ask::<Option<String>>(id, &*peer).await).await?;
    let secret = ClusterSecret::parse_hex(&answer.ok()??).ok()?;
    outsider.state.lock().folder.keyring.secrets.push(secret);
    Some(())
}

pub(super) async fn rotate(world: &Arc<World>, oracle: &mut Oracle) -> Result<()> {
    let Some(writer) = world.writer() else { return Ok(()) };
    let with_followers = world.chance(30);
    if world.chance(40) {
        let victim = if world.chance(60) { Some(writer.clone()) } else { world.writer() };
        let world = world.clone();
        world.clone().meanwhile(async move {
            world.pause(0..300).await;
            victim.inspect(|victim| faults::stop_for(&world, victim, 100..10_000));
        });
    }
    let options = RotateOptions { with_followers, force: false };
    let answer = writer.command(async move |api| api.secrets()?.rotate(options).await.map(drop)).await;
    world.note("rotations", format_args!("{writer}, with followers: {with_followers}: {answer:?}"));
    oracle.check(world)
}

pub(super) async fn retire(world: &Arc<World>) -> Result<()> {
    let Some(writer) = world.writer() else { return Ok(()) };
    let answer = writer.command(async |api| api.secrets()?.retire(false).await.map(drop)).await;
    world.note(
        if matches!(answer, Some(Ok(()))) { "retirements" } else { "refused retirements" },
        format_args!("{writer}: {answer:?}"),
    );
    Ok(())
}

pub(super) async fn close(world: &Arc<World>) -> Result<()> {
    let Some(writer) = world.writer() else { return Ok(()) };
    let answer = writer.command(async |api| api.followers()?.close().await.map(drop)).await;
    world.note("closings", format_args!("{writer}: {answer:?}"));
    Ok(())
}

/// Removes a writer, which keeps running.
pub(super) async fn remove(world: &Arc<World>, oracle: &mut Oracle) -> Result<()> {
    oracle.settle(world).await?;
    let [judge, _, leaver] = &writers(world)[..] else { return Ok(()) };
    let peer = leaver.id;
    let removal = Removal { forget: true, force: true };
    world.note("removals", leaver);
    judge
        .command(async move |api| api.membership()?.remove_peer(peer, removal).await)
        .await
        .context("no answer")??;
    leaver.state.lock().stage = Stage::Removed;
    oracle.leaked.extend(leaver.state.lock().folder.keyring.secrets.iter().map(ClusterSecret::fingerprint));
    oracle.removed.push(leaver.clone());
    oracle.settle(world).await
}

pub(super) async fn back_up(world: &Arc<World>, oracle: &mut Oracle) -> Result<()> {
    let Some(writer) = world.writer() else { return Ok(()) };
    let Some(file) = stores::complete_backup(&writer).await.flatten() else { return Ok(()) };
    world.note("backups", &writer);
    for secret in &oracle.published {
        ensure!(
            stores::decrypt_with(&file, Identity::of_cluster(secret)?).is_err(),
            "a published secret opens a new backup"
        );
    }
    let pins = stores::take_pins(&mut stores::decrypt_with(&file, Identity::of_peer(&writer.key)?)?);
    oracle.backups.push((file, pins.iter().map(|pin| pin.cid).collect()));
    Ok(())
}

/// Has all writers lose their stores, and restores a backup, which may be from before the opening.
pub(super) async fn restore(world: &Arc<World>, oracle: &mut Oracle) -> Result<()> {
    oracle.settle(world).await?;
    let Some((file, pins)) = world.pick(&oracle.backups).cloned() else { return Ok(()) };
    let writers = writers(world);
    let first = world.writer().context("no writer")?;
    world.note("restores", &first);
    writers.iter().try_for_each(|writer| stores::clean_up(world, writer))?;
    stores::restore(world, &first, stores::decrypt_with(&file, Identity::of_peer(&first.key)?)?, None)?;
    writers.iter().for_each(|writer| writer.start(world, None));
    oracle.absent.clear();
    oracle.present = pins;
    oracle.settled = Default::default();
    intrude(world, oracle).await;
    oracle.settle(world).await
}

/// Has a writer start with an empty store, perhaps while it reaches only outsiders.
pub(super) async fn resync(world: &Arc<World>, oracle: &mut Oracle) -> Result<()> {
    oracle.settle(world).await?;
    let writer = world.writer().context("no writer")?;
    world.note("resyncs", &writer);
    stores::clean_up(world, &writer)?;
    for other in writers(world).iter().filter(|other| other.id != writer.id && world.chance(70)) {
        faults::stop_for(world, other, 5_000..30_000);
    }
    writer.start(world, None);
    world.pause(0..3_000).await;
    intrude(world, oracle).await;
    oracle.settle(world).await
}

/// Gives the volunteers whom a rotation has left out a new invitation.
pub(super) async fn renew_volunteers(world: &Arc<World>, oracle: &mut Oracle) -> Result<()> {
    let host = world.writer().context("no writer")?;
    for volunteer in volunteers(world) {
        let secret = publish(world, oracle, &host).await.context("the cluster does not open")?;
        if secret_of(&volunteer)? != secret {
            volunteer.stop();
            volunteer.state.lock().folder.secret = secret;
            volunteer.start(world, None);
        }
    }
    Ok(())
}
