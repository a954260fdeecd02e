//! Test cases in which operations succeed.

use super::{
    case::{Case, Violation},
    harness::Harness,
    operations::{add, pin, remove},
};
use cluster_core::{
    PinKey, UnixSeconds,
    ports::consensus::{BarrierError, Operation, OperationKind, Precondition, Rejection},
};
use futures_util::future::join_all;

pub(super) async fn visibility(case: &Case, harness: &mut impl Harness) -> Result<(), Violation> {
    let consensus = harness.consensus();
    let first = case.ok(consensus.submit(add(pin(1, "first"))).await)?;
    let key = first.pin.key();
    case.ensure(
        harness.read(&key) == Some((first.pin.clone(), first.etag)),
        "the stored pin differs from the one in the answer",
    )?;
    case.ensure(!first.repeated, "a first request is marked as repeated")?;
    case.ensure(first.pin.timestamp.is_some(), "the pin has no time stamp")?;
    let second = case.ok(consensus.submit(add(pin(1, "second"))).await)?;
    case.ensure(second.etag != first.etag, "two different values have the same tag")?;
    case.ensure(
        harness.read(&key) == Some((second.pin.clone(), second.etag)),
        "the new value is not visible",
    )?;
    let removed = case.ok(consensus.submit(remove(1)).await)?;
    case.ensure(
        (removed.pin, removed.etag) == (second.pin, second.etag),
        "the answer to a removal does not hold the removed pin",
    )?;
    case.ensure(harness.read(&key).is_none(), "a removed pin is visible")
}

pub(super) async fn durability(case: &Case, harness: &mut impl Harness) -> Result<(), Violation> {
    let consensus = harness.consensus();
    let kept = case.ok(consensus.submit(add(pin(1, "kept"))).await)?;
    case.ok(consensus.submit(add(pin(2, "removed"))).await)?;
    case.ok(consensus.submit(remove(2)).await)?;
    drop(consensus);
    harness.power_cut().await;
    case.ensure(harness.read(&kept.pin.key()) == Some((kept.pin, kept.etag)), "an acknowledged pin is lost")?;
    case.ensure(harness.read(&pin(2, "").key()).is_none(), "an acknowledged removal is lost")?;
    let again = harness.consensus().submit(add(pin(2, "again"))).await;
    case.ok(again).map(|_| ())
}

pub(super) async fn barrier(case: &Case, harness: &mut impl Harness) -> Result<(), Violation> {
    let consensus = harness.consensus();
    let kept = case.ok(consensus.submit(add(pin(1, "kept"))).await)?;
    let passed = consensus.read_barrier().await;
    drop(consensus);
    match passed {
        Ok(()) => {}
        Err(BarrierError::Unsupported { .. }) => return Ok(()),
        Err(error) => return Err(case.broken(format!("the read barrier failed: {error}"))),
    }
    let key = kept.pin.key();
    let kept = Some((kept.pin, kept.etag));
    case.ensure(harness.read(&key) == kept, "the pin is not visible after the read barrier")?;
    harness.power_cut().await;
    let passed = harness.consensus().read_barrier().await;
    case.ensure(passed.is_ok(), "the read barrier fails after a power cut")?;
    case.ensure(harness.read(&key) == kept, "after a power cut and a read barrier, the pin is not visible")
}

pub(super) async fn update(case: &Case, harness: &mut impl Harness) -> Result<(), Violation> {
    let consensus = harness.consensus();
    let mut source = pin(1, "source");
    source.options.metadata.insert("colour".to_owned(), "green".to_owned());
    source.options.expire_at = Some(UnixSeconds(4_000_000_000));
    let source = case.ok(consensus.submit(add(source)).await)?.pin;
    let operation = |number, name: &str, from: &PinKey| {
        let mut request = pin(number, name);
        // This metadata must be ignored: `PinUpdate` takes only the name and expiry from the new pin, and copies the
        // other options from the pin `from`.
        request.options.metadata.insert("colour".to_owned(), "red".to_owned());
        Operation::new(OperationKind::PinUpdate { pin: Box::new(request), from: from.cid() })
    };
    let made = case.ok(consensus.submit(operation(2, "", &source.key())).await)?.pin;
    let mut expected = source.clone();
    expected.cid = made.cid;
    expected.options.pin_update = Some(source.cid);
    expected.timestamp = made.timestamp;
    case.ensure(made == expected, "an update without a name should copy the source and change only its CID")?;
    let named = case.ok(consensus.submit(operation(3, "named", &source.key())).await)?.pin;
    case.ensure(named.options.name == "named", "the update ignored the name that it was given")?;
    case.ensure(harness.read(&source.key()).is_some(), "the source is gone")?;
    let missing = consensus.submit(operation(4, "", &pin(9, "").key())).await;
    case.rejected(missing, &Rejection::NotPinned)
}

/// When many `IfAbsent` adds race for the same key, exactly one succeeds. Other concurrent changes all succeed.
pub(super) async fn concurrency(case: &Case, harness: &mut impl Harness) -> Result<(), Violation> {
    let consensus = harness.consensus();
    let contended = (0..64).map(|n| {
        let operation =
            Operation { precondition: Precondition::IfAbsent, ..add(pin(1, &format!("number {n}"))) };
        consensus.submit(operation)
    });
    let others = (2..200).map(|n| consensus.submit(add(pin(n, "other"))));
    let (contended, others) = futures_util::future::join(join_all(contended), join_all(others)).await;
    let mut made = Vec::new();
    for answer in contended {
        match answer {
            Ok(applied) => made.push(applied),
            Err(error) => case.rejected(Err(error), &Rejection::PreconditionFailed)?,
        }
    }
    case.ensure(made.len() == 1, "of many adds with if-absent, not exactly one succeeded")?;
    let winner = made.remove(0);
    case.ensure(
        harness.read(&winner.pin.key()) == Some((winner.pin, winner.etag)),
        "the stored pin is not that of the add that succeeded",
    )?;
    for answer in others {
        let applied = case.ok(answer)?;
        case.ensure(harness.read(&applied.pin.key()).is_some(), "an acknowledged pin is missing")?;
    }
    Ok(())
}
