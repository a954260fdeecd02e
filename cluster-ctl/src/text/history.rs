//! Text output for `history` and `history prune`, which Go IPFS Cluster does not have.

use super::{Text, amount};
use cluster_client::api_types::{History, HistoryPeer, Reconciling, Timestamp};
use indicatif::BinaryBytes;
use serde::Serialize;
use std::io::{self, Write};

/// How many of the peers that still prune are named.
const NAMED: usize = 5;

fn kept(history: &History) -> String {
    let (blocks, bytes) = (amount(history.blocks, ("block", "blocks")), BinaryBytes(history.block_bytes));
    format!("{blocks} ({bytes}) and {}", amount(history.tombstones, ("tombstone", "tombstones")))
}

pub(crate) fn pruning_on(history: &History) -> String {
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
pub(crate) struct Pruned<'a> {
    pub(crate) before: &'a History,
    #[serde(skip)]
    pub(crate) is_dry_run: bool,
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
