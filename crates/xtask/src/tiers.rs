//! `cargo xtask test`: runs a tier of tests, and names what this machine lacks for it (docs/contributing.md#tests).

mod needs;
mod programs;
mod report;
mod tier;

use crate::{
    Result, bench,
    cargo::{self, ROOT, cargo, run_tool},
    fuzz, process,
};
use programs::TestProgram;
use report::Report;
use std::{
    path::Path,
    process::{Command, ExitCode},
};
use tier::{Tier, classify};

/// The simulators, each with its number of seeds in the gate.
const SIMULATORS: [(&str, &str); 5] =
    [("crdt", "300"), ("raft", "200"), ("planner", "100"), ("operator", "40"), ("recovery", "14")];

/// The benchmarks that also check correctness at a size that no test reaches, each with its needs.
const CHECKING_BENCHMARKS: [(&str, &[&str]); 4] =
    [("sweep", &[]), ("names", &["kubo", "namespaces"]), ("rpc", &["kubo"]), ("node", &["kubo"])];

#[derive(clap::Args)]
#[command(
    after_help = "Exit status: 0 if all passed, 1 if something failed, 2 if the machine lacks something."
)]
pub(crate) struct Options {
    tier: Tier,
    /// Run only the tests whose names contain one of these
    filters: Vec<String>,
    /// As in .ci/run: run only a slice of soak, and accept the lack of what .ci/run cannot install
    #[arg(long)]
    gate: bool,
}

impl Options {
    fn includes(&self, tier: Tier) -> bool {
        self.tier == tier || self.tier == Tier::All
    }

    fn matches(&self, name: &str) -> bool {
        self.filters.is_empty() || self.filters.iter().any(|filter| name.contains(filter))
    }
}

pub(crate) fn run(options: &Options) -> Result<ExitCode> {
    let mut report = Report::default();
    if options.includes(Tier::Default) {
        let mut command = cargo(&["test", "--workspace", "--no-fail-fast", "--"]);
        report.step("cargo test --workspace", &[], || process::run(command.args(&options.filters)))?;
    }
    for tier in [Tier::E2e, Tier::Interop, Tier::Soak] {
        if options.includes(tier) && !(tier == Tier::Soak && options.gate) {
            run_tests(tier, &options.filters, &mut report)?;
        }
    }
    if options.includes(Tier::E2e) && options.matches("playwright") {
        let mut npm = Command::new("npm");
        npm.arg("test")
            .current_dir(Path::new(ROOT).join("tests/ui"))
            .env("SUITE_BIN_DIR", cargo::target()?.join("debug"));
        report.step("playwright", &["node", "browser"], || process::run(&mut npm))?;
    }
    if options.includes(Tier::Soak) {
        run_soak_tools(options, &mut report)?;
    }
    report.finish(options.gate)
}

/// Runs the `#[test]` functions of a tier.
fn run_tests(tier: Tier, filters: &[String], report: &mut Report) -> Result<()> {
    let mut programs = TestProgram::build()?;
    programs.sort_by(|one, other| one.name.cmp(&other.name));
    let folder = cargo::target()?.join("debug");
    for program in programs {
        let mut selected = Vec::new();
        for (name, reason) in program.tests(filters)? {
            let class = classify(&program.package, &reason).map_err(|error| format!("{name}: {error}"))?;
            if class.is_some_and(|(its_tier, needs)| its_tier == tier && report.can_run(&name, &needs)) {
                selected.push(name);
            }
        }
        if selected.is_empty() {
            continue;
        }
        let mut command = if tier == Tier::Soak {
            let mut command =
                cargo(&["test", "--release", "--workspace", "--features=all-tiers", "--test", &program.name]);
            // Each of these tests loads the whole machine.
            command.args(["--", "--nocapture", "--test-threads=1"]);
            command
        } else {
            let mut command = program.command();
            // Otherwise each test that runs in a process of its own would call Cargo.
            command.env("SUITE_BIN_DIR", &folder);
            command
        };
        command.args(["--include-ignored", "--exact"]).args(&selected);
        report.step(&format!("{} ({} tests)", program.name, selected.len()), &[], || {
            process::run(&mut command)
        })?;
    }
    Ok(())
}

fn run_soak_tools(options: &Options, report: &mut Report) -> Result<()> {
    let mut step = |what: &str, needs: &[&str], run: &dyn Fn() -> Result<()>| {
        if options.matches(what) { report.step(what, needs, run) } else { Ok(()) }
    };
    for (name, seeds) in SIMULATORS {
        let arguments = if options.gate { vec![name, "--seeds", seeds] } else { vec![name] };
        step(&format!("simulate {name}"), &[], &|| run_tool("simulate", !options.gate, &arguments))?;
    }
    if !options.gate {
        step("simulate defects", &[], &|| run_tool("simulate", false, &["defects"]))?;
        for (name, needs) in CHECKING_BENCHMARKS {
            step(&format!("bench {name}"), needs, &|| bench::run_one(name, "release", &[]))?;
        }
        // The tier e2e has short runs of these two.
        step("powercut", &["strace"], &|| run_tool("powercut", false, &[""; 0]))?;
        step("raft-storm", &["root"], &|| run_tool("raft-storm", false, &[""; 0]))?;
    }
    let fuzzing = fuzz::Options { seconds: if options.gate { 5 } else { 60 }, only: Vec::new() };
    step("fuzz", &["c++"], &|| fuzz::run(&fuzzing))
}
