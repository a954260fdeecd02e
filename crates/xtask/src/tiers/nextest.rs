//! Runs tests with cargo-nextest, which schedules them by the weights in `.config/nextest.toml`.

use crate::{
    Result,
    cargo::{self, cargo_all_tiers},
    process,
};
use std::fs;

/// Runs the tests with these names, ignored or not. If one fails, the logs of all peers stay.
pub(super) fn run(tests: &[String]) -> Result<()> {
    let target = cargo::target()?;
    // Another run may be going on.
    let logs = target.join("test-logs").join(std::process::id().to_string());
    // The same targets as in `TestProgram::build`, so that nothing is built again.
    let mut command = cargo_all_tiers(&["nextest", "run", "--locked", "--workspace", "--lib", "--tests"]);
    // Otherwise each test would call Cargo.
    command.env("SUITE_BIN_DIR", target.join("debug")).env("CLUSTER_TEST_LOGS", &logs);
    process::run(command.args(["--run-ignored=all", "--", "--exact"]).args(tests))
        .map_err(|error| format!("{error}. The logs of the peers are in {}", logs.display()))?;
    _ = fs::remove_dir_all(&logs);
    Ok(())
}
