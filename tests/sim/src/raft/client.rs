//! Simulated clients, which send random requests to the peers and retry them when that is safe.

use super::{
    disk::Disk,
    history::{If, Name, Outcome, Request},
    peer::Serving,
    shown::Seen,
    world::World,
};
use anyhow::{Context, Result, bail};
use cluster_core::{
    Pin,
    ports::consensus::{Etag, Operation, OperationKind, Precondition, Rejection, RequestId, SubmitError},
};
use cluster_runtime::simulation::spawn_on;
use std::{sync::Arc, time::Duration};

/// The client ID used for extra requests that the simulator itself makes.
pub(super) const SIMULATOR: usize = 99;

/// Maximum number of attempts per request.
const ATTEMPTS: usize = 4;

/// A pin's name and ETag, as of the client's last read.
type Known = Option<(Name, Etag)>;

/// Runs a simulated client, which sends random requests to the cluster.
pub(super) async fn play(world: Arc<World>, client: usize) {
    let mut known: Vec<Known> = vec![None; world.faults.keys];
    let gap = u64::try_from(world.faults.duration.as_millis()).unwrap_or(u64::MAX) / world.faults.requests;
    for _ in 0..world.faults.requests {
        let wait = world.millis(0..gap * 2);
        world.sleep_during_faults(wait).await;
        let key = world.index(world.faults.keys);
        let dice = world.chance.lock().within(0..100);
        if dice < 35 {
            let peer = world.index(world.peers.len());
            read(&world, client, peer, key, &mut known).await;
        } else {
            change(&world, client, key, dice, known[key]).await;
        }
    }
}

/// Reads a pin from a peer with strong consistency. Returns true if the peer answered.
pub(super) async fn read(
    world: &Arc<World>,
    client: usize,
    peer: usize,
    key: usize,
    known: &mut [Known],
) -> bool {
    let Some((host, disk, serving)) = world.peers[peer].serving() else { return false };
    let number = world.history.begin(client, peer, key, Request::Read);
    let reading = spawn_on(host, strong_read(world.clone(), peer, disk, serving));
    let Ok(Some(seen)) = reading.await else { return false };
    let pin = seen.pins[key];
    let name = pin.map(|(name, _)| name);
    world.history.end(number, Outcome::Is(name));
    world.say(|| format!("client {client} reads {name:?} of pin {key} from peer {peer}"));
    world.summary.lock().strong_reads += 1;
    known[key] = pin;
    true
}

async fn strong_read(world: Arc<World>, peer: usize, disk: Arc<Disk>, serving: Serving) -> Option<Seen> {
    serving.consensus.read_barrier().await.ok()?;
    let seen = world.look(disk.store());
    match seen {
        Ok(seen) => {
            // If the store has failed in the meantime, the peer refuses the read.
            if !serving.node.is_ready() {
                return None;
            }
            world.require(world.shown.show(peer, &seen));
            Some(seen)
        }
        Err(error) => {
            world.require(Err(error));
            None
        }
    }
}

/// Reads directly from a peer's store and checks the result for consistency. Does nothing if the peer is down.
pub(super) fn local_read(world: &World, peer: usize) {
    let Some((_, disk, serving)) = world.peers[peer].serving() else { return };
    let seen = match world.look(disk.store()) {
        Ok(seen) => seen,
        Err(error) => return world.require(Err(error)),
    };
    if serving.node.is_ready() {
        world.summary.lock().local_reads += 1;
        world.require(world.shown.show(peer, &seen));
    } else {
        world.require(world.shown.compare(peer, &seen));
    }
}

/// Gives a pin a new name through `peer`, without retries.
pub(super) async fn pin(world: &Arc<World>, peer: usize, key: usize) {
    let request = Request::Pin(world.number(), If::Always, None);
    submit(world, SIMULATOR, peer, key, request, operation(world, key, request, None)).await;
}

async fn change(world: &Arc<World>, client: usize, key: usize, dice: u64, known: Known) {
    let condition = match (world.chance.lock().within(0..10), known) {
        (0..3, Some((name, _))) => If::Is(name),
        (3..5, _) => If::Absent,
        _ => If::Always,
    };
    let id = world.permille(700).then(|| world.number());
    let request = if dice < 80 {
        Request::Pin(world.number(), condition, id)
    } else {
        // An unpin with `If::Absent` could never have an effect, so make it unconditional.
        let condition = if condition == If::Absent { If::Always } else { condition };
        Request::Unpin(condition, id)
    };
    let operation = operation(world, key, request, known);
    for attempt in 0..ATTEMPTS {
        let peer = world.index(world.peers.len());
        let outcome = submit(world, client, peer, key, request, operation.clone()).await;
        match outcome {
            // The request had no effect, so it is safe to retry even without an idempotency key.
            Some(Outcome::NotDone) | None => {}
            // The outcome is unknown, so a retry is safe only with a request ID, which lets the peers detect
            // duplicates.
            Some(Outcome::Nothing) if id.is_some() => {}
            Some(_) => return,
        }
        if attempt + 1 < ATTEMPTS {
            let wait = world.millis(0..1_000);
            world.sleep_during_faults(wait).await;
        }
    }
}

