//! The lifecycle of simulated peers: start, stop, power failure, disk loss and restart.

use super::{
    calls::{Calls, accept},
    client,
    disk::Disk,
    peer::{Life, Serving},
    world::World,
};
use crate::crdt::Chance;
use anyhow::{Context, Result};
use cluster_consensus::{
    RaftConsensus,
    raft::{RaftBackend, RaftConfig, RaftNode, RaftParts},
};
use cluster_core::{
    ReplicationFactors,
    pinset::{Writer, WriterConfig, mutation::LaneRule},
    ports::{Datastore, consensus::AppliedOn},
};
use cluster_datastore::MemoryStore;
use cluster_runtime::{
    simulation::{self, Host, spawn_on},
    start_pinset,
};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::sync::mpsc;

/// How many requests a paused peer can queue; later ones are lost.
const INBOX: usize = 4096;

/// How long a read with strong consistency may wait before it is refused.
const BARRIER_WAIT: Duration = Duration::from_secs(3);

/// How long to wait for the outcome of a submitted change.
const SUBMIT_WAIT: Duration = Duration::from_secs(3);

/// Starts a peer, unless it runs already.
pub(super) fn start(world: &Arc<World>, number: usize) {
    let peer = &world.peers[number];
    let chance = Chance::new(world.chance.lock().any());
    let mut state = peer.state.lock();
    if state.life.is_some() {
        return;
    }
    let host = simulation::host(state.clock, world.faults.disk);
    let watching = Arc::downgrade(world);
    let watch = move |left: &MemoryStore| {
        if let Some(world) = watching.upgrade() {
            world.require(world.check_disk(number, left));
        }
    };
    let reading = Arc::downgrade(world);
    let on_install = move || {
        if let Some(world) = reading.upgrade() {
            client::local_read(&world, number);
        }
    };
    let disk = Arc::new(Disk::new(state.store.clone(), chance, watch, on_install));
    state.life = Some(Life { host, disk: disk.clone(), serving: None });
    drop(state);
    world.say(|| format!("peer {number} starts"));
    let dead = disk.dead();
    let watching = world.clone();
    world.spawn(async move {
        dead.cancelled().await;
        crash(&watching, number, host);
    });
    let booted = spawn_on(host, boot(world.clone(), number, host, disk));
    let booting = world.clone();
    world.spawn(async move {
        // Report only startup errors. A cancelled task just means that the peer has gone down again.
        if let Ok(Err(error)) = booted.await {
            booting.say(|| format!("peer {number} does not start: {error:#}"));
            crash(&booting, number, host);
        }
    });
}

/// Starts the parts of a peer, as `cluster-service` does.
async fn boot(world: Arc<World>, number: usize, host: Host, disk: Arc<Disk>) -> Result<()> {
    let peer = &world.peers[number];
    let config = WriterConfig {
        local: peer.id,
        replication: ReplicationFactors::EVERYWHERE,
        lanes: LaneRule { max_age: Duration::from_secs(86_400), max_retries: 5 },
        applied_on: AppliedOn::Quorum,
    };
    let store: Arc<dyn Datastore> = disk;
    let writer = Writer::open(store.clone(), RaftBackend::default(), config)?;
    let (pinset, writer) = start_pinset(writer, Arc::new(()))?;
    let (snapshot_threshold, trailing_logs) = world.faults.snapshot;
    let config = RaftConfig {
        local: peer.id,
        replication: ReplicationFactors::EVERYWHERE,
        heartbeat: Duration::from_millis(150),
        election: Duration::from_millis(500),
        election_max: Duration::from_millis(1_000),
        max_append_entries: 64,
        leader_wait: Duration::from_secs(1),
        submit_wait: SUBMIT_WAIT,
        barrier_wait: BARRIER_WAIT,
        snapshot_threshold,
        trailing_logs,
    };
    let calls = Arc::new(Calls::new(world.clone(), number));
    let parts = RaftParts { store, pinset, calls };
    let node = RaftNode::start(config, parts).await?;
    let (inbox, arriving) = mpsc::channel(INBOX);
    let serving = Serving {
        node: node.clone(),
        consensus: Arc::new(RaftConsensus::new(node.clone())),
        inbox,
        writer: Arc::new(Mutex::new(Some(writer))),
    };
    if let Some(life) = peer.state.lock().life.as_mut().filter(|life| life.host == host) {
        life.serving = Some(serving);
    }
    drop(cluster_runtime::spawn(accept(world.clone(), number, node.clone(), arriving)));
    if peer.is_founder {
        let initialized = node.initialize(&world.founders()).await;
        initialized.context("cannot start the cluster with its first members")?;
    }
    Ok(())
}

