//! The `peers drain` and `rebalance` commands.

use super::waiting::Waiting;
use crate::{
    failure::Failure,
    session::Session,
    text::{Fills, amount, left_to_drain},
};
use cluster_client::PeerId;
use indicatif::BinaryBytes;
use std::time::{Duration, Instant};

/// How long `drain --wait` waits for a peer that falls silent, once nothing is left to move. A restart is usually over by then.
const SILENCE: Duration = Duration::from_secs(30);

pub(super) async fn drain(session: &mut Session, peer: &PeerId, wait: bool) -> Result<(), Failure> {
    session.client.drain(peer).await?;
    let (mut waiting, mut answered) = (Waiting::new(), None);
    loop {
        let drain = waiting.poll(async || session.client.drain_progress(peer).await).await?;
        if !drain.draining {
            return Err(Failure::client("draining", "somebody has ended the drain"));
        }
        if drain.safe_to_switch_off || !wait {
            return Ok(session.output.object(&drain)?);
        }
        if !drain.silent {
            answered = Some(Instant::now());
        } else if drain.not_known.is_some() && answered.is_none_or(|last| last.elapsed() >= SILENCE) {
            session.output.object(&drain)?;
            return Err(Failure::NotKnown);
        }
        waiting.show_and_pause(session, left_to_drain(&drain), &drain.problems).await;
    }
}

pub(super) async fn plan_rebalance(session: &mut Session) -> Result<(), Failure> {
    session.output.progress().set_message("working out what would move");
    let plan = session.client.plan_rebalance().await?;
    Ok(session.output.object(&plan)?)
}

pub(super) async fn rebalance(session: &mut Session, wait: bool) -> Result<(), Failure> {
    session.client.rebalance().await?;
    if !wait {
        session.output.note(&"rebalancing: `health content` shows the progress");
        return Ok(());
    }
    let mut waiting = Waiting::new();
    loop {
        let health = waiting.poll(async || session.client.content_health().await).await?;
        if !health.rebalancing {
            return Ok(session.output.object(&Fills(&health.peers))?);
        }
        let (copies, bytes) =
            (amount(health.moving_copies, ("copy", "copies")), BinaryBytes(health.moving_bytes));
        waiting
            .show_and_pause(session, format!("rebalancing: {copies} in flight, {bytes}"), &health.problems)
            .await;
    }
}
