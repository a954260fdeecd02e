//! What has failed, and what could not run on this machine.

use super::needs::Need;
use crate::Result;
use std::{collections::BTreeMap, process::ExitCode, time::Instant};

/// More skipped tests than this are only counted.
const LISTED: usize = 30;

#[derive(Default)]
pub(super) struct Report {
    /// For each need that was probed: `None` if it is met, and otherwise what was skipped.
    needs: BTreeMap<&'static Need, Option<Vec<String>>>,
    steps: Vec<String>,
    has_failed: bool,
}

impl Report {
    /// Returns whether all `needs` are met. Otherwise records `what` as skipped.
    pub(super) fn can_run(&mut self, what: &str, needs: &[&'static Need]) -> bool {
        let mut can = true;
        for need in needs {
            if let Some(skipped) = self.needs.entry(need).or_insert_with(|| (!need.is_met()).then(Vec::new)) {
                skipped.push(what.to_owned());
                can = false;
            }
        }
        can
    }

    /// Runs a step if its needs are met. A failure is recorded, and does not stop later steps.
    pub(super) fn step(
        &mut self,
        what: &str,
        needs: &[&str],
        run: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        if self.can_run(what, &Need::all_named(needs)?) {
            println!("=== {what}");
            let began = Instant::now();
            let has_failed = run().inspect_err(|error| eprintln!("error: {error}")).is_err();
            let verdict = if has_failed { "FAILED" } else { "passed" };
            self.steps.push(format!("{verdict}: {what}, {} s", began.elapsed().as_secs()));
            self.has_failed |= has_failed;
        }
        Ok(())
    }

    pub(super) fn finish(&self, is_gate: bool) -> Result<ExitCode> {
        let lacking =
            Vec::from_iter(self.needs.iter().filter_map(|(need, skipped)| Some((need, skipped.as_ref()?))));
        if lacking.is_empty() && self.steps.is_empty() {
            return Err("no test of this tier matches".into());
        }
        println!("=== summary");
        for (need, skipped) in &lacking {
            println!("{} not run for lack of {}", skipped.len(), need.remedy);
            if skipped.len() <= LISTED {
                println!("  {}", skipped.join("\n  "));
            }
        }
        self.steps.iter().for_each(|step| println!("{step}"));
        let is_incomplete = lacking.iter().any(|(need, _)| !is_gate || need.is_in_gate);
        Ok(ExitCode::from(match (self.has_failed, is_incomplete) {
            (true, _) => 1,
            (false, true) => 2,
            (false, false) => 0,
        }))
    }
}
