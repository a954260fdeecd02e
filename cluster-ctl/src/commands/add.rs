//! The `add` command, which uploads files to the cluster (reference/cluster-ctl.md#adding-files).

mod options;
mod printer;

use super::upload::{
    Command, Content, Form, PieceStream, Selection, SelectionArgs, Source, TransferArgs, Uploaded,
};
use crate::{
    failure::Failure, parse::parse_duration, peer_names::find_peer, pin_options::report_kept,
    session::Session, settle::wait_for, shards,
};
use clap::Args;
use cluster_client::{
    AddFormat, AddOptions, Client, TrackerStatus, WaitFor,
    api_types::{AddedOutput, PeerText},
};
use cluster_unixfs::cid_format;
use options::{AddPinArgs, ImportArgs, options};
use printer::Printer;
use std::{
    cell::RefCell,
    ffi::OsString,
    io::{self, IsTerminal},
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
    /// Cut the content into shards with holders of their own, so that it may be larger than any peer
    #[arg(long, conflicts_with_all = ["local", "no_pin"])]
    shard: bool,
    /// With --shard: the size of a shard [default: 100MiB, and at most an eighth of the smallest peer]
    #[arg(long, value_name = "size", requires = "shard", value_parser = shards::parse_size)]
    shard_size: Option<u64>,
    #[command(flatten)]
    transfer: TransferArgs,
    /// An earlier version of the content; its holders are preferred, and its shards reused [default: the last root of these paths]
    #[arg(long, value_name = "CID", conflicts_with = "full")]
    base: Option<String>,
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

    let not_a_cid = || Failure::client("parsing base", "it is not a CID");
    let base = args.base.as_deref().map(|text| cid_format::parse(text).ok_or_else(not_a_cid)).transpose()?;
    if args.shard {
        shards::set_form(session, true).await?;
    }
    let content = Content {
        sources,
        selection,
        options: options.clone(),
        base,
        transfer: args.transfer,
        is_version: false,
        is_sharded: args.shard,
    };
    let upload = content.check(&mut session.output).await?;
    let earlier = upload.earlier_root().as_ref().and_then(cid_format::shorten);
    options.pin.pin_update = earlier.filter(|_| args.shard).as_ref().map(Into::into);

    let output = RefCell::new(&mut session.output);
    let adding = Adding {
        client: &session.client,
        options: &options,
        printer: RefCell::new(Printer::new(&args, &output)),
    };
    let Uploaded { answer, root: imported, meter } =
        Box::pin(upload.run(&session.client, &output, &adding)).await?;
    let mut printer = adding.printer.into_inner();
    let root = answer.cid.clone();
    let has_summary = imported.is_some() || args.transfer.full;
    if let Some(AddedOutput { name, size, bytes, .. }) = imported {
        let size = if options.format == AddFormat::Car { answer.size } else { size };
        printer.take(AddedOutput { name, size, bytes, ..answer })?;
    }
    printer.finish()?;
    if has_summary && io::stderr().is_terminal() {
        session.output.note(&meter.summary());
    }
    if args.pin.no_pin || !(args.wait || args.shard) {
        return Ok(());
    }
    session.output.flush()?;
    let cid = root.parse("cid").map_err(|error| Failure::client("reading the answer", error))?;
    let asked = options.pin.replication_factor_min;
    let stored = session.client.allocation(&cid).await.map(|pin| pin.options);
    let factor = stored.unwrap_or(options.pin).replication_factor_min;
    if args.shard {
        shards::check_factor(session, factor);
    }
    if args.wait {
        // An existing pin may need more copies than this upload has asked for.
        let copies = if asked > 0 { asked } else { factor };
        wait_for(session, WaitFor::new(cid, TrackerStatus::Pinned), copies.into(), bound).await?;
    }
    Ok(())
}

struct Adding<'a, 'o> {
    client: &'a Client,
    options: &'a AddOptions,
    printer: RefCell<Printer<'a, 'o>>,
}

impl Command for Adding<'_, '_> {
    /// The peer's line about the root.
    type Answer = AddedOutput;

    async fn request(
        &self,
        form: Form,
        size: Option<u64>,
        body: PieceStream,
    ) -> Result<AddedOutput, Failure> {
        let mut lines = match form {
            Form::Incremental(upload) => {
                self.client.add_incremental(self.options, upload, size, body).await?
            }
            Form::Plain | Form::Changes => self.client.add_of_size(self.options, size, body).await?,
        };
        let mut root = None;
        while let Some(line) = lines.next().await {
            let mut line = line?;
            let mut printer = self.printer.borrow_mut();
            report_kept(&mut printer.output.borrow_mut(), &mut line);
            if line.cid.is_defined() {
                root = (!line.name.contains('/')).then(|| line.clone());
                if form == Form::Plain {
                    printer.take(line)?;
                }
            } else if let Some(allocations) = line.allocations.filter(|_| form != Form::Plain) {
                printer.on_admitted(allocations)?;
            }
        }
        // Go peers report a late error only in a trailer, which a reverse proxy may drop.
        root.ok_or_else(|| {
            Failure::client("reading the answer", "it ends before the root: the add has failed")
        })
    }

    fn on_entry(&self, entry: AddedOutput) -> Result<(), Failure> {
        self.printer.borrow_mut().take_imported(entry)
    }

    fn on_retry(&self) {
        self.printer.borrow_mut().restart();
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
