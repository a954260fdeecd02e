//! The end of some runs: rows are written together with pins (reference/tables.md#rows-and-a-pin-in-one-change).

use super::{
    faults,
    model::{Machine, World},
    retiring,
    verdict::{pins_of, tables_of, until_agreed},
};
use anyhow::{Context, Result, ensure};
use cluster_core::{
    Cid, Pin, PinKey,
    ports::{
        Datastore,
        consensus::{Etag, Operation, OperationKind, Precondition},
        datastore::{MAX_PAGE, Tree},
    },
    tables::{Claims, Write},
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::sleep;

const OWNER: &str = "the-secret-owner";
const NAME: &str = "claimed";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Act {
    Claim,
    Release,
    /// A claim whose condition does not hold.
    Fail,
}

/// Returns whether the change was acknowledged.
async fn change(world: &World, machine: &Machine, cid: Cid, act: Act) -> bool {
    let mut pin = Box::new(Pin::new(cid));
    pin.options.name = NAME.to_owned();
    let operation = match act {
        Act::Claim => Operation::new(OperationKind::Pin(pin)),
        Act::Release => Operation::new(OperationKind::Unpin(PinKey::from_cid(&cid))),
        Act::Fail => {
            let precondition = Precondition::IfMatch(Etag([0; 16]));
            Operation { precondition, ..Operation::new(OperationKind::Pin(pin)) }
        }
    };
    let Some(consensus) = machine.running().map(|running| running.consensus.clone()) else { return false };
    let write = Write::set::<Claims>(&format!("{cid}/{OWNER}"), act != Act::Release);
    let answer = machine.command(async move |peer| {
        let rows = peer.tables.rows_for_pin(vec![write]).await?;
        Ok::<_, anyhow::Error>(consensus.submit(Operation { rows, ..operation }).await.map(drop)?)
    });
    let answer = answer.await.map(|answer| answer.map_err(|error| error.to_string()));
    world.note("changes of a row and a pin", format_args!("{act:?} {cid} on {machine}: {answer:?}"));
    matches!(answer, Some(Ok(())))
}

fn new_cid(world: &World) -> Result<Cid> {
    Ok(Cid::try_from([&[1, 0x55, 0x12, 32][..], &world.bytes::<32>()].concat())?)
}

/// Returns the CIDs that have a claim on `machine`, and those that have its pin.
fn claims_and_pins(machine: &Machine) -> Result<[BTreeSet<Cid>; 2]> {
    let rows = tables_of(machine)?.rows;
    let claims = rows.keys::<Claims>().filter_map(|key| key.split_once('/')?.0.parse().ok());
    let pins = pins_of(machine)?.into_iter().filter(|pin| pin.options.name == NAME).map(|pin| pin.cid);
    Ok([claims.collect(), pins.collect()])
}

/// Looks at all writers every `pause`, for as long as `acts` run. A peer that `may_miss` changes may have a pin before its row.
async fn watch(
    world: &World,
    may_miss: bool,
    pause: Duration,
    acts: impl Future<Output = Result<()>>,
) -> Result<()> {
    let looks = async {
        loop {
            for machine in world.members().iter().filter(|machine| !machine.is_follower) {
                let [claims, pins] = claims_and_pins(machine)?;
                ensure!(claims.is_subset(&pins), "a row has come without its pin: on {machine}");
                ensure!(may_miss || pins == claims, "a pin has come without its row: on {machine}");
            }
            sleep(pause).await;
        }
    };
    tokio::select! { biased; failed = looks => failed, done = acts => done }
}

/// `come_to_rest` ends the faults.
pub(super) async fn run(world: &Arc<World>, come_to_rest: impl Future<Output = Result<()>>) -> Result<()> {
    let mut due = BTreeSet::new();
    let without_faults = async {
        for act in [Act::Claim, Act::Fail, Act::Claim, Act::Release, Act::Claim, Act::Release] {
            let machine = world.joined_writer().context("no writer runs")?;
            let known = world.pick(claims_and_pins(&machine)?[0].intersection(&due).copied());
            let Some(cid) = (if act == Act::Release { known } else { Some(new_cid(world)?) }) else {
                continue;
            };
            ensure!(
                change(world, &machine, cid, act).await == (act != Act::Fail),
                "{act:?} has the wrong outcome"
            );
            _ = if act == Act::Claim { due.insert(cid) } else { due.remove(&cid) };
            world.pause(0..400).await;
        }
        ensure!(until_agreed(world, 60).await, "the members differ after changes of rows and pins");
        Ok(())
    };
    watch(world, false, Duration::from_millis(40), without_faults).await?;

    let amid_faults = async {
        for _ in 0..8 {
            match world.below(8) {
                0 | 1 => _ = faults::reboot(world),
                2 => faults::partition(world),
                3 if !world.setup.is_raft => _ = retiring::invite(world.clone()).await,
                _ => {}
            }
            if let Some(machine) = world.joined_writer() {
                let cid = new_cid(world)?;
                due.extend(change(world, &machine, cid, Act::Claim).await.then_some(cid));
            }
            world.pause(0..2000).await;
        }
        Ok(())
    };
    watch(world, true, Duration::from_millis(100), amid_faults).await?;
    watch(world, true, Duration::from_millis(100), come_to_rest).await?;

    for machine in world.members() {
        let [claims, pins] = claims_and_pins(&machine)?;
        ensure!(machine.is_follower || claims == pins, "a pin stays without its row: on {machine}");
        ensure!(due.is_subset(&pins), "an acknowledged change of a row and a pin is lost: on {machine}");
        let view = machine.store().snapshot()?;
        let blocks = view.prefix(Tree::Blocks, &[], MAX_PAGE)?;
        let shows_owner = |block: &[u8]| block.windows(OWNER.len()).any(|part| part == OWNER.as_bytes());
        ensure!(!blocks.iter().any(|(_, block)| shows_owner(block)), "a block shows a row: on {machine}");
        ensure!(view.prefix(Tree::Meta, b"crdt/sealed/", 1)?.is_empty(), "rows wait for ever: on {machine}");
    }
    Ok(())
}
