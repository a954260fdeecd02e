//! Decides when to reconcile and with whom, and drives reconciliations and cleanups. It does no input or output.

use super::{
    HistoryInput, Unfinished,
    answering::State,
    lost_history::LostHistory,
    messages::{Answer, Entry, Said, Status, StatusQuestion},
    session::{Session, Step},
};
use crate::crdt::{
    BlockId, CrdtInput, EngineConfig, EngineOutput,
    cleanup::{Cleanup, Phase},
};
use cluster_core::{
    PeerId, UnixMillis,
    ports::datastore::{Snapshot, StoreError},
};
use std::{collections::BTreeMap, time::Duration};

/// Maximum number of partners. Further peers are not asked.
const MAX_PARTNERS: usize = 1024;

/// Maximum number of partners that are asked for their status at the same time.
const MAX_POLLS: usize = 4;

/// Maximum number of inputs that wait for the pinset's writer. One is written while the next arrives.
const MAX_STAGED: u64 = 2;

/// How often to look whether it is time to ask a partner.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// How long announced heads wait for the status of the first partner, which may show that no block is needed.
const FIRST_STATUS: Duration = Duration::from_secs(2);

/// How often a partner that gives no status is asked again at once.
const RETRIES: u32 = 3;

/// A connected peer of this suite that this peer trusts.
#[derive(Debug, Default)]
struct Partner {
    /// When to ask for its status.
    due: Option<UnixMillis>,
    failures: u32,
}

/// A question for a status that waits for its answer.
#[derive(Debug)]
struct Poll {
    peer: PeerId,
    /// The blocks in the question: this peer's heads, and then the blocks for which it waits in vain.
    blocks: Vec<Entry>,
    heads: usize,
}

impl Poll {
    /// Returns whether both peers have the same blocks, and wait for none.
    fn finds_same_blocks(&self, ours: &Status, theirs: &Status) -> bool {
        ours.heads == self.blocks[..self.heads]
            && theirs.has.iter().take(self.heads).chain(&ours.has).all(|has| *has)
            && ours.cut.open_walks.is_empty()
            && theirs.cut.open_walks.is_empty()
    }
}

/// The part of the engine that reconciles and prunes.
#[derive(Debug)]
pub(in crate::crdt) struct Reconciler {
    config: EngineConfig,
    partners: BTreeMap<PeerId, Partner>,
    polls: BTreeMap<u64, Poll>,
    next_look: UnixMillis,
    last_round: UnixMillis,
    first_status_by: Option<UnixMillis>,
    /// The announced heads and the roots of walks that make no progress.
    stuck: Vec<BlockId>,
    session: Option<Session>,
    lost_history: LostHistory,
    /// The number of the last question, and of the last one of a session.
    asked: (u64, u64),
    /// The numbers of the last input for the writer, of the last `Begin`, and of the last input that it has reported.
    staged: u64,
    begun: u64,
    reported: u64,
    /// The number of the last input that ended a session.
    ended: u64,
    cleanup: Option<Cleanup>,
    is_shrinking: bool,
    outputs: Vec<EngineOutput>,
}

impl Reconciler {
    pub(in crate::crdt) fn new(config: EngineConfig) -> Self {
        Self {
            lost_history: LostHistory::new(config.lost_history_after),
            config,
            partners: BTreeMap::new(),
            polls: BTreeMap::new(),
            next_look: UnixMillis(0),
            last_round: UnixMillis(0),
            first_status_by: None,
            stuck: Vec::new(),
            session: None,
            asked: (0, 0),
            staged: 0,
            begun: 0,
            reported: 0,
            ended: 0,
            cleanup: None,
            is_shrinking: false,
            outputs: Vec::new(),
        }
    }

    /// Returns whether the writer would refuse blocks.
    pub(in crate::crdt) fn is_running(&self) -> bool {
        self.session.is_some()
            || self.reported < self.ended
            || self.cleanup.as_ref().is_some_and(Cleanup::drops_walks)
    }

    /// Returns whether blocks are to wait.
    pub(in crate::crdt) fn holds_blocks(&self) -> bool {
        self.is_running() || self.first_status_by.is_some()
    }

    pub(in crate::crdt) fn deadline(&self) -> Option<UnixMillis> {
        let look = (!self.partners.is_empty()).then_some(self.next_look);
        look.into_iter().chain(self.first_status_by).min()
    }

