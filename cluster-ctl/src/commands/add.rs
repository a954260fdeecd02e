//! The `add` command, which uploads files to the cluster (reference/cluster-ctl.md#adding-files).

mod disk_reader;
mod download;
mod options;
mod pieces;
mod selection;
mod source;
mod survey;

pub(super) use pieces::{PieceStream, Pieces, pieces};
pub(super) use selection::Selection;
pub(super) use source::Source;
pub(super) use survey::{Survey, survey};

use crate::{
    failure::Failure,
    parse::parse_duration,
    peer_names::find_peer,
    pin_options::report_dropped,
    session::Session,
    settle::wait_for,
    text::{Text, cid},
};
use clap::Args;
use cluster_client::{
    ClientError, TrackerStatus, WaitFor,
    api_types::{AddedOutput, PeerText},
};
use options::{AddPinArgs, ImportArgs, options};
use selection::SelectionArgs;
use std::{
    ffi::OsString,
    io::{self, Write},
    time::Duration,
};

/// Flags of `add`.
#[derive(Debug, Args)]
pub(crate) struct AddArgs {
    /// Files, folders, pipes and URLs; - means standard input
    #[arg(value_name = "path")]
    paths: Vec<OsString>,
    #[command(flatten)]
    selection: SelectionArgs,
    #[command(flatten)]
    pin: AddPinArgs,
    #[command(flatten)]
    import: ImportArgs,
    /// Put everything into a folder without a name; always done if several paths are given
    #[arg(short = 'w', long)]
    wrap_with_directory: bool,
    /// Send the blocks only to the IPFS daemon of the contacted peer
    #[arg(long)]
    local: bool,
    /// Print only CIDs
    #[arg(short = 'q', long)]
    quiet: bool,
    /// Print only the CID of the root
    #[arg(short = 'Q', long)]
    quieter: bool,
    /// Print all results together at the end; with --enc json, as one array
    #[arg(long)]
    no_stream: bool,
    /// Wait until the peers have pinned the root
    #[arg(long)]
    wait: bool,
    /// With --wait: give up after this duration, such as 30s; 0 means never
    #[arg(
        long,
        visible_alias = "wt",
        value_name = "duration",
        default_value = "0",
        hide_default_value = true
    )]
    wait_timeout: String,
}

pub(super) async fn add(session: &mut Session, args: AddArgs) -> Result<(), Failure> {
    if args.paths.is_empty() {
        return Err(Failure::client("", "need at least one path"));
    }
    let mut options = options(&args)?;
    let bound = parse_duration("parsing wait-timeout", &args.wait_timeout)?;
    let selection = Selection::new(&args.selection)?;
    let sources: Result<Vec<_>, _> =
        args.paths.iter().map(|path| Source::parse(path, &args.selection.stdin_name)).collect();
    let sources = sources?;

    options.pin.user_allocations = known_peers(session, &args.pin.allocations).await;

    session.output.progress().set_message("checking the files");
    let surveyed = (sources.clone(), selection.clone());
    let surveyed = tokio::task::spawn_blocking(move || survey(&surveyed.0, &surveyed.1)).await;
    let Survey { total, notes, .. } =
        surveyed.map_err(|error| Failure::client("", error))?.map_err(|text| Failure::client("", text))?;
    notes.iter().for_each(|note| session.output.note(note));
    let sent = session.output.progress().measure(total);
    let Pieces { stream, failure } =
        pieces(sources, &selection, (options.preserve_mode, options.preserve_mtime), sent);
    // Prefer a local read error to the request's error: the peer can only report that the upload was interrupted.
    let explained = |error: ClientError| match failure.get() {
        Some(text) => Failure::client("reading what to add", text),
        None => error.into(),
    };

    let mut entries = session.client.add_of_size(&options, total, stream).await.map_err(explained)?;
    let mut printer = Printer { args: &args, held: Vec::new() };
    let mut root = None;
    while let Some(entry) = entries.next().await {
        let mut entry = entry.map_err(explained)?;
        report_dropped(&mut session.output, &entry.cid, &std::mem::take(&mut entry.dropped));
        if !entry.cid.is_defined() {
            continue;
        }
        root = (!entry.name.contains('/')).then(|| entry.cid.clone());
        printer.take(session, entry)?;
    }
    // Go peers and older releases report a late error only in a trailer, which a reverse proxy may drop.
    let root = root.ok_or_else(|| {
        Failure::client("reading the answer", "it ends before the root: the add has failed")
    })?;
    printer.finish(session)?;
    if !args.wait || args.pin.no_pin {
        return Ok(());
    }
    session.output.flush()?;
    let cid = root.parse("cid").map_err(|error| Failure::client("reading the answer", error))?;
    wait(session, cid, options.pin.replication_factor_min, bound).await
}

/// Waits until enough peers have pinned the root: as many as its minimum replication factor.
async fn wait(
    session: &mut Session,
    cid: cluster_client::Cid,
    requested: i32,
    bound: Duration,
) -> Result<(), Failure> {
    let stored = session.client.allocation(&cid).await;
    let factor = stored.map_or(requested, |pin| pin.options.replication_factor_min);
    let wanted = WaitFor::new(cid, TrackerStatus::Pinned);
    wait_for(session, wanted, factor.into(), bound).await.map(drop)
}

/// Prints the added files and folders, honouring output flags such as `--quiet`.
struct Printer<'a> {
    args: &'a AddArgs,
    /// Entries held back until the upload has finished.
    held: Vec<AddedOutput>,
}

impl Printer<'_> {
    fn take(&mut self, session: &mut Session, entry: AddedOutput) -> Result<(), Failure> {
        if self.args.quieter {
            self.held.clear();
        } else if !self.args.no_stream {
            return self.print(session, &entry);
        }
        self.held.push(entry);
        Ok(())
    }

    fn finish(&self, session: &mut Session) -> Result<(), Failure> {
        if self.args.no_stream && session.output.is_json() {
            return if self.held.is_empty() { Ok(()) } else { Ok(session.output.array(&self.held)?) };
        }
        self.held.iter().try_for_each(|entry| self.print(session, entry))
    }

    fn print(&self, session: &mut Session, entry: &AddedOutput) -> Result<(), Failure> {
        let is_short = (self.args.quiet || self.args.quieter) && !session.output.is_json();
        if is_short {
            session.output.object_above_progress(&entry.cid.to_string())?;
        } else {
            session.output.object_above_progress(entry)?;
        }
        Ok(())
    }
}

/// Leaves out what names no peer, as Go IPFS Cluster does: some scripts pass lists with empty or broken entries.
async fn known_peers(session: &mut Session, list: &str) -> Option<Vec<PeerText>> {
    let mut peers = Vec::new();
    for text in list.split(',').map(str::trim).filter(|text| !text.is_empty()) {
        match find_peer(&session.client, text).await {
            Ok(peer) => peers.push(PeerText::from(&peer)),
            Err(problem) => {
                session.output.note(&format!("warning: ignoring a part of --allocations: {problem}"))
            }
        }
    }
    (!peers.is_empty()).then_some(peers)
}

impl Text for AddedOutput {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "added {} {}", cid(&self.cid), self.name)
    }
}