/// Cuts a peer's power and schedules its restart. `host` identifies the process to crash: if the peer has since
/// restarted on a new `Host`, this does nothing.
pub(super) fn crash(world: &Arc<World>, number: usize, host: Host) {
    let peer = &world.peers[number];
    let mut state = peer.state.lock();
    let Some(life) = state.life.take_if(|life| life.host == host) else { return };
    state.store = life.disk.left();
    world.require(world.check_disk(number, &state.store));
    drop(state);
    world.summary.lock().crashes += 1;
    world.say(|| format!("peer {number} loses power"));
    drop(life);
    simulation::kill(host);
    start_later(world, number);
}

/// Simulates the loss of a peer's disk. The peer restarts later with an empty one.
pub(super) fn lose_disk(world: &Arc<World>, number: usize) {
    let peer = &world.peers[number];
    let mut state = peer.state.lock();
    let Some(life) = state.life.take() else { return };
    state.store = MemoryStore::new();
    drop(state);
    let host = life.host;
    drop(life);
    simulation::kill(host);
    world.summary.lock().lost_disks += 1;
    world.say(|| format!("peer {number} loses its disk"));
    world.shown.forget(number);
    world.emptied.lock().insert(number);
    start_later(world, number);
}

fn start_later(world: &Arc<World>, number: usize) {
    let wait = world.millis(20..2_000);
    let again = world.clone();
    world.spawn(async move {
        again.sleep_during_faults(wait).await;
        // Pause briefly even after the faults have ended. Otherwise a peer that cannot start would be restarted forever
        // while virtual time stands still.
        tokio::time::sleep(Duration::from_millis(20)).await;
        start(&again, number);
    });
}

/// Stops a peer gracefully. If `is_emptied` is true, its disk is wiped before it restarts.
pub(super) async fn stop(world: &Arc<World>, number: usize, is_emptied: bool) {
    let peer = &world.peers[number];
    let Some((host, disk, serving)) = peer.serving() else { return };
    world.say(|| format!("peer {number} stops"));
    let stopped = spawn_on(host, async move {
        let Serving { node, consensus, inbox, writer } = serving;
        node.stop().await;
        drop((node, consensus, inbox));
        writer.lock().take()
    });
    let writer = match stopped.await {
        Ok(writer) => writer,
        // The peer has lost its power in the meantime.
        Err(_) => return,
    };
    {
        let mut state = peer.state.lock();
        let Some(life) = state.life.as_mut().filter(|life| life.host == host) else { return };
        // From now on, the peer gets no requests.
        life.serving = None;
    }
    if let Some(writer) = writer {
        let ended = spawn_on(host, writer.wait());
        if ended.await.is_err() {
            return;
        }
    }
    let closed = disk.close();
    let mut state = peer.state.lock();
    if state.life.take_if(|life| life.host == host).is_none() {
        return;
    }
    state.store = if is_emptied { MemoryStore::new() } else { disk.left() };
    drop(state);
    simulation::kill(host);
    world.summary.lock().restarts += 1;
    world.say(|| format!("peer {number} stopped: {closed:?}, emptied: {is_emptied}"));
    if is_emptied {
        world.shown.forget(number);
    }
    start_later(world, number);
}
