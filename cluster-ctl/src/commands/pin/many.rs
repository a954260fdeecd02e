//! `pin add --from` (reference/cluster-ctl.md#pinning-a-list).

use super::{
    add::{PinAddArgs, add_options},
    pin_list::{Entry, Listed, open},
};
use crate::{descriptors::is_descriptor, failure::Failure, pin_options::report_dropped, session::Session};
use cluster_client::{
    ClientError, IpfsPath, PinMode,
    api_types::{BulkChange, PinOptions, json},
};
use cluster_runtime::{OldFile, make_way_for_output};
use futures_util::{StreamExt, stream};
use serde::Serialize;
use std::{
    fs::File,
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
};

/// Number of pins per request. Larger batches are no faster, and would update the progress line less often.
const PINS_PER_REQUEST: usize = 1000;

/// Number of paths that the peer resolves at once, so that one whose content is far away does not hold up the others.
const PATHS_AT_ONCE: usize = 16;

/// Pins every CID listed in the file `from`.
pub(super) async fn pin_many(session: &mut Session, from: &Path, args: &PinAddArgs) -> Result<(), Failure> {
    let reading = |error: io::Error| Failure::client("reading pins", format!("{}: {error}", from.display()));
    let options = add_options(&session.client, args).await?;
    let mut list = open(from).map_err(reading)?;
    let mut failures = Failures::new(from, args.failed.clone())?;
    let mut pinned = 0_u64;
    let mut skipped = 0_u64;
    loop {
        let entries: io::Result<Vec<Entry>> = list.by_ref().take(PINS_PER_REQUEST).collect();
        let entries = entries.map_err(reading)?;
        if entries.is_empty() {
            break;
        }
        let mut cids = Vec::new();
        let mut paths = Vec::new();
        for entry in entries {
            match entry {
                Entry::Note(note) => session.output.note(&format!("{}: {note}", from.display())),
                Entry::Pin(mut listed) => {
                    override_options(&mut listed.change.options, &options);
                    // The peer takes a date in an export for an old one, which it may postpone.
                    if options.expire_in.is_some() || (listed.is_exported && !options.expire_at.is_zero()) {
                        listed.change.expire_in = Some(args.expire_in.clone());
                    }
                    match path_of(&listed.change) {
                        Some(path) => paths.push((path, *listed)),
                        None => cids.push(*listed),
                    }
                }
            }
        }
        pinned += pin_cids(session, cids, &mut skipped, &mut failures).await?;
        pinned += pin_paths(session, &paths, &mut failures).await?;
        session.output.progress().set_message(format!("{pinned} pinned, {} failed", failures.count));
    }
    if skipped > 0 {
        session.output.note(&format!("skipped {skipped} that the export has only for tenants, names or MFS"));
    }
    session.output.object(&format!("pinned {pinned}, failed {}", failures.count))?;
    failures.finish()
}

/// Pins `batch` in one request. Returns how many pins succeeded.
async fn pin_cids(
    session: &mut Session,
    batch: Vec<Listed>,
    skipped: &mut u64,
    failures: &mut Failures,
) -> Result<u64, Failure> {
    if batch.is_empty() {
        return Ok(0);
    }
    let is_export = batch.iter().all(|pin| pin.is_exported);
    let (lines, batch): (Vec<_>, Vec<_>) = batch.into_iter().map(|pin| (pin.line, pin.change)).unzip();
    let mut outcomes = if is_export {
        session.client.pin_exported(&batch).await?
    } else {
        session.client.replace_pins(&batch).await?
    };
    let mut answered = 0;
    let mut pinned = 0;
    while let Some(outcome) = outcomes.next().await {
        let outcome = outcome?;
        // `outcome.line` is 1-based and relative to this batch.
        let number = usize::try_from(outcome.line).unwrap_or_default();
        let Some(at) = number.checked_sub(1).filter(|at| *at < batch.len()) else { break };
        answered = number;
        if outcome.code == 200 {
            pinned += 1;
            report_dropped(&mut session.output, &batch[at].cid, &outcome.dropped);
        } else if outcome.code == 204 {
            *skipped += 1;
        } else {
            failures.add(&batch[at], lines[at], &outcome.error)?;
        }
    }
    for (change, line) in batch.iter().zip(lines).skip(answered) {
        failures.add(change, line, "the peer did not report an outcome")?;
    }
    Ok(pinned)
}

/// Pins paths, which a request with many changes cannot have. Returns how many pins succeeded.
async fn pin_paths(
    Session { client, output }: &mut Session,
    paths: &[(IpfsPath, Listed)],
    failures: &mut Failures,
) -> Result<u64, Failure> {
    let mut outcomes = stream::iter(paths)
        .map(async |(path, listed)| (listed, client.replace_pin(path, &listed.change.options).await))
        .buffered(PATHS_AT_ONCE);
    let mut pinned = 0;
    while let Some((listed, outcome)) = outcomes.next().await {
        match outcome {
            Ok(stored) => {
                pinned += 1;
                report_dropped(output, &stored.pin.cid, &stored.dropped);
            }
            Err(ClientError::Server(error)) if ![401, 403].contains(&error.code) => {
                failures.add(&listed.change, listed.line, &error.message)?;
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(pinned)
}

/// Returns the path that `change` has in place of a CID, unless the change is more than a pin with options.
fn path_of(change: &BulkChange) -> Option<IpfsPath> {
    let path = IpfsPath::parse(&change.cid).ok()?;
    let plain =
        BulkChange { cid: change.cid.clone(), options: change.options.clone(), ..BulkChange::default() };
    (plain == *change).then_some(path)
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
        listed.expire_in = flags.expire_in;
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
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<u64>,
    error: &'a str,
}

impl Failures {
    fn new(from: &Path, path: Option<PathBuf>) -> Result<Self, Failure> {
        let path = path.unwrap_or_else(|| {
            let mut name = if from.is_file() && !is_descriptor(from) {
                from.as_os_str().to_owned()
            } else {
                "pins".into()
            };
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

    fn add(&mut self, change: &BulkChange, line: Option<u64>, error: &str) -> Result<(), Failure> {
        let mut text = Vec::new();
        let written = json::to_line(&Failed { change, line, error }, &mut text);
        written.map_err(|error| write_failure(&self.path, &error.into()))?;
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                let is_report = |text: &str| text.starts_with("{\"op\":") && text.contains("\"error\":");
                let file = make_way_for_output(&self.path, |old| OldFile::of_report(old, is_report))
                    .and_then(|()| File::create(&self.path))
                    .map_err(|error| write_failure(&self.path, &error))?;
                none.insert(BufWriter::new(file))
            }
        };
        file.write_all(&text).map_err(|error| write_failure(&self.path, &error))?;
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
