//! What `add` and `publish` share: the flags of an upload, and how its events and errors are shown.

use crate::{failure::Failure, global_flags::seconds_or_duration, output::Output, platform, text::plain};
use clap::Args;
use cluster_transfer::{
    Hidden, LeftOut, Source, Unfit, UnfitEntries, UnfitEntry, Upload, UploadError, UploadEvent,
};
use std::{path::Path, time::Duration};

/// Below the user's cache folder.
const CACHE_FOLDER: &str = "ipfs-cluster-ctl/uploads";

/// Flags about how the content travels.
#[derive(Debug, Clone, Copy, Args)]
pub(super) struct TransferArgs {
    /// Read and send everything, also what is cached or in the cluster already
    #[arg(long)]
    pub(super) full: bool,
    /// How long to retry after a peer is lost, in seconds or as a duration; 0 means not at all
    #[arg(long, value_name = "duration", default_value = "1m", value_parser = seconds_or_duration)]
    retry_for: Duration,
}

impl TransferArgs {
    pub(super) fn upload(&self, sources: Vec<Source>) -> Upload {
        let mut upload = Upload::new(sources);
        upload.is_full = self.full;
        upload.retry_for = self.retry_for;
        upload.cache_folder = platform::cache_folder().map(|folder| folder.join(CACHE_FOLDER));
        upload
    }
}

/// Shows an event of an upload that takes these `hidden` entries.
pub(super) fn show(event: &UploadEvent, hidden: Hidden, output: &mut Output) {
    match event {
        UploadEvent::Checking => output.progress().set_message("checking the files"),
        UploadEvent::LinkNotFollowed { path, target } => output.note(&format!(
            "warning: {} is a symbolic link: only the link is added, not the content of {}",
            path.display(),
            target.display()
        )),
        UploadEvent::HiddenLeftOut(left_out) => output.note(&describe_hidden(left_out, hidden)),
        UploadEvent::EmptyStream(path) => {
            let path = path.as_deref().unwrap_or(Path::new("standard input"));
            output.note(&format!("warning: {} is empty, and is added as an empty file", path.display()));
        }
        UploadEvent::AttemptBegan(progress) => output.progress().begin_upload(progress),
        UploadEvent::Progress(progress) => output.progress().set_uploaded(progress),
        UploadEvent::AllSent(progress) => output.progress().end_upload(progress),
        UploadEvent::Interrupted { error, progress } => {
            if progress.handled > 0 {
                output.note(&format!("the upload broke off, and resumes: {error}"));
            }
            output.progress().set_message("waiting to resume the upload");
        }
        UploadEvent::ReadingAgain => {
            output.note(&"some blocks that were left out are gone: reading all files again")
        }
        UploadEvent::CountingNew => {
            output.progress().set_message("there is no room for all of it: counting what is new")
        }
        _ => {}
    }
}

fn describe_hidden(left_out: &LeftOut, hidden: Hidden) -> String {
    let named = Vec::from_iter(left_out.named.iter().map(|path| path.to_string_lossy())).join(", ");
    let more = left_out.count - left_out.named.len() as u64;
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    let advice = match hidden {
        Hidden::WellKnown => "To include them, publish the CID from `add -r --hidden`",
        _ => "--hidden adds them, except those of --ignore",
    };
    format!("hidden, and left out: {named}{more}. {advice}")
}

/// `checking` and `reading` say what the command was doing if a source has failed before or during the upload.
pub(super) fn failure(error: UploadError, checking: &'static str, reading: &'static str) -> Failure {
    match error {
        UploadError::Client(error) => Failure::Call(error),
        UploadError::Unfit(entries) => Failure::client(checking, describe_unfit(&entries)),
        UploadError::NoRoot => {
            Failure::client("reading the answer", "it ends before the root: the add has failed")
        }
        UploadError::CannotShard => Failure::client("", error),
        error => Failure::client(reading, error),
    }
}

fn describe_unfit(UnfitEntries { count, listed, .. }: &UnfitEntries) -> String {
    let describe = |entry: &UnfitEntry| {
        let advice = match entry.cause {
            Unfit::Folder => ": add it with -r",
            Unfit::Pipe => "; to add its content, give it as an argument of its own",
            _ => "",
        };
        format!("{}{advice}", plain(&entry.to_string()))
    };
    let lines = Vec::from_iter(listed.iter().map(describe)).join("\n  ");
    if *count == 1 {
        return lines;
    }
    let more = count - listed.len();
    let more = if more > 0 { format!("\n  and {more} more") } else { String::new() };
    format!("{count} entries cannot be added, and nothing was sent\n  {lines}{more}")
}
