//! `cargo full-check`: runs all tests, also the ignored ones and the long suites, and says what this machine lacks for the
//! rest (docs/contributing.md#tests).

mod ignored;
mod needs;

use ignored::Ignored;
use needs::Need;
use std::{
    collections::BTreeMap,
    env,
    process::{Command, ExitCode, Stdio},
};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

const USAGE: &str = "usage: cargo full-check [--gate]

Runs all tests that this machine can run, and the long suites. That takes hours.
Exit status: 0 if all passed, 1 if something failed, 2 if the machine lacks something.

--gate   runs only the ignored tests that need a tool or a permission. It fails for a lack only if .ci/run should have
         installed the tool";

/// The long suites that are programs, each with its needs.
const PROGRAMS: [(&str, &[&str]); 8] = [
    ("simulate", &[]),
    ("simulate-raft", &[]),
    ("simulate-planner", &[]),
    ("simulate-operator", &[]),
    ("defects", &[]),
    ("powercut", &["strace"]),
    ("raft-storm", &["root"]),
    ("fuzz-all", &[]),
];

/// All test programs, with the features that `cargo test --workspace` gives them, so that nothing is built again.
const TESTS: [&str; 5] = ["test", "--workspace", "--tests", "--no-fail-fast", "--"];

#[derive(Default)]
struct Check {
    /// For each need that was looked for: `None` if it is met, and otherwise what could not run.
    needs: BTreeMap<&'static Need, Option<Vec<String>>>,
    failed: Vec<String>,
}

fn cargo(arguments: &[&str]) -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments).current_dir(ROOT);
    // `cargo run` describes this package in variables. Build scripts that watch them would run again.
    for (name, _) in env::vars_os() {
        if name
            .to_str()
            .is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_"))
        {
            command.env_remove(name);
        }
    }
    command
}

fn printed_by(command: &mut Command) -> Result<String, String> {
    let output =
        command.stderr(Stdio::piped()).output().map_err(|error| format!("cannot run cargo: {error}"))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

fn find_ignored() -> Result<Vec<Ignored>, String> {
    let listed = printed_by(cargo(&TESTS).args(["--list", "--ignored"]))?;
    // A list has no reasons. They are printed by a run that leaves these tests out.
    let names = listed.lines().filter_map(|line| line.strip_suffix(": test"));
    ignored::read(&printed_by(cargo(&TESTS).arg("--exact").args(names))?)
}

impl Check {
    fn can_run(&mut self, what: &str, needs: &[&'static Need]) -> bool {
        let mut can = true;
        for need in needs {
            if let Some(left_out) = self.needs.entry(need).or_insert_with(|| (!need.is_met()).then(Vec::new))
            {
                left_out.push(what.to_owned());
                can = false;
            }
        }
        can
    }

    fn run(&mut self, what: &str, command: &mut Command) {
        println!("=== {what}");
        if !command.status().is_ok_and(|status| status.success()) {
            self.failed.push(what.to_owned());
        }
    }

    fn run_all(&mut self, is_gate: bool) -> Result<(), String> {
        if !is_gate {
            self.run("cargo test --workspace", &mut cargo(&["test", "--workspace", "--no-fail-fast"]));
        }
        let (mut tests, mut suites) = (Vec::new(), Vec::new());
        for ignored in find_ignored()? {
            match ignored {
                Ignored::Needy { test, needs } if self.can_run(&test, &needs) => tests.push(test),
                Ignored::Slow { test } if !is_gate => tests.push(test),
                Ignored::Suite { alias } if !is_gate => suites.push(alias),
                _ => {}
            }
        }
        if !tests.is_empty() {
            let what = format!("{} ignored tests", tests.len());
            self.run(&what, cargo(&TESTS).args(["--ignored", "--exact"]).args(&tests));
        }
        for (alias, needs) in PROGRAMS.into_iter().filter(|_| !is_gate) {
            let needs = needs.iter().map(|name| Need::named(name)).collect::<Result<Vec<_>, _>>()?;
            suites.extend(self.can_run(&format!("cargo {alias}"), &needs).then(|| alias.to_owned()));
        }
        if !is_gate && self.can_run("the web page", &[Need::named("node")?, Need::named("browser")?]) {
            self.run(
                "the web page",
                Command::new("npm").args(["--prefix", "tests/ui", "test"]).current_dir(ROOT),
            );
        }
        suites.iter().for_each(|alias| self.run(&format!("cargo {alias}"), &mut cargo(&[alias])));
        Ok(())
    }

    fn report(&self, is_gate: bool) -> ExitCode {
        let lacking =
            Vec::from_iter(self.needs.iter().filter_map(|(need, left_out)| Some((need, left_out.as_ref()?))));
        for (need, left_out) in &lacking {
            println!("not run for lack of {}:\n  {}", need.remedy, left_out.join("\n  "));
        }
        self.failed.iter().for_each(|what| println!("FAILED: {what}"));
        if !self.failed.is_empty() {
            return ExitCode::FAILURE;
        }
        println!("all that ran has passed");
        ExitCode::from(if lacking.iter().any(|(need, _)| !is_gate || need.is_in_gate) { 2 } else { 0 })
    }
}

fn main() -> ExitCode {
    let is_gate = match &Vec::from_iter(env::args().skip(1))[..] {
        [] => false,
        [flag] if flag == "--gate" => true,
        [flag] if flag == "--help" || flag == "-h" => {
            println!("{USAGE}");
            return ExitCode::SUCCESS;
        }
        _ => {
            eprintln!("{USAGE}");
            return ExitCode::FAILURE;
        }
    };
    let mut check = Check::default();
    if let Err(error) = check.run_all(is_gate) {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    check.report(is_gate)
}
