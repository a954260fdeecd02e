//! Sharded roots: uploads, some of which break off, edits, removals and their undoing. Each shard is promised like any pin.

use super::{
    claim_verdict::{check_served, live_claims},
    model::{Machine, World},
    promises::{Blocks, Due, PinPromise},
    using::{Outcome, dag_of, outcome, send_parts, some_factors, unpin_on},
};
use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use cluster_core::{
    Cid, Pin, PinKey, PinOptions,
    access::Caller,
    ports::{Datastore, add_api::AddRequest, cluster_api::PinRequest, consensus::Precondition},
    shards::{Record, State, read},
};
use futures_util::{StreamExt, stream};
use std::time::Duration;
use tokio::time::timeout;

const SHARD_SIZE: usize = 64 << 10;

pub(super) async fn act(world: &World) -> Option<()> {
    let machine = world.writer()?;
    let root = world.pick(world.promises.lock().roots.keys().copied());
    match (world.below(10), root) {
        (0..3, _) | (_, None) => add(world, &machine).await,
        (3..6, Some(root)) => edit(world, &machine, root).await,
        (6..8, Some(root)) => remove(world, &machine, root).await,
        (_, Some(root)) => restore(world, &machine, root).await,
    }
}

fn record_of(machine: &Machine, root: &Cid) -> Option<Record> {
    read::current(&*machine.store().snapshot().ok()?, &PinKey::from_cid(root)).ok()?
}

async fn add(world: &World, machine: &Machine) -> Option<()> {
    let request = AddRequest {
        import: super::using::chunks_of(16384),
        pin: PinOptions {
            replication: some_factors(world)?,
            shard_size: SHARD_SIZE as u64,
            ..Default::default()
        },
        is_sharded: true,
        ..AddRequest::default()
    };
    // No two chunks are equal, because 97 does not divide their size.
    let parts = stream::iter([Bytes::from(world.bytes::<97>().repeat(5 * SHARD_SIZE / 2 / 97))]);
    if world.chance(20) {
        world.note("sharded uploads that break off", machine);
        let stalled = send_parts(world, machine, request, parts.chain(stream::pending()).boxed());
        return timeout(Duration::from_millis(world.below(3000)), stalled).await.ok()?.map(drop);
    }
    let root = send_parts(world, machine, request, parts.boxed()).await?;
    let parts = read::parts(&*machine.store().snapshot().ok()?, &record_of(machine, &root)?).ok()?;
    world.note(
        "sharded roots",
        format_args!("{root}: {:?}", Vec::from_iter(parts.iter().map(|it| it.cid.to_string()))),
    );
    for part in &parts {
        // The other acts leave it alone.
        let promise = PinPromise { is_in_doubt: true, ..PinPromise::of_upload(dag_of(world, &part.cid)?) };
        world.promises.lock().pins.insert(part.cid, promise);
    }
    world.promises.lock().roots.insert(root, parts.iter().map(|part| part.cid).collect());
    Some(())
}

/// Returns whether all peers know that the shards of `root` are `due`.
fn is_settled_as(world: &World, root: &Cid, due: Due) -> bool {
    let promises = world.promises.lock();
    promises.roots[root].iter().all(|shard| promises.is_everywhere(shard) && promises.pins[shard].due == due)
}

fn conclude(world: &World, root: &Cid, outcome: Outcome, then: impl Fn(&mut PinPromise)) {
    let mut promises = world.promises.lock();
    for shard in promises.roots[root].clone() {
        match outcome {
            Outcome::Acknowledged => promises.change(&shard, &then),
            Outcome::Refused => {}
            Outcome::Unknown => promises.change(&shard, PinPromise::give_up),
        }
    }
}

async fn edit(world: &World, machine: &Machine, root: Cid) -> Option<()> {
    let record = record_of(machine, &root).filter(|_| is_settled_as(world, &root, Due::Present))?;
    let request = PinRequest {
        precondition: Precondition::IfMatch(record.etag()),
        pin: Pin {
            options: PinOptions { replication: some_factors(world)?, ..record.options },
            ..Pin::new(root)
        },
        expires_in: None,
        request_id: None,
        replaces: None,
        by: Caller::default(),
    };
    world.note(
        "edits of sharded roots",
        format_args!("{root} on {machine}, {:?}", request.pin.options.replication),
    );
    // It would beat a removal that has not seen it, so none is made until all peers have.
    conclude(world, &root, Outcome::Acknowledged, |_| {});
    let answer = machine.command(async |peer| peer.pins.pin(request).await).await;
    conclude(world, &root, outcome(world, answer), |_| {});
    Some(())
}

async fn remove(world: &World, machine: &Machine, root: Cid) -> Option<()> {
    record_of(machine, &root).filter(|_| is_settled_as(world, &root, Due::Present))?;
    world.note("removals of sharded roots", format_args!("{root} on {machine}"));
    // The job may release the shards before the answer comes.
    conclude(world, &root, Outcome::Acknowledged, |shard| {
        (shard.due, shard.blocks) = (Due::Either, Blocks::NotOwed)
    });
    let outcome = outcome(world, unpin_on(machine, root).await);
    conclude(world, &root, outcome, |shard| shard.due = Due::Absent);
    Some(())
}

async fn restore(world: &World, machine: &Machine, root: Cid) -> Option<()> {
    is_settled_as(world, &root, Due::Absent).then_some(())?;
    world.note("restored sharded roots", format_args!("{root} on {machine}"));
    conclude(world, &root, Outcome::Acknowledged, |shard| shard.due = Due::Either);
    let answer = machine.command(async move |peer| {
        peer.restores()?.restore(PinKey::from_cid(&root), Caller::default()).await
    });
    conclude(world, &root, outcome(world, answer.await), |shard| shard.due = Due::Present);
    Some(())
}

/// Checks that the records keep what is promised, and that the claims follow them.
pub(super) fn judge(world: &World) -> Result<()> {
    for machine in world.members().iter().filter(|machine| world.setup.has_shards && !machine.is_follower) {
        let promises = world.promises.lock();
        let view = machine.store().snapshot()?;
        for (root, shards) in &promises.roots {
            let are = |due| shards.iter().all(|shard| promises.pins[shard].due == due);
            let record = record_of(machine, root);
            ensure!(record.is_none() || !are(Due::Absent), "a removed root is back: {root}");
            if are(Due::Present) {
                let record = record.with_context(|| format!("an acknowledged root is lost: {root}"))?;
                let claimed = read::claims_of(&*view, &record, |claim| Some(claim.pin.options.replication))?;
                ensure!(
                    claimed == vec![record.options.replication; shards.len()],
                    "the claims of {root} differ from its record"
                );
            }
        }
        for claim in live_claims(machine)? {
            let Some(id) = claim.owner.shard_record() else { continue };
            let state = read::by_id(&*view, id)?.map(|record| record.state);
            ensure!(!state.is_some_and(State::has_ended), "a shard outlives its root: {}", claim.pin.cid);
            check_served(machine, &claim)?;
        }
    }
    Ok(())
}
