//! Lets tokens work on a follower, which gets no table of them: it asks a trusted peer about each (reference/access.md#tokens).

use crate::{PeerQuery, roster::Roster};
use cluster_core::{access::Grant, ports::BoxFuture, tables::Row};
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};

/// An answer is used without asking again for this long, and for [`MAX_AGE`] if no trusted peer answers.
const FRESH_FOR: Duration = Duration::from_secs(1);
const MAX_AGE: Duration = Duration::from_mins(1);
const ANSWER_LIMIT: Duration = Duration::from_secs(3);
/// Clients with made-up tokens must not flood the trusted peers.
const AT_ONCE: usize = 4;

type Hash = [u8; 32];

pub(crate) struct RemoteTokens {
    roster: Arc<Roster>,
    /// Only the operator's own followers take the cluster's tokens.
    is_enabled: bool,
    known: Mutex<HashMap<Hash, (String, Grant, Instant)>>,
    turns: Semaphore,
}

impl RemoteTokens {
    pub(crate) fn new(roster: Arc<Roster>, is_volunteer: bool) -> Arc<Self> {
        let is_enabled = roster.is_follower && !is_volunteer;
        Arc::new(Self { roster, is_enabled, known: Mutex::default(), turns: Semaphore::new(AT_ONCE) })
    }

    /// Returns the name and the grant of a token.
    pub(super) fn get(self: &Arc<Self>, hash: Hash) -> Option<(String, Grant)> {
        let (name, grant, _) =
            self.known.lock().get(&hash).filter(|(.., at)| at.elapsed() < MAX_AGE)?.clone();
        // A long response checks its token again and again, and cannot wait.
        self.refresh(hash).filter(|_| self.turns.available_permits() > 0).map(cluster_runtime::spawn);
        Some((name, grant))
    }

    /// Returns `None` if there is nothing to ask.
    pub(super) fn refresh(self: &Arc<Self>, hash: Hash) -> Option<BoxFuture<'static, ()>> {
        (self.is_enabled && !self.is_fresh(&hash)).then(|| Box::pin(self.clone().ask(hash)) as _)
    }

    fn is_fresh(&self, hash: &Hash) -> bool {
        self.known.lock().get(hash).is_some_and(|(.., at)| at.elapsed() < FRESH_FOR)
    }

    async fn ask(self: Arc<Self>, hash: Hash) {
        let turn = timeout(ANSWER_LIMIT, self.turns.acquire()).await;
        let roster = &self.roster;
        let query = PeerQuery::Token(hash);
        if turn.is_err() || self.is_fresh(&hash) {
            return;
        }
        for writer in roster.some_writers() {
            if let Ok(Ok(found)) = timeout(
                ANSWER_LIMIT,
                query.ask::<Option<(String, Vec<u8>)>>(roster.local, &*roster.calls(writer)),
            )
            .await
            {
                let mut known = self.known.lock();
                known.retain(|other, (.., at)| *other != hash && at.elapsed() < MAX_AGE);
                return known.extend(
                    found.and_then(|(name, grant)| {
                        Some((hash, (name, Grant::decode(&grant)?, Instant::now())))
                    }),
                );
            }
        }
    }
}
