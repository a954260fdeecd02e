//! Two twins, and how they are given their commands.

use super::{
    generator::{History, Plan},
    history::{Action, BLOCK_SIZE, Session, Subject, Twin},
    peers::{Peers, holds_within},
};
use cluster_testkit::{
    content::{FileBlocks, random_bytes},
    dice::Dice,
    peer::TestPeer,
};
use std::{
    fs,
    time::{Duration, Instant},
};

const BLOCKS: usize = 2;

/// A busy peer may miss pings or its leader, and refuse a command meanwhile. So a command is repeated for this long.
const REFUSAL_LIMIT: Duration = Duration::from_secs(60);

/// A command that ends later than this before the deadline may have raced with the expiry.
const MARGIN: Duration = Duration::from_secs(1);

/// The file of one twin.
pub(super) struct Content {
    pub(super) twin: Twin,
    pub(super) cid: String,
    pub(super) bytes: Vec<u8>,
    pub(super) block_cids: Vec<String>,
    file: String,
    pub(super) site: String,
}

impl Content {
    fn new(twin: Twin, number: u64, peers: &Peers) -> Self {
        let bytes = random_bytes(Dice::part(number, twin as u64).next_u64(), BLOCKS * BLOCK_SIZE);
        let blocks = FileBlocks::of(&bytes, BLOCK_SIZE).unwrap();
        let site = format!("{twin:?}-{number}").to_lowercase();
        let file = peers.all()[0].path(&site).to_str().unwrap().to_owned();
        fs::write(&file, &bytes).unwrap();
        let block_cids = blocks.blocks.iter().map(|block| block.cid.to_string()).collect();
        Self { twin, cid: blocks.root.to_string(), bytes, block_cids, file, site }
    }

    /// Runs the command for `action`, and returns its error message.
    fn try_once(&self, member: &TestPeer, action: Action, deadline: Option<Instant>) -> Result<(), String> {
        let left = deadline.map(|at| at.saturating_duration_since(Instant::now())).unwrap_or_default();
        // Rounded up, because an expiry is stored in seconds and must not come early.
        let time_left = format!("{}s", left.as_secs() + 2);
        let subject = Subject { cid: &self.cid, file: &self.file, site: &self.site, time_left: &time_left };
        let arguments = action.arguments(self.twin, &subject);
        let output = member.ctl_output(&Vec::from_iter(arguments.iter().map(String::as_str))).unwrap();
        match output.status.success() {
            true => Ok(()),
            false => {
                let printed = [output.stdout, output.stderr].concat();
                Err(Vec::from_iter(String::from_utf8_lossy(&printed).split_whitespace()).join(" "))
            }
        }
    }

    /// Returns whether the peer shows the effect of an action that cannot be done twice.
    fn shows(&self, member: &TestPeer, action: Action) -> bool {
        let has_status =
            |path: String, status| member.rest("GET", &path).is_ok_and(|answer| answer.status == status);
        match action {
            Action::Remove => has_status(format!("/allocations/{}", self.cid), 404),
            Action::Restore => has_status(format!("/allocations/{}", self.cid), 200),
            Action::RemoveName => has_status(format!("/names/{}", self.site), 404),
            _ => false,
        }
    }

    fn perform(&self, member: &TestPeer, action: Action, deadline: Option<Instant>) -> Result<(), String> {
        if action == Action::RemoveInVain {
            return match self.try_once(member, action, deadline) {
                Ok(()) => Err("it was accepted".to_owned()),
                Err(_) => Ok(()),
            };
        }
        let was_shown = self.shows(member, action);
        let mut outcome = Ok(());
        holds_within(REFUSAL_LIMIT, || {
            outcome = self.try_once(member, action, deadline);
            if let Err(error) = &outcome {
                println!("{} fails at `{action}`: {error}", self.site);
            }
            // A request can fail, as when a leader changes, and take effect all the same.
            if outcome.is_err() && !was_shown && self.shows(member, action) {
                outcome = Ok(());
            }
            Ok(outcome.is_ok() || is_too_late(deadline))
        });
        outcome
    }
}

fn is_too_late(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|at| Instant::now() + MARGIN >= at)
}

/// Why a history has ended early.
pub(super) enum End {
    /// The machine was too slow. Either twin may have expired before its command, so there is nothing to compare.
    MissedDeadline,
    Failed(String),
}

pub(super) struct Pair<'a> {
    pub(super) history: &'a History,
    pub(super) whole: Content,
    pub(super) sharded: Content,
    /// The round that it is in, or has ended in.
    pub(super) round: usize,
    pub(super) end: Option<End>,
}

impl<'a> Pair<'a> {
    pub(super) fn new(history: &'a History, peers: &Peers) -> Self {
        let whole = Content::new(Twin::Whole, history.number, peers);
        let sharded = Content::new(Twin::Sharded, history.number, peers);
        Self { history, whole, sharded, round: 0, end: None }
    }

    /// Gives both twins the commands of `session`. With a `deadline`, all must be done before that.
    pub(super) fn perform(&mut self, peers: &Peers, session: &Session, deadline: Option<Instant>) {
        for action in &session.actions {
            for content in [&self.whole, &self.sharded] {
                if self.end.is_some() {
                    return;
                }
                self.end = match content.perform(&peers.all()[session.peer], *action, deadline) {
                    _ if is_too_late(deadline) => Some(End::MissedDeadline),
                    Ok(()) => None,
                    Err(error) => Some(End::Failed(format!(
                        "  the {:?} twin fails at `{action}`: {error}\n",
                        content.twin
                    ))),
                };
            }
        }
    }

    /// Tells the history as far as it was run, and what has gone wrong.
    pub(super) fn failure(&self, plan: &Plan) -> Option<String> {
        let Some(End::Failed(problem)) = &self.end else { return None };
        let mut text = format!(
            "TWINS_SEED={} TWINS_PAIR={} with {:?}: the whole twin is {}, the sharded one {}\n{}",
            plan.seed,
            self.history.number,
            plan.consensus,
            self.whole.cid,
            self.sharded.cid,
            self.history.upload
        );
        for round in 0..=self.round {
            text += &format!("  round {round}\n{}", self.history.turns[round].tell(plan.rounds[round]));
        }
        Some(text + problem)
    }
}
