//! The commands `history` and `history prune` (reference/history.md).

use crate::{
    failure::Failure,
    session::Session,
    text::{Text, amount},
    waiting::Waiting,
};
use clap::Subcommand;
use cluster_client::{
    PruneOptions,
    api_types::{History, HistoryPeer, Reconciling, Timestamp},
};
use indicatif::BinaryBytes;
use serde::Serialize;
use std::io::{self, Write};

/// Commands about the history.
#[derive(Debug, Subcommand)]
pub(crate) enum HistoryCommand {
    /// Drop the old blocks and tombstones on all peers, while they run
    ///
    /// No pin changes. This cannot be undone: Go peers cannot join afterwards.
    #[command(after_help = "history prune --dry-run\n\
        history prune --wait")]
    Prune {
        /// Only show what would go, and whether a peer holds it up
        #[arg(long, conflicts_with = "wait")]
        dry_run: bool,
        /// Wait until all running peers have given the space back
        #[arg(long)]
        wait: bool,
        /// Do not wait for trusted peers that are away; they catch up when they return
        #[arg(long)]
        force: bool,
    },
}

pub(super) async fn history(session: &mut Session, command: Option<HistoryCommand>) -> Result<(), Failure> {
    let Some(HistoryCommand::Prune { dry_run, wait, force }) = command else {
        return Ok(session.output.object(&session.client.history().await?)?);
    };
    let before = session.client.prune_history(PruneOptions { dry_run, force }).await?;
    if !wait {
        return Ok(session.output.object(&Pruned { before: &before, is_dry_run: dry_run })?);
    }
    let mut waiting = Waiting::new();
    loop {
        let history = waiting.poll(async || session.client.history().await).await?;
        if history.pruning_on.is_empty() {
            return Ok(session.output.object(&history)?);
        }
        waiting.show_and_pause(session, pruning_on(&history), &[]).await;
    }
}

/// How many of the peers that still prune are named.
const NAMED: usize = 5;

fn kept(history: &History) -> String {
    let blocks = amount(history.blocks, ("block", "blocks"));
    let bytes = BinaryBytes(history.block_bytes);
    format!("{blocks} ({bytes}) and {}", amount(history.tombstones, ("tombstone", "tombstones")))
}

fn pruning_on(history: &History) -> String {
    let name =
        |one: &HistoryPeer| if one.peername.is_empty() { one.peer.to_string() } else { one.peername.clone() };
    let names = Vec::from_iter(history.pruning_on.iter().take(NAMED).map(name)).join(", ");
    match history.pruning_on.len().saturating_sub(NAMED) {
        0 => format!("pruning on {names}"),
        more => format!("pruning on {names} and {more} more"),
    }
}

impl Text for Reconciling {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let percent = self.done.saturating_mul(100) / self.total.max(1);
        writeln!(out, "receiving the pinset: {} of {} rows ({percent} %)", self.done, self.total)
    }
}

impl Text for History {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "history on this peer: {}", kept(self))?;
        if self.block_ids > 0 {
            writeln!(out, "known only by their IDs: {}", amount(self.block_ids, ("block", "blocks")))?;
        }
        match self.pruned_at == Timestamp::default() {
            true => writeln!(out, "last pruned: never")?,
            false => writeln!(out, "last pruned: {}", self.pruned_at)?,
        }
        self.reconciling.iter().try_for_each(|progress| progress.write_text(out))?;
        if !self.pruning_on.is_empty() {
            writeln!(out, "{}", pruning_on(self))?;
        }
        writeln!(out, "pruning is held up by:{}", if self.held_up_by.is_empty() { " nobody" } else { "" })?;
        let line = |one: &HistoryPeer| writeln!(out, "  > {} | {} | {}", one.peer, one.peername, one.cause);
        self.held_up_by.iter().try_for_each(line)
    }
}

/// A pruning that has begun, or would begin. As JSON, it is the history from before.
#[derive(Serialize)]
#[serde(transparent)]
struct Pruned<'a> {
    before: &'a History,
    #[serde(skip)]
    is_dry_run: bool,
}

impl Text for Pruned<'_> {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        match self.is_dry_run {
            true => writeln!(out, "would prune up to {} on each peer", kept(self.before)),
            false => writeln!(
                out,
                "pruning up to {} on each peer: `history` shows the progress",
                kept(self.before)
            ),
        }
    }
}
