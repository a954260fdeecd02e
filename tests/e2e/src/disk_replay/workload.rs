//! The interface between the power-cut simulation and the program under test.

use super::{judge::State, operation::Operation, recorder::Running, recording::Recording};
use std::{path::Path, process::Command};

/// Describes how to run a program that stores keys and values in a folder, put it under load, and read its data back.
pub trait Workload {
    /// Returns the workload's name, for reports.
    fn name(&self) -> String;

    /// Prepares the folder `root` before the program first starts, and returns the initial keys and values, which are
    /// assumed to be durable. `round` is the index of the recording, so that a workload can start some recordings with
    /// an empty folder and others with existing data.
    ///
    /// # Errors
    /// If the folder cannot be prepared.
    fn prepare(&self, root: &Path, round: usize, seed: u64) -> anyhow::Result<State>;

    /// Returns the command that runs the program on `root`. Its input and output are piped.
    ///
    /// # Errors
    /// If the command cannot be put together, for instance because no port is free.
    fn command(&self, root: &Path) -> anyhow::Result<Command>;

    /// Puts load on the running program and waits for the answers.
    ///
    /// # Errors
    /// If the program fails under the load.
    fn drive(&self, program: &mut Running, seed: u64) -> anyhow::Result<()>;

    /// Extracts the client operations and the program's responses from the recorded pipe and socket traffic.
    ///
    /// # Errors
    /// If the communication cannot be understood.
    fn operations(&self, recording: &Recording) -> anyhow::Result<Vec<Operation>>;

    /// Restarts the program on `root`, the folder left by a power cut, and returns all its keys and values. Also checks
    /// any invariants specific to this workload.
    ///
    /// # Errors
    /// If the program does not start, or an invariant is violated. The message appears in the failure report.
    fn read_back(&self, root: &Path) -> anyhow::Result<State>;
}
