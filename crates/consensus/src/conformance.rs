//! The test suite for backends of the `Consensus` port.
//!
//! A backend implements [`Harness`] and calls [`run_all`], which returns the first case that fails.

mod applying;
mod case;
mod deciding;
mod failing;
mod harness;
mod operations;

pub use case::Violation;
pub use harness::Harness;

use case::Case;

/// Names of all cases, in the order of [`run_all`].
pub const CASES: &[&str] = &[
    "an acknowledged change is visible to the next read",
    "what was acknowledged survives a power cut",
    "if-absent and if-match are checked when an operation is applied, not when it is submitted",
    "a repeated request with the same id is applied once",
    "a request id is remembered across a power cut",
    "an update copies the source",
    "the peers of a pin are chosen when it is applied, not when it is submitted",
    "every rule refuses with its text",
    "concurrent submissions are put in one order",
    "after an unknown outcome a repetition applies once",
    "dropping the future of a submission does not undo it",
    "a read after a barrier sees what was acknowledged, where there are barriers",
];

/// Runs every test case on its own empty backend. The backends' default replication factors must be −1 (pin
/// everywhere), because most cases provide no candidate peers to allocate a pin to.
///
/// # Errors
/// The first case that fails.
pub async fn run_all<H: Harness>(mut make: impl FnMut() -> H) -> Result<(), Violation> {
    for case in CASES {
        run_one(&mut make(), case).await?;
    }
    Ok(())
}

/// Runs one case on an empty backend.
///
/// # Errors
/// When the case fails, or there is no case of this name.
pub async fn run_one(harness: &mut impl Harness, case: &'static str) -> Result<(), Violation> {
    let case = Case { name: case };
    match CASES.iter().position(|name| *name == case.name) {
        Some(0) => applying::visibility(&case, harness).await,
        Some(1) => applying::durability(&case, harness).await,
        Some(2) => deciding::preconditions(&case, harness).await,
        Some(3) => deciding::idempotency(&case, harness).await,
        Some(4) => deciding::idempotency_across_a_power_cut(&case, harness).await,
        Some(5) => applying::update(&case, harness).await,
        Some(6) => deciding::candidates(&case, harness).await,
        Some(7) => deciding::refusals(&case, harness).await,
        Some(8) => applying::concurrency(&case, harness).await,
        Some(9) => failing::unknown(&case, harness).await,
        Some(10) => failing::dropped(&case, harness).await,
        Some(11) => applying::barrier(&case, harness).await,
        _ => Err(case.broken("there is no such case".to_owned())),
    }
}