    pub(in crate::crdt) fn on_start(
        &mut self,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<(), StoreError> {
        self.last_round = now;
        self.cleanup = Cleanup::read(view)?;
        Ok(())
    }

    /// Notes that inputs or their reports may have been lost.
    pub(in crate::crdt) fn on_commit_failed(
        &mut self,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<(), StoreError> {
        // Partners are asked again, because the failure may have lost the end of a reconciliation too.
        self.last_round = UnixMillis(0);
        let was_running = self.session.is_some() || self.reported < self.ended;
        self.reported = self.staged;
        if let Some(session) = self.session.take() {
            self.ask_again(session.source, now);
        }
        if was_running {
            self.end(HistoryInput::Abort);
        }
        self.cleanup = Cleanup::read(view)?;
        Ok(())
    }

    /// Adds a partner if it is new, and asks for its status.
    pub(in crate::crdt) fn on_partner(&mut self, peer: PeerId, now: UnixMillis) {
        if self.partners.is_empty() {
            self.first_status_by = Some(now.plus(FIRST_STATUS));
        }
        if self.partners.len() < MAX_PARTNERS || self.partners.contains_key(&peer) {
            self.partners.entry(peer).or_default().due.get_or_insert(now);
        }
    }

    pub(in crate::crdt) fn on_partner_gone(&mut self, peer: &PeerId) {
        self.partners.remove(peer);
    }

    pub(in crate::crdt) fn on_announced(&mut self, heads: &[BlockId]) {
        self.lost_history.on_announced(heads);
    }

    /// Asks some partner from time to time, and several more often while something is wrong. `stuck` lists what makes
    /// no progress.
    pub(in crate::crdt) fn on_tick(
        &mut self,
        (now, random): (UnixMillis, u64),
        view: &dyn Snapshot,
        stuck: impl FnOnce() -> Result<Vec<BlockId>, StoreError>,
    ) -> Result<(), StoreError> {
        self.first_status_by.take_if(|by| *by <= now);
        if self.partners.is_empty() || self.next_look > now {
            return Ok(());
        }
        self.next_look = now.plus(LOOK_EVERY);
        self.stuck = stuck()?;
        let (pause, asked) = match self.stuck.is_empty()
            && !self.lost_history.has_suspect()
            && Unfinished::read(view)?.is_none()
        {
            true => (self.config.rebroadcast_interval, 1),
            false => (self.config.stuck_after, MAX_POLLS),
        };
        if self.session.is_none() && now.since(self.last_round) >= pause {
            self.last_round = now;
            let count = self.partners.len();
            let first = (random % count as u64) as usize;
            let chosen =
                self.partners.values_mut().enumerate().filter(|(at, _)| (at + first) % count < asked);
            chosen.for_each(|(_, partner)| partner.due = Some(now));
        }
        Ok(())
    }

    pub(in crate::crdt) fn on_reported(
        &mut self,
        (number, is_reconciling): (u64, bool),
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<(), StoreError> {
        self.reported = self.reported.max(number);
        // The writer refuses to begin if a pruning came first.
        if let Some(session) = self.session.take_if(|_| number >= self.begun && !is_reconciling) {
            self.ask_again(session.source, now);
        }
        self.cleanup = Cleanup::read(view)?;
        Ok(())
    }

    pub(in crate::crdt) fn on_shrunk(&mut self) {
        self.is_shrinking = false;
        if self.cleanup.as_ref().is_some_and(|cleanup| !cleanup.deletes()) {
            self.stage(HistoryInput::Step);
        }
    }

    pub(in crate::crdt) fn on_answer(
        &mut self,
        number: u64,
        answer: Option<Answer>,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<(), StoreError> {
        if let Some(poll) = self.polls.remove(&number) {
            self.first_status_by = None;
            return self.on_status(&poll, answer, now, view);
        }
        let is_awaited = number == self.asked.1;
        let fails = |session: &mut Session| {
            is_awaited && answer.and_then(|answer| session.on_answer(answer)).is_none()
        };
        if let Some(mut session) = self.session.take_if(fails) {
            self.stage(session.take_rows());
            self.end(HistoryInput::Abort);
            self.ask_again(session.source, now);
        }
        Ok(())
    }

    fn on_status(
        &mut self,
        poll: &Poll,
        answer: Option<Answer>,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<(), StoreError> {
        let Some(Answer { token, said: Some(Said::Status(status)) }) = answer else {
            if self.partners.get(&poll.peer).is_some_and(|partner| partner.failures < RETRIES) {
                self.ask_again(poll.peer, now);
            }
            return Ok(());
        };
        let is_idle = token.is_some() && !self.is_running() && self.cleanup.is_none();
        let state = State::read(view)?;
        let ours =
            state.status(&StatusQuestion { blocks: status.heads.clone(), ..StatusQuestion::default() })?;
        let differs =
            poll.finds_same_blocks(&ours, &status) && !ours.is_unfinished && ours.digest != status.digest;
        if is_idle && self.lost_history.on_status(&poll.blocks[..poll.heads], &status, differs, now) {
            self.end(HistoryInput::Reset { heads: status.heads });
            self.ask_again(poll.peer, now);
        } else if !self.needs(&state, &ours, &status, poll)? {
            self.partners.entry(poll.peer).and_modify(|partner| partner.failures = 0);
        } else if !is_idle {
            self.ask_again(poll.peer, now);
        } else {
            let Status { heads, cut, rows, blocks, digest, .. } = *status;
            self.lost_history.on_reconciling(digest);
            self.stage(HistoryInput::Begin {
                heads,
                max_priority: cut.max_priority,
                total: rows.saturating_add(blocks),
            });
            self.begun = self.staged;
            self.session = Some(Session::new(poll.peer, now));
            self.asked.1 = 0;
            self.stuck.clear();
        }
        Ok(())
    }

    /// Returns whether blocks cannot bring this peer up to `theirs`, or only slowly.
    fn needs(
        &self,
        state: &State<'_>,
        ours: &Status,
        theirs: &Status,
        poll: &Poll,
    ) -> Result<bool, StoreError> {
        // Taking over a floor always takes a reconciliation: only that proves that no removal below it was missed.
        if theirs.mark.is_news_to(ours.mark) || (ours.is_unfinished && !theirs.heads.is_empty()) {
            return Ok(true);
        }
        let they_have = poll.blocks.iter().zip(theirs.has.iter().copied());
        for (block, _) in they_have.skip(poll.heads).filter(|(_, has)| *has) {
            if !state.has(block)? {
                return Ok(true);
            }
        }
        if ours.has.contains(&false) {
            let height = |status: &Status| status.heads.iter().map(|head| head.priority).max().unwrap_or(0);
            let ahead =
                theirs.rows.saturating_sub(ours.rows).max(height(theirs).saturating_sub(height(ours)));
            return Ok(ahead >= self.config.far_behind && !theirs.is_unfinished);
        }
        // Nobody can tell whether a pruned block is below another. So peers agree on the fewest heads, lest one announce for ever
        // a block that nobody can send.
        let rank =
            |status: &Status| (status.heads.len(), Vec::from_iter(status.heads.iter().map(Entry::block)));
        let has_needless_heads = state.floor.exists() && rank(theirs) < rank(ours);
        // With the same blocks, elements differ only if one peer has rows from a source that is gone. That peer
        // compares too, in vain, and may do so whenever this one asks.
        Ok(poll.finds_same_blocks(ours, theirs) && (ours.digest != theirs.digest || has_needless_heads))
    }

    fn ask_again(&mut self, peer: PeerId, now: UnixMillis) {
        if let Some(partner) = self.partners.get_mut(&peer) {
            partner.failures += 1;
            partner.due =
                Some(now.plus(self.config.stuck_after.min(self.config.retries.after(partner.failures))));
        }
    }

    fn stage(&mut self, input: HistoryInput) {
        self.staged += 1;
        self.outputs.push(EngineOutput::Stage(CrdtInput::History(self.staged, Box::new(input))));
    }

    fn end(&mut self, input: HistoryInput) {
        self.stage(input);
        self.session = None;
        self.ended = self.staged;
    }

    /// Returns what to do now.
    pub(in crate::crdt) fn turn(
        &mut self,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<Vec<EngineOutput>, StoreError> {
        match self.cleanup.as_ref().map(Cleanup::phase) {
            Some(_) if self.is_shrinking || self.reported < self.staged => {}
            Some(phase @ (Phase::Shrink | Phase::Tidy)) => {
                self.is_shrinking = true;
                self.outputs.push(EngineOutput::Shrink { is_last: phase == Phase::Tidy });
            }
            Some(_) => self.stage(HistoryInput::Step),
            None if self.session.is_some() => {
                if self.advance_session(now, view).is_err() {
                    self.end(HistoryInput::Abort);
                }
            }
            None => self.poll(now, view)?,
        }
        Ok(std::mem::take(&mut self.outputs))
    }

    fn advance_session(&mut self, now: UnixMillis, view: &dyn Snapshot) -> Result<(), StoreError> {
        while self.reported >= self.begun
            && self.staged - self.reported < MAX_STAGED
            && let Some(session) = &mut self.session
            && let Some(step) = session.next(view, now)?
        {
            match step {
                Step::Ask(question) => {
                    self.asked = (self.asked.0 + 1, self.asked.0 + 1);
                    let peer = session.source;
                    let question = Box::new(question);
                    self.outputs.push(EngineOutput::Ask { peer, number: self.asked.0, question });
                }
                Step::Stage(input) => self.stage(input),
                Step::Finish(input) => self.end(input),
            }
        }
        Ok(())
    }

    fn poll(&mut self, now: UnixMillis, view: &dyn Snapshot) -> Result<(), StoreError> {
        for (peer, partner) in &mut self.partners {
            let is_asked = || self.polls.values().any(|poll| poll.peer == *peer);
            if self.polls.len() >= MAX_POLLS || partner.due.is_none_or(|due| due > now) || is_asked() {
                continue;
            }
            let state = State::read(view)?;
            let mut blocks = state.heads()?;
            let heads = blocks.len();
            for id in &self.stuck {
                blocks.push(state.block(&id.0)?);
            }
            partner.due = None;
            self.asked.0 += 1;
            let question = Box::new(state.question(blocks.clone(), false));
            self.outputs.push(EngineOutput::Ask { peer: *peer, number: self.asked.0, question });
            self.polls.insert(self.asked.0, Poll { peer: *peer, blocks, heads });
        }
        Ok(())
    }
}
