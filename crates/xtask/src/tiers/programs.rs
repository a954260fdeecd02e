//! Builds the test programs, and lists their tests.

use crate::{Result, cargo::cargo_all_tiers, process::output};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// A compiled test program.
pub(super) struct TestProgram {
    pub(super) name: String,
    /// The folder of its package.
    pub(super) package: PathBuf,
    executable: PathBuf,
}

impl TestProgram {
    /// Builds the test programs of all tiers, and with them the three programs.
    pub(super) fn build() -> Result<Vec<Self>> {
        // Without `--workspace`, the libraries would get other features, and be built again.
        let mut build = cargo_all_tiers(&["test", "--no-run", "--locked", "--workspace", "--lib", "--tests"]);
        build.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit());
        Ok(output(&mut build)?.lines().filter_map(Self::from_message).collect())
    }

    fn from_message(line: &str) -> Option<Self> {
        let message =
            serde_json::from_str::<Value>(line).ok().filter(|message| message["profile"]["test"] == true)?;
        Some(Self {
            name: message["target"]["name"].as_str()?.to_owned(),
            package: Path::new(message["manifest_path"].as_str()?).parent()?.to_owned(),
            executable: message["executable"].as_str()?.into(),
        })
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command.current_dir(&self.package);
        command
    }

    /// Returns the tests that match one of the `filters`, each with the reason in its `#[ignore]`, or with "".
    pub(super) fn tests(&self, filters: &[String]) -> Result<BTreeMap<String, String>> {
        let list = |flags: &[&str]| -> Result<Vec<String>> {
            let listed = output(self.command().args(flags).args(filters))?;
            Ok(listed.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
        };
        let mut tests = BTreeMap::from_iter(list(&["--list"])?.into_iter().map(|name| (name, String::new())));
        let ignored = list(&["--list", "--ignored"])?;
        if !ignored.is_empty() {
            // A list has no reasons. They are printed by a run that skips these tests.
            let skipped = output(self.command().arg("--exact").args(&ignored))?;
            for name in ignored {
                let start = format!("test {name} ... ignored, ");
                let reason = skipped.lines().find_map(|line| line.strip_prefix(&start));
                let reason = reason.ok_or_else(|| format!("{name} is ignored without a reason"))?;
                tests.insert(name, reason.to_owned());
            }
        }
        Ok(tests)
    }
}
