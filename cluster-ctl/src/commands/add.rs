//! The `add` command, which uploads files to the cluster (reference/cluster-ctl.md#adding-files).

mod options;
mod printer;
mod sources;

use super::upload::{self, TransferArgs};
use crate::{
    failure::Failure, parse::parse_duration, peer_names::find_peer, pin_options::report_kept,
    progress::upload_summary, session::Session, settle::wait_for, shards,
};
use clap::Args;
use cluster_client::{TrackerStatus, WaitFor, api_types::PeerText};
use cluster_transfer::UploadEvent;
use cluster_unixfs::cid_format;
use options::{AddPinArgs, ImportArgs, options};
use printer::Printer;
use sources::{SelectionArgs, parse_source};
use std::{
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
    let mut options = options(&session.client, &args).await?;
    let bound = parse_duration("parsing wait-timeout", &args.wait_timeout)?;
    let selection = args.selection.selection()?;
    let sources: Result<Vec<_>, _> =
        args.paths.iter().map(|path| parse_source(path, &args.selection.stdin_name)).collect();
    let sources = sources?;

    options.pin.user_allocations = known_peers(session, &args.pin.allocations).await;

    let not_a_cid = || Failure::client("parsing base", "it is not a CID");
    let base = args.base.as_deref().map(|text| cid_format::parse(text).ok_or_else(not_a_cid)).transpose()?;
    let hidden = selection.hidden;
    let mut upload = args.transfer.upload(sources);
    upload.selection = selection;
    upload.base = base;

    let output = &mut session.output;
    let mut transfer = upload.add(&session.client, options.clone());
    let mut printer = Printer::new(&args);
    while let Some(event) = transfer.next_event().await {
        upload::show(&event, hidden, output);
        match event {
            UploadEvent::AttemptBegan(_) => printer.restart(),
            UploadEvent::Added(mut entry) => {
                report_kept(output, &mut entry);
                printer.take(entry, output)?;
            }
            _ => {}
        }
    }
    let uploaded = transfer.await.map_err(|error| upload::failure(error, "", "reading what to add"))?;
    printer.finish(output)?;
    if (uploaded.progress.is_incremental || args.transfer.full) && io::stderr().is_terminal() {
        output.note(&upload_summary(&uploaded.progress));
    }
    if args.pin.no_pin || !(args.wait || args.shard) {
        return Ok(());
    }
    session.output.flush()?;
    let cid =
        uploaded.answer.cid.parse("cid").map_err(|error| Failure::client("reading the answer", error))?;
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
