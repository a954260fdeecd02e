//! `pin add --from` (reference/cluster-ctl.md#pinning-a-list).

use super::pin_options::add_options;
use crate::{
    cli::PinAddArgs,
    failure::Failure,
    pin_list::{Entries, entries},
    session::Session,
};
use cluster_client::{
    PinMode,
    api_types::{BulkChange, BulkOutcome, PinOptions, json},
};
use serde::Serialize;
use std::{
    fs::File,
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
};

/// Number of pins per request. Larger batches are no faster, and would update the progress line less often.
const PINS_PER_REQUEST: usize = 1000;

/// Pins every CID listed in the file `from`.
pub(super) async fn pin_many(session: &mut Session, from: &Path, args: &PinAddArgs) -> Result<(), Failure> {
    let reading = |error: io::Error| Failure::client("reading pins", format!("{}: {error}", from.display()));
    let options = add_options(args)?;
    let mut list = open(from).map_err(reading)?;
    let mut failures = Failures::new(from, args.failed.clone())?;
    let mut pinned = 0_u64;
    loop {
        let batch: io::Result<Vec<BulkChange>> = list.by_ref().take(PINS_PER_REQUEST).collect();
        let mut batch = batch.map_err(reading)?;
        if batch.is_empty() {
            break;
        }
        batch.iter_mut().for_each(|change| override_options(&mut change.options, &options));
        let mut outcomes = session.client.change(&batch).await?;
        let mut answered = 0;
        while let Some(outcome) = outcomes.next().await {
            let outcome = outcome?;
            // `outcome.line` is 1-based and relative to this batch.
            let line = usize::try_from(outcome.line).unwrap_or_default();
            let Some(change) = line.checked_sub(1).and_then(|at| batch.get(at)) else { break };
            answered = line;
            if outcome.code == 200 {
                pinned += 1;
            } else {
                failures.add(change, &outcome)?;
            }
        }
        for change in &batch[answered..] {
            let error = "the peer did not report an outcome".to_owned();
            failures.add(change, &BulkOutcome { error, ..BulkOutcome::default() })?;
        }
        session.output.progress().set_message(format!("{pinned} pinned, {} failed", failures.count));
    }
    session.output.object(&format!("pinned {pinned}, failed {}", failures.count))?;
    failures.finish()
}

fn open(from: &Path) -> io::Result<Entries> {
    if from == Path::new("-") { entries(io::stdin()) } else { entries(File::open(from)?) }
}

/// Overrides the options read from the list file with any options given as flags.
fn override_options(listed: &mut PinOptions, flags: &PinOptions) {
    if flags.replication_factor_min != 0 {
        listed.replication_factor_min = flags.replication_factor_min;
    }
    if flags.replication_factor_max != 0 {
        listed.replication_factor_max = flags.replication_factor_max;
    }
    if !flags.name.is_empty() {
        listed.name.clone_from(&flags.name);
    }
    if flags.mode == PinMode::Direct {
        listed.mode = PinMode::Direct;
    }
    if flags.user_allocations.is_some() {
        listed.user_allocations.clone_from(&flags.user_allocations);
    }
    if !flags.expire_at.is_zero() {
        listed.expire_at = flags.expire_at;
    }
    if let Some(metadata) = &flags.metadata {
        listed.metadata.get_or_insert_default().extend(metadata.clone());
    }
}

/// Writes the failed pins to a file, which can be given to `--from` again. The file is created when the first pin
/// fails.
struct Failures {
    path: PathBuf,
    file: Option<BufWriter<File>>,
    count: u64,
}

/// One failed pin, as written to the `--failed` file.
#[derive(Serialize)]
struct Failed<'a> {
    #[serde(flatten)]
    change: &'a BulkChange,
    error: &'a str,
}

impl Failures {
    fn new(from: &Path, path: Option<PathBuf>) -> Result<Self, Failure> {
        let path = path.unwrap_or_else(|| {
            let mut name = if from == Path::new("-") { "pins".into() } else { from.as_os_str().to_owned() };
            name.push(".failed");
            name.into()
        });
        let is_same =
            path.canonicalize().is_ok_and(|path| from.canonicalize().is_ok_and(|from| from == path));
        if is_same {
            let text = format!("{} is the list itself: name another file with --failed", path.display());
            return Err(Failure::client("writing the failed pins", text));
        }
        Ok(Self { path, file: None, count: 0 })
    }

    fn add(&mut self, change: &BulkChange, outcome: &BulkOutcome) -> Result<(), Failure> {
        let mut line = Vec::new();
        let written = json::to_line(&Failed { change, error: &outcome.error }, &mut line);
        written.map_err(|error| write_failure(&self.path, &error.into()))?;
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                let file = File::create(&self.path).map_err(|error| write_failure(&self.path, &error))?;
                none.insert(BufWriter::new(file))
            }
        };
        file.write_all(&line).map_err(|error| write_failure(&self.path, &error))?;
        self.count += 1;
        Ok(())
    }

    /// Flushes the file of failed pins. If any pin failed, returns an error containing the file's path.
    fn finish(mut self) -> Result<(), Failure> {
        let Some(file) = &mut self.file else { return Ok(()) };
        file.flush().map_err(|error| write_failure(&self.path, &error))?;
        let path = self.path.display();
        let text = format!(
            "{} failed; {path} lists them with the reasons, and can be given to --from again",
            self.count
        );
        Err(Failure::client("pinning", text))
    }
}

fn write_failure(path: &Path, error: &io::Error) -> Failure {
    Failure::client("writing the failed pins", format!("{}: {error}", path.display()))
}
