//! Waits for long work of the cluster, and shows its progress.

use crate::{session::Session, text::problem_line};
use cluster_client::{ClientError, api_types::Problem};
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
pub(crate) struct Waiting {
    answered: Instant,
    printed: Option<Instant>,
    /// The causes of the problems that were shown.
    told: HashSet<String>,
}

impl Waiting {
    pub(crate) fn new() -> Self {
        Self { answered: Instant::now(), printed: None, told: HashSet::new() }
    }

    /// Repeats `ask` while the peer is away or not ready.
    pub(crate) async fn poll<T>(
        &mut self,
        ask: impl AsyncFn() -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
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

    pub(crate) async fn show_and_pause(&mut self, session: &mut Session, line: String, problems: &[Problem]) {
        if !stderr().is_terminal() && self.printed.is_none_or(|at| at.elapsed() >= PRINT_EVERY) {
            self.printed = Some(Instant::now());
            session.output.note(&line);
        }
        session.output.progress().set_message(line);
        for problem in problems.iter().filter(|problem| self.told.insert(problem.cause.clone())) {
            session.output.note(&problem_line(problem));
        }
        tokio::time::sleep(POLL_PAUSE).await;
    }
}
