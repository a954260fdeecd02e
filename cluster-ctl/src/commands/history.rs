//! The commands `history` and `history prune`.

use super::waiting::Waiting;
use crate::{
    cli::HistoryCommand,
    failure::Failure,
    session::Session,
    text::{Pruned, pruning_on},
};
use cluster_client::PruneOptions;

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
