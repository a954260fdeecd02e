//! The `add` command, which uploads files to the cluster (reference/cluster-ctl.md#adding-files).

use super::{
    parse::parse_duration,
    peer_names::find_peer,
    pin_options::{expire_at, factors, parse_metadata, report_dropped},
    settle::wait_for,
};
use crate::{
    add::{Pieces, Selection, Source, Survey, pieces, survey},
    cli::{AddArgs, ImportArgs},
    failure::Failure,
    session::Session,
};
use cluster_client::{
    AddFormat, AddOptions, ClientError, ImportChoices, TrackerStatus, WaitFor,
    api_types::{AddedOutput, PeerText, PinOptions},
};
use std::time::Duration;

const DEFAULT_HASH: &str = "sha2-256";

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

fn options(args: &AddArgs) -> Result<AddOptions, Failure> {
    let pin = &args.pin;
    let (min, max) = factors(pin.replication, (pin.replication_min, pin.replication_max));
    let format = match args.import.format.as_str() {
        "" | "unixfs" => AddFormat::Files,
        "car" => AddFormat::Car,
        _ => return Err(Failure::client("", "format parameter is invalid")),
    };
    let wrap = args.wrap_with_directory || args.paths.len() > 1;
    if wrap && format == AddFormat::Car {
        let text = "only a single CAR file can be added and wrap-with-directory is not supported";
        return Err(Failure::client("", text));
    }
    if args.import.nocopy {
        let text = "nocopy is not supported: content added through the cluster is always copied to the IPFS daemons. \
             Remove the nocopy option";
        return Err(Failure::client("", text));
    }
    Ok(AddOptions {
        pin: PinOptions {
            name: pin.name.clone(),
            replication_factor_min: min,
            replication_factor_max: max,
            expire_at: expire_at(&pin.expire_in)?,
            metadata: parse_metadata(&pin.metadata)?,
            ..PinOptions::default()
        },
        import: import(&args.import)?,
        format,
        is_local: args.local,
        no_pin: pin.no_pin,
        wrap,
        progress: false,
        preserve_mode: args.import.preserve_mode,
        preserve_mtime: args.import.preserve_mtime,
    })
}

fn import(args: &ImportArgs) -> Result<ImportChoices, Failure> {
    let trickle = match args.layout.as_str() {
        "" | "balanced" => false,
        "trickle" => true,
        _ => return Err(Failure::client("", "layout parameter is invalid")),
    };
    let is_default = args.hash == DEFAULT_HASH;
    Ok(ImportChoices {
        cid_version: if is_default { args.cid_version } else { Some(1) },
        hash: (!is_default).then(|| args.hash.clone()),
        raw_leaves: args.raw_leaves.then_some(true),
        chunker: args.chunker.clone(),
        trickle,
        max_file_links: args.max_file_links,
        max_directory_links: args.max_directory_links,
        max_hamt_fanout: args.max_hamt_fanout,
        inline: args.inline.then_some(args.inline_limit),
        profile: args.profile.clone(),
    })
}