fn operation(world: &World, key: usize, request: Request, known: Known) -> Operation {
    let pin_key = world.keys()[key].clone();
    let (kind, condition, id) = match request {
        Request::Pin(name, condition, id) => {
            let mut pin = Pin::new(pin_key.cid());
            pin.options.name = name.to_string();
            (OperationKind::Pin(Box::new(pin)), condition, id)
        }
        Request::Unpin(condition, id) => (OperationKind::Unpin(pin_key), condition, id),
        Request::Read => (OperationKind::Unpin(pin_key), If::Always, None),
    };
    let precondition = match (condition, known) {
        (If::Absent, _) => Precondition::IfAbsent,
        (If::Is(_), Some((_, etag))) => Precondition::IfMatch(etag),
        (If::Is(_), None) | (If::Always, _) => Precondition::None,
    };
    let request_id = id.and_then(|id| RequestId::new(&id.to_string()));
    Operation { precondition, request_id, ..Operation::new(kind) }
}

/// Submits a change to a peer. Returns `None` if the peer does not run.
async fn submit(
    world: &Arc<World>,
    client: usize,
    peer: usize,
    key: usize,
    request: Request,
    operation: Operation,
) -> Option<Outcome> {
    let (host, disk, serving) = world.peers[peer].serving()?;
    let number = world.history.begin(client, peer, key, request);
    let before = world.shown.last(peer, key);
    let task = spawn_on(host, submitted(world.clone(), peer, key, disk, serving, operation, before));
    // For one request in ten, the client waits only briefly.
    let limit = if world.permille(100) { world.millis(0..1_000) } else { Duration::from_secs(60) };
    let outcome = match tokio::time::timeout(limit, task).await {
        Ok(Ok(Ok(outcome))) => outcome,
        Ok(Ok(Err(error))) => {
            world.require(Err(error));
            Outcome::Nothing
        }
        Ok(Err(_)) | Err(_) => Outcome::Nothing,
    };
    world.history.end(number, outcome);
    world.say(|| format!("client {client} at peer {peer}, pin {key}: {request:?} -> {outcome:?}"));
    let mut summary = world.summary.lock();
    match outcome {
        Outcome::Done { repeated, .. } => {
            summary.acknowledged += 1;
            summary.repeated += u64::from(repeated);
        }
        Outcome::Nothing => summary.unknown += 1,
        Outcome::NotDone => {}
        _ => summary.rejected += 1,
    }
    Some(outcome)
}

async fn submitted(
    world: Arc<World>,
    peer: usize,
    key: usize,
    disk: Arc<Disk>,
    serving: Serving,
    operation: Operation,
    before: Option<Name>,
) -> Result<Outcome> {
    let is_removal = matches!(operation.kind, OperationKind::Unpin(_));
    let answer = serving.consensus.submit(operation).await;
    let outcome = match answer {
        Ok(applied) => {
            let name: Name =
                applied.pin.options.name.parse().context("a pin has a name that no client gave it")?;
            if !applied.repeated {
                let gone = if is_removal { Some(name) } else { before.filter(|before| *before != name) };
                let seen = world.look(disk.store())?;
                world.shown.acknowledge(peer, key, gone, &seen)?;
            }
            Outcome::Done { name, repeated: applied.repeated }
        }
        Err(SubmitError::Rejected(Rejection::NotPinned)) => Outcome::NotPinned,
        Err(SubmitError::Rejected(Rejection::PreconditionFailed)) => Outcome::Differs,
        Err(SubmitError::Rejected(other)) => {
            bail!("refused for a reason that no request here can cause: {other}")
        }
        Err(SubmitError::Busy { .. } | SubmitError::Stopping) => Outcome::NotDone,
        Err(SubmitError::Unknown { .. }) => Outcome::Nothing,
    };
    Ok(outcome)
}

/// Loops forever, performing a local read on a random peer at random intervals.
pub(super) async fn look_around(world: Arc<World>) {
    loop {
        let wait = world.millis(1..200);
        tokio::time::sleep(wait).await;
        let peer = world.index(world.peers.len());
        local_read(&world, peer);
    }
}
