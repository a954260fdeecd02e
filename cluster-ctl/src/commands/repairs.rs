//! The `peers drain` and `rebalance` commands.

use crate::{
    failure::{Failure, eprint_line},
    session::Session,
    text::{Fills, amount, left_to_drain, problem_line},
};
use cluster_client::{ClientError, PeerId, api_types::Problem};
use indicatif::BinaryBytes;
use std::{
    collections::HashSet,
    io::{IsTerminal, stderr},
    time::{Duration, Instant},
};

const POLL_PAUSE: Duration = Duration::from_millis(500);

/// How often the progress is printed if there is no terminal to show it on.
const PRINT_EVERY: Duration = Duration::from_secs(10);

/// How long a wait goes on while the peer does not answer. The work itself outlasts any restart.
const OUTAGE: Duration = Duration::from_mins(5);

/// Shows the progress of a wait on standard error.
struct Waiting {
    answered: Instant,
    printed: Option<Instant>,
    /// The causes of the problems that were shown.
    told: HashSet<String>,
}

impl Waiting {
    fn new() -> Self {
        Self { answered: Instant::now(), printed: None, told: HashSet::new() }
    }

    /// Repeats `ask` while the peer is away or not ready.
    async fn poll<T>(&mut self, ask: impl AsyncFn() -> Result<T, ClientError>) -> Result<T, ClientError> {
        loop {
            match ask().await {
                Err(error)
                    if matches!(error.code(), 0 | 429 | 500 | 503) && self.answered.elapsed() < OUTAGE =>
                {
                    tokio::time::sleep(POLL_PAUSE).await;
                }
                answer => {
                    self.answered = Instant::now();
                    return answer;
                }
            }
        }
    }

    async fn show_and_pause(&mut self, session: &mut Session, line: String, problems: &[Problem]) {
        if !stderr().is_terminal() && self.printed.is_none_or(|at| at.elapsed() >= PRINT_EVERY) {
            self.printed = Some(Instant::now());
            eprint_line(&line);
        }
        session.output.progress().set_message(line);
        for problem in problems.iter().filter(|problem| self.told.insert(problem.cause.clone())) {
            session.output.progress().suspend(|| eprint_line(&problem_line(problem)));
        }
        tokio::time::sleep(POLL_PAUSE).await;
    }
}

pub(super) async fn drain(session: &mut Session, peer: &PeerId, wait: bool) -> Result<(), Failure> {
    session.client.drain(peer).await?;
    let mut waiting = Waiting::new();
    loop {
        let drain = waiting.poll(async || session.client.drain_progress(peer).await).await?;
        if !drain.draining {
            return Err(Failure::client("draining", "somebody has ended the drain"));
        }
        if drain.safe_to_switch_off || !wait {
            return Ok(session.output.object(&drain)?);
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
        session
            .output
            .progress()
            .suspend(|| eprint_line(&"rebalancing: `health content` shows the progress"));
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
