//! The commands `repair` and `rebalance` (reference/copies.md).

use super::health::content::Fills;
use crate::{
    failure::Failure,
    session::Session,
    text::{Text, amount},
    waiting::Waiting,
};
use clap::{Args, Subcommand};
use cluster_client::api_types::RebalancePlan;
use indicatif::BinaryBytes;
use std::io::{self, Write};

/// Commands about the planner.
#[derive(Debug, Subcommand)]
pub(crate) enum RepairCommand {
    /// Let no further copy move, in the whole cluster
    #[command(after_help = "repair pause")]
    Pause,
    /// Let copies move again
    #[command(after_help = "repair resume")]
    Resume,
}

pub(super) async fn repair(session: &Session, command: RepairCommand) -> Result<(), Failure> {
    match command {
        RepairCommand::Pause => Ok(session.client.pause_repairs().await?),
        RepairCommand::Resume => Ok(session.client.resume_repairs().await?),
    }
}

/// Flags of `rebalance`.
#[derive(Debug, Args)]
pub(crate) struct RebalanceArgs {
    /// Only show what would move
    #[arg(long, conflicts_with_all = ["wait", "stop"])]
    dry_run: bool,
    /// Wait until the rebalance has ended
    #[arg(long)]
    wait: bool,
    /// End a rebalance early
    #[arg(long, conflicts_with = "wait")]
    stop: bool,
}

pub(super) async fn rebalance(session: &mut Session, args: RebalanceArgs) -> Result<(), Failure> {
    if args.dry_run {
        session.output.progress().set_message("working out what would move");
        return Ok(session.output.object(&session.client.plan_rebalance().await?)?);
    }
    if args.stop {
        return Ok(session.client.stop_rebalance().await?);
    }
    session.client.rebalance().await?;
    if !args.wait {
        session.output.note(&"rebalancing: `health content` shows the progress");
        return Ok(());
    }
    let mut waiting = Waiting::new();
    loop {
        let health = waiting.poll(async || session.client.content_health().await).await?;
        if !health.rebalancing {
            return Ok(session.output.object(&Fills(&health.peers))?);
        }
        let copies = amount(health.moving_copies, ("copy", "copies"));
        let bytes = BinaryBytes(health.moving_bytes);
        waiting
            .show_and_pause(session, format!("rebalancing: {copies} in flight, {bytes}"), &health.problems)
            .await;
    }
}

impl Text for RebalancePlan {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "would move {}, {}", amount(self.copies, ("copy", "copies")), BinaryBytes(self.bytes))?;
        Fills(&self.peers).write_text(out)
    }
}
