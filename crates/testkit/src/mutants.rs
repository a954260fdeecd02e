//! Mutation tests: each runs a simulation of the production code with one deliberate defect, and the simulation must
//! notice the defect.

use crate::seeds::FailedSeed;
use anyhow::{Context, Result, bail};
use cluster_core::mutate::Defect;
use std::{
    path::Path,
    process::{Command, ExitCode},
};

/// Runs a simulation with each of these defects, and panics if one of them is not caught. `program` is the path of the
/// simulation's program, and `first` the first seed to try.
pub fn check_caught(program: &str, defects: &[&str], first: u64) {
    let mut command = Command::new(program);
    command.args(["--mutations", "--only", &defects.join(","), "--first", &first.to_string()]);
    command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.."));
    let output = command.output().unwrap_or_else(|error| panic!("{program} does not run: {error}"));
    let (shown, errors) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    let all = format!("{0} of {0} defects caught", defects.len());
    assert!(output.status.success() && shown.contains(&all), "{shown}{errors}");
    println!("{shown}");
}

/// Options for a mutation test: which defects to inject, and how many simulation seeds to run for each.
#[derive(Debug)]
pub struct Hunt<'a> {
    /// All known defects.
    pub all: &'a [Defect],
    /// The names of the defects to try; all if empty.
    pub only: &'a [String],
    /// The first seed.
    pub first: u64,
    /// How many seeds are tried for each defect before it counts as not caught.
    pub seeds: u64,
}

impl Hunt<'_> {
    fn chosen(&self) -> Result<Vec<Defect>> {
        if self.only.is_empty() {
            return Ok(self.all.to_vec());
        }
        let find = |name: &String| {
            let found = self.all.iter().copied().find(|defect| defect.name() == name);
            found.with_context(|| format!("there is no defect named {name}"))
        };
        self.only.iter().map(find).collect()
    }

    /// Enables each defect in turn, and runs seeds until the simulation catches the defect or the seeds run out.
    ///
    /// # Errors
    /// If a defect is not caught.
    pub fn run<S>(&self, play: impl Fn(std::ops::Range<u64>) -> Result<S, FailedSeed>) -> Result<ExitCode> {
        // Silence panic messages. Panics are expected here, and count as catching the defect.
        std::panic::set_hook(Box::new(|_| {}));
        let mut survivors = Vec::new();
        let all = self.chosen()?;
        for defect in &all {
            cluster_core::mutate::select(Some(*defect));
            match play(self.first..self.first + self.seeds) {
                Err(FailedSeed { seed, reason }) => {
                    let reason = reason.lines().last().unwrap_or_default();
                    println!("{:26} caught by seed {seed}: {reason}", defect.name());
                }
                Ok(_) => {
                    println!("{:26} SURVIVES {} seeds", defect.name(), self.seeds);
                    survivors.push(defect.name());
                }
            }
        }
        cluster_core::mutate::select(None);
        println!("{} of {} defects caught", all.len() - survivors.len(), all.len());
        if !survivors.is_empty() {
            bail!("not caught: {}", survivors.join(", "));
        }
        Ok(ExitCode::SUCCESS)
    }
}
