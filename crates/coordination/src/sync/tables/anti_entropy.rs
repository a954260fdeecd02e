//! Compares the tables with other peers, and decides what is given to whom and taken from whom (internals/tables.md).

use super::Tables;
use crate::roster::{
    call_failed,
    peer_query::{PeerQuery, is_unknown},
};
use cluster_core::{
    PeerId,
    ports::{ConsistencyApi, cluster_api::ApiError, rpc::CallError},
    tables::{
        Audience, Change, Rows,
        comparing::{Answer, Comparison, Question, Scope},
    },
};
use data_encoding::BASE64;
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::timeout;

/// How long to wait for one answer of a peer. One that takes longer catches up by itself.
const ANSWER_LIMIT: Duration = Duration::from_secs(3);

/// How long an exchange with a trusted peer may take. The next one goes on from the rows that have arrived.
const EXCHANGE_LIMIT: Duration = Duration::from_secs(30);

/// What a comparison finds is stored at its end, so that no change arrives in part, unless it is more rows than this.
const MAX_HELD: usize = 4096;

/// How often a comparison begins anew because the other peer's rows have changed meanwhile.
const RESTARTS: usize = 2;

/// How far an exchange has come.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Exchanged {
    /// Each peer has all rows that the other had, and knows about floors.
    All,
    /// This peer has all rows that it may get.
    Some,
}

impl Tables {
    /// Exchanges rows with some peers whose tables differed at their last ping. A few are enough, as they pass on what they
    /// get. A writer that is not trusted may have vouchers.
    pub(crate) async fn compare(&self) {
        let Some(ours) = *self.state.summary.lock() else { return };
        let differs = |peer: &PeerId| {
            let Some(theirs) = self.roster.last_ping(peer).report else { return false };
            let shares_guarded = !self.roster.is_follower && self.roster.is_writer(peer);
            let is_volunteer = theirs.follower && !self.roster.is_trusted(peer);
            let guarded_differ =
                shares_guarded && (theirs.guarded != ours.guarded || !self.hears_of_deletions(peer));
            !is_volunteer && (theirs.open != ours.open || guarded_differ)
        };
        let mut differing = Vec::from_iter(self.others().filter(differs));
        differing.sort_by_cached_key(|peer| (!self.roster.is_trusted(peer), cluster_runtime::random()));
        differing.truncate(3);
        self.exchange_with(differing).await;
    }

    /// Returns those of `peers` whose rows this peer has now, or that have none.
    pub(crate) async fn exchange_with(&self, peers: Vec<PeerId>) -> Vec<PeerId> {
        let exchanged = join_all(peers.iter().map(|peer| self.exchange(*peer, Scope::Small))).await;
        peers.into_iter().zip(exchanged).filter_map(|(peer, exchanged)| exchanged.map(|_| peer)).collect()
    }

    pub(super) async fn exchange(&self, peer: PeerId, scope: Scope) -> Option<Exchanged> {
        let exchanged = self.exchange_rows(peer, scope).await?;
        if scope == Scope::Small {
            self.trust.on_tables_of(&peer);
        }
        Some(exchanged)
    }

    async fn exchange_rows(&self, peer: PeerId, scope: Scope) -> Option<Exchanged> {
        if self.roster.is_foreign(&peer) {
            return Some(Exchanged::All);
        }
        let limit = if self.roster.is_trusted(&peer) { EXCHANGE_LIMIT } else { ANSWER_LIMIT };
        match timeout(limit, Box::pin(self.take_and_give(peer, scope))).await.ok()? {
            // It is a Go peer that was not known as one, and has no rows.
            Err(error) if is_unknown(&error) => Some(Exchanged::All),
            exchanged => exchanged.ok(),
        }
    }

    async fn take_and_give(&self, peer: PeerId, scope: Scope) -> Result<Exchanged, CallError> {
        let takes_guarded = !self.roster.is_follower;
        let mut comparison = Comparison::new(scope, takes_guarded);
        let mut answer = None;
        let mut restarts = 0;
        loop {
            let step = self.pinset.read(move |store| {
                let question = comparison.step(&*store.snapshot()?, answer)?;
                Ok((comparison, question))
            });
            let question;
            (comparison, question) = step.await.map_err(call_failed)?;
            answer = match question {
                Some(question) => Some(self.ask(peer, &question).await?),
                None if comparison.is_torn && restarts < RESTARTS => {
                    comparison = Comparison::new(scope, takes_guarded);
                    restarts += 1;
                    None
                }
                None => break,
            };
            // Rows reach a member of Raft through its log. The question has made the other one catch up.
            if self.roster.is_raft {
                self.catch_up_with_log(answer.is_some_and(|answer| answer.is_same()))
                    .await
                    .map_err(call_failed)?;
                return Ok(Exchanged::All);
            }
            if comparison.found.rows.len() + comparison.found.gone.len() > MAX_HELD
                && !self
                    .take_in(&peer, std::mem::take(&mut comparison.found), None)
                    .await
                    .map_err(call_failed)?
            {
                return Ok(Exchanged::Some);
            }
        }
        let saw_guarded = comparison.saw_guarded();
        let has_all = self.take_in(&peer, comparison.found, None).await.map_err(call_failed)?;
        let shares_guarded = takes_guarded && self.roster.is_writer(&peer);
        if shares_guarded {
            self.state.gives_guarded.lock().insert(peer, saw_guarded);
        }
        let Some(mut rows) = comparison.to_give else { return Ok(Exchanged::Some) };
        if !shares_guarded {
            rows = rows.open();
        }
        if !rows.is_empty() {
            self.ask(peer, &rows.into()).await?;
        }
        Ok(if has_all && shares_guarded && saw_guarded { Exchanged::All } else { Exchanged::Some })
    }

