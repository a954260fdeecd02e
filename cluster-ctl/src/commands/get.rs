//! The `get` command, which downloads files and folders (reference/cluster-ctl.md#get).

use crate::{
    descriptors::is_descriptor, failure::Failure, global_flags::seconds_or_duration, output::Output,
    parse::parse_path, platform, session::Session, text::plain,
};
use clap::Args;
use cluster_transfer::{Download, DownloadError, DownloadEvent, Transfer};
use indicatif::BinaryBytes;
use std::{
    fs::File,
    io::{self, Write},
    path::{Path, PathBuf},
    time::Duration,
};

/// Flags of `get`.
#[derive(Debug, Args)]
pub(crate) struct GetArgs {
    /// What to fetch
    #[arg(value_name = "CID[/path]|link")]
    path: String,
    /// Where to write it; an existing folder is filled; - for standard output [default: the last part of the path]
    #[arg(short = 'o', long, value_name = "path")]
    output: Option<PathBuf>,
    /// Write a CAR file with all its blocks
    #[arg(long)]
    car: bool,
    /// Replace existing files, and begin even if the disk seems too small
    #[arg(long)]
    force: bool,
    /// How long to retry after the connection is lost, in seconds or as a duration; 0 means not at all
    #[arg(long, value_name = "duration", default_value = "5m", value_parser = seconds_or_duration)]
    retry_for: Duration,
}

pub(super) async fn get(session: &mut Session, args: &GetArgs) -> Result<(), Failure> {
    let mut download = Download::new(parse_path(&args.path)?);
    download.as_car = args.car;
    download.force = args.force;
    download.retry_for = args.retry_for;
    fetch(session, download, args.output.as_deref()).await.map_err(|error| match error {
        DownloadError::Client(error) if args.output.as_deref().is_some_and(is_stdout) => {
            Failure::Download(error)
        }
        DownloadError::Client(error) => Failure::Call(error),
        DownloadError::Writer(error) => Failure::Output(error),
        error => Failure::client("getting", plain(&explain(&error))),
    })
}

async fn fetch(session: &mut Session, download: Download, path: Option<&Path>) -> Result<(), DownloadError> {
    let Session { client, output } = session;
    let name = download.file_name()?;
    if let Some(path) = path
        && let Some(stream) =
            open_stream(path).map_err(|error| DownloadError::Write { path: path.to_owned(), error })?
    {
        let mut transfer = download.to_writer(client, stream);
        show_all(&mut transfer, output).await;
        return transfer.await;
    }
    let mut transfer = download.to_disk(client, path.unwrap_or(Path::new(&name)));
    if let Err(signal) = platform::until_signal(show_all(&mut transfer, output)).await {
        // These say how to resume.
        transfer.cancel().into_iter().for_each(|event| show(event, output));
        signal.end_program();
    }
    let downloaded = transfer.await?;
    output.progress().end();
    output.note(&format!("wrote {}, verified", downloaded.path.display()));
    Ok(())
}

fn is_stdout(path: &Path) -> bool {
    path == Path::new("-") || path == Path::new("/dev/stdout")
}

/// Opens `path` if it is something to write into, and not to replace.
fn open_stream(path: &Path) -> io::Result<Option<Box<dyn Write + Send>>> {
    if is_stdout(path) {
        return Ok(Some(Box::new(io::stdout())));
    }
    let Ok(kind) = path.metadata().map(|found| found.file_type()) else { return Ok(None) };
    if platform::is_pipe(kind)
        || platform::is_character_device(kind)
        || (kind.is_file() && is_descriptor(path))
    {
        return Ok(Some(Box::new(File::options().append(true).open(path)?)));
    }
    Ok(None)
}

async fn show_all<T>(transfer: &mut Transfer<DownloadEvent, T>, output: &mut Output) {
    while let Some(event) = transfer.next_event().await {
        show(event, output);
    }
}

fn show(event: DownloadEvent, output: &mut Output) {
    let note = match event {
        DownloadEvent::Received(bytes) => return output.progress().set_downloaded(bytes),
        DownloadEvent::Resolved { name, cid } => {
            format!("the peer says that {name} is {cid}; what is fetched is checked against that CID")
        }
        DownloadEvent::Resumed(bytes) => {
            format!("resuming: {} were already there, verified", BinaryBytes(bytes))
        }
        DownloadEvent::Interrupted(error) => format!("the download was interrupted, and is retried: {error}"),
        DownloadEvent::AttributesRefused { path, error } => {
            format!(
                "warning: not all permissions and times could be set, such as of {}: {error}",
                path.display()
            )
        }
        DownloadEvent::SetIdDropped(path) => {
            format!("warning: files do not get set-user-ID or set-group-ID back, such as {}", path.display())
        }
        DownloadEvent::LeftUnfinished(folders) => {
            let folders = Vec::from_iter(folders.iter().map(|folder| folder.display().to_string()));
            format!("repeat the command to resume, or remove {}", folders.join(" and "))
        }
        _ => return,
    };
    output.note(&note);
}

/// Adds the flag that helps.
fn explain(error: &DownloadError) -> String {
    match error {
        DownloadError::NotFiles(_) | DownloadError::BadName { .. } | DownloadError::RepeatedName { .. } => {
            format!("{error}. --car takes any content")
        }
        DownloadError::Exists(_) => format!("{error}: give another path with -o, or replace it with --force"),
        DownloadError::NeverReplaced(_) => format!("{error}: give another path with -o"),
        DownloadError::NoSpace { bytes, folder, free } => format!(
            "it has {}, and the disk of {} has only {} free. --force tries anyway",
            BinaryBytes(*bytes),
            folder.display(),
            BinaryBytes(*free)
        ),
        _ => error.to_string(),
    }
}
