//! Test cases in which a caller submits a change but never learns whether it was applied.

use super::{
    case::{Case, Violation},
    harness::Harness,
    operations::{add, pin},
};
use cluster_core::ports::consensus::{Operation, Precondition, RequestId, SubmitError};
use std::task::{Context, Waker};

/// If a caller cannot tell whether its request was applied and retries with the same request ID, the change is applied
/// exactly once.
pub(super) async fn unknown(case: &Case, harness: &mut impl Harness) -> Result<(), Violation> {
    for (survives, before, once) in [(false, 1, 2), (true, 3, 4)] {
        case.ok(harness.consensus().submit(add(pin(before, "before"))).await)?;
        let operation = Operation {
            precondition: Precondition::IfAbsent,
            request_id: RequestId::new(&format!("id {once}")),
            ..add(pin(once, "once"))
        };
        harness.break_next(survives);
        match harness.consensus().submit(operation.clone()).await {
            Err(SubmitError::Unknown { .. }) => {}
            other => return Err(case.broken(format!("expected an unknown outcome, but got {other:?}"))),
        }
        harness.wait_until_writable().await;
        let shown = harness.read(&pin(once, "").key()).is_some();
        case.ensure(shown == survives, "the change survived although it should be lost, or the reverse")?;
        // The retry must not fail its `IfAbsent` precondition, even if the first attempt already created the pin.
        let again = case.ok(harness.consensus().submit(operation).await)?;
        case.ensure(again.repeated == survives, "the answer is wrong about whether this is a repetition")?;
        case.ensure(harness.read(&again.pin.key()).is_some(), "the pin is missing after the repetition")?;
        case.ensure(harness.read(&pin(before, "").key()).is_some(), "an earlier change is lost")?;
    }
    Ok(())
}

/// Dropping the future returned by `submit` neither cancels the operation nor leaves it partly applied.
pub(super) async fn dropped(case: &Case, harness: &mut impl Harness) -> Result<(), Violation> {
    let consensus = harness.consensus();
    {
        let mut submission = consensus.submit(add(pin(1, "dropped")));
        // Poll once to pass the operation to the backend, then drop the future.
        let _ = submission.as_mut().poll(&mut Context::from_waker(Waker::noop()));
    }
    // Operations are applied in order, so once pin 2 is added, the dropped submission must have been applied too.
    case.ok(consensus.submit(add(pin(2, "after"))).await)?;
    case.ensure(harness.read(&pin(1, "").key()).is_some(), "a submission was undone by dropping its future")?;
    // A submission that is never polled need not be applied, but it must not block later submissions.
    drop(consensus.submit(add(pin(3, "unpolled"))));
    case.ok(consensus.submit(add(pin(4, "after"))).await)?;
    case.ensure(harness.read(&pin(4, "").key()).is_some(), "a later submission is lost")
}