    async fn ask(&self, peer: PeerId, question: &Question) -> Result<Answer, CallError> {
        let query = BASE64.encode(&question.encode());
        let calls = self.roster.calls(peer);
        let call = async {
            let query = match self.heads_for(&question.rows).await {
                // Without the heads, the peer calls back twice for them, which takes two round trips.
                Some(heads) => PeerQuery::TablesAfter { heads: BASE64.encode(&heads), query },
                None => PeerQuery::Tables(query),
            };
            query.ask(self.roster.local, &*calls).await
        };
        let answer: String = in_time(Box::pin(call)).await?;
        let answer = BASE64.decode(answer.as_bytes()).ok().and_then(|bytes| Answer::decode(&bytes));
        answer.ok_or_else(|| call_failed("the answer about the tables cannot be read"))
    }

    /// Sends `rows` that this peer has not stored yet.
    pub(super) async fn tell(&self, peer: PeerId, rows: Rows) {
        // If this fails, the peer gets them by its next comparison.
        _ = self.ask(peer, &rows.into()).await;
    }

    /// Answers the question of `peer`, which may have sent its `heads` along. All are in Base64.
    pub(crate) async fn answer(
        &self,
        peer: &PeerId,
        question: &str,
        heads: Option<&str>,
    ) -> Result<String, CallError> {
        let heads = heads.map(|heads| BASE64.decode(heads.as_bytes())).transpose().map_err(call_failed)?;
        let question = BASE64.decode(question.as_bytes()).ok().and_then(|bytes| Question::decode(&bytes));
        let mut question =
            question.ok_or_else(|| call_failed("the question about the tables cannot be read"))?;
        let answer = async {
            let rows = std::mem::take(&mut question.rows);
            if !rows.is_empty() {
                self.take_in(peer, rows.into(), heads).await?;
            }
            let gives_guarded = self.gives_guarded_to(peer);
            let answer = self
                .pinset
                .read(move |store| Ok(question.answer(&*store.snapshot()?, gives_guarded)?))
                .await?;
            if self.roster.is_raft && self.roster.is_trusted(peer) {
                self.catch_up_with_log(answer.is_same()).await?;
            }
            Ok::<_, ApiError>(BASE64.encode(&answer.encode()))
        };
        answer.await.map_err(call_failed)
    }

    /// With Raft, the log brings them to the members.
    fn gives_guarded_to(&self, peer: &PeerId) -> bool {
        let is_member = self.roster.listed()(peer);
        !self.roster.is_follower && is_member && self.roster.is_writer(peer)
    }

    async fn catch_up_with_log(&self, is_same: bool) -> Result<(), ApiError> {
        if !is_same {
            self.pinset.read_barrier().await?;
        }
        self.reload().await
    }

    /// Stores what has come from `peer`, as far as it counts. Returns whether all of it does.
    async fn take_in(
        &self,
        peer: &PeerId,
        mut change: Change,
        heads: Option<Vec<u8>>,
    ) -> Result<bool, ApiError> {
        if self.roster.is_raft || !self.trust.may_merge_from(peer) {
            return Ok(false);
        }
        if !self.roster.is_trusted(peer) {
            self.take_in_vouchers(&change.rows).await?;
        }
        let is_trusted = self.roster.is_trusted(peer);
        if self.roster.is_follower {
            change.rows = change.rows.open();
        }
        if is_trusted && change.rows.has_any_for(Audience::WithPins) {
            self.get_pins_of(*peer, heads).await?;
        }
        if is_trusted && !change.is_empty() {
            self.consensus.change_tables(change).await?;
        }
        self.reload().await?;
        Ok(is_trusted)
    }
}

async fn in_time<T>(call: impl Future<Output = Result<T, CallError>>) -> Result<T, CallError> {
    timeout(ANSWER_LIMIT, call)
        .await
        .unwrap_or(Err(CallError::Timeout { method: "Cluster.Ask", after: ANSWER_LIMIT }))
}
