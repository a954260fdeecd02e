//! `cargo xtask test`: runs a tier of tests, and names what this machine lacks for it (docs/internals/contributing.md#tests).

mod needs;
mod nextest;
mod programs;
mod report;
mod tier;

use crate::{
    Result, bench,
    cargo::{self, ROOT, cargo, cargo_all_tiers, run_tool},
    fuzz, process,
};
use needs::Need;
use programs::TestProgram;
use report::Report;
use std::{
    collections::BTreeMap,
    path::Path,
    process::{Command, ExitCode},
};
use tier::{Tier, classify};

/// The simulators, each with its number of seeds in the gate.
const SIMULATORS: [(&str, &str); 8] = [
    ("crdt", "100"),
    ("raft", "60"),
    ("planner", "50"),
    ("operator", "18"),
    ("recovery", "14"),
    ("trust", "12"),
    ("placement", "8"),
    ("deletion", "12"),
];

/// The benchmarks that also check correctness at a size that no test reaches, each with its needs.
const CHECKING_BENCHMARKS: [(&str, &[&str]); 4] =
    [("sweep", &[]), ("names", &["kubo", "namespaces"]), ("rpc", &["kubo"]), ("node", &["kubo"])];

#[derive(clap::Args)]
#[command(
    after_help = "Exit status: 0 if all passed, 1 if something failed, 2 if the machine lacks something."
)]
pub(crate) struct Options {
    /// One or more, separated by commas
    #[arg(required = true, num_args = 1, value_delimiter = ',', action = clap::ArgAction::Set)]
    tiers: Vec<Tier>,
    /// Run only the tests whose names contain one of these
    filters: Vec<String>,
    /// As in .ci/run: run only a slice of soak, and accept the lack of what .ci/run cannot install
    #[arg(long)]
    gate: bool,
}

impl Options {
    fn includes(&self, tier: Tier) -> bool {
        self.tiers.contains(&tier) || self.tiers.contains(&Tier::All)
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
    run_tests(options, &mut report)?;
    if options.includes(Tier::E2e) && options.matches("playwright") {
        report.step("playwright", &["node", "browser"], run_playwright)?;
    }
    if options.includes(Tier::Soak) {
        run_soak_tools(options, &mut report)?;
    }
    report.finish(options.gate)
}

/// Chromium drops its requests when any address of the machine changes, as when the network of another test goes away. So it gets
/// a network of its own where that is possible.
fn run_playwright() -> Result<()> {
    let can_isolate = Need::all_named(&["namespaces"])?.iter().all(|need| need.is_met());
    let script = if can_isolate { "unshare -rn sh -c 'ip link set lo up && npm test'" } else { "npm test" };
    process::run(
        Command::new("sh")
            .args(["-c", script])
            .current_dir(Path::new(ROOT).join("tests/ui"))
            .env("SUITE_BIN_DIR", cargo::target()?.join("debug")),
    )
}

/// Runs the `#[test]` functions of the tiers e2e and interop in one pool, and then those of soak.
fn run_tests(options: &Options, report: &mut Report) -> Result<()> {
    let tiers = [Tier::E2e, Tier::Interop, Tier::Soak];
    let tiers = Vec::from_iter(
        tiers.into_iter().filter(|tier| options.includes(*tier) && !(*tier == Tier::Soak && options.gate)),
    );
    if tiers.is_empty() {
        return Ok(());
    }
    let mut pooled = Vec::new();
    let mut soak = BTreeMap::<_, Vec<_>>::new();
    for program in TestProgram::build()? {
        for (name, reason) in program.tests(&options.filters)? {
            match classify(&program.package, &reason).map_err(|error| format!("{name}: {error}"))? {
                Some((tier, needs)) if tiers.contains(&tier) && report.can_run(&name, &needs) => match tier {
                    Tier::Soak => soak.entry(program.name.clone()).or_default().push(name),
                    _ => pooled.push(name),
                },
                _ => {}
            }
        }
    }
    if !pooled.is_empty() {
        report.step(&format!("{} tests", pooled.len()), &["nextest"], || nextest::run(&pooled))?;
    }
    for (program, tests) in soak {
        let mut command = cargo_all_tiers(&["test", "--release", "--workspace", "--test", &program]);
        // Each of these tests loads the whole machine.
        command.args(["--", "--nocapture", "--test-threads=1", "--include-ignored", "--exact"]).args(&tests);
        report.step(&format!("{program} ({} tests)", tests.len()), &[], || process::run(&mut command))?;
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
            step(&format!("bench {name}"), needs, &|| process::run(&mut bench::command(name, "release")?))?;
        }
        // The tier e2e has short runs of these two.
        step("powercut", &["strace"], &|| run_tool("powercut", false, &[""; 0]))?;
        step("raft-storm", &["root"], &|| run_tool("raft-storm", false, &[""; 0]))?;
        // This compiles the workspace again. The tier e2e mutates the seeds without coverage guidance.
        step("fuzz", &["c++"], &|| fuzz::run(&fuzz::Options { seconds: 60, only: Vec::new() }))?;
    }
    Ok(())
}
