//! Remembers answers about names, and bounds the lookups that visitors cause.

use super::sources::{Answer, NameSources};
use crate::IpnsName;
use cluster_runtime::{now, spawn};
use hashlink::LruCache;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};

/// How many answers are remembered. The one that was not used for longest goes first.
const MAX_NAMES: usize = 1024;

/// How many lookups run at once. Further ones fail.
pub(super) const MAX_LOOKUPS: usize = 64;

/// An answer is used for its TTL, within these bounds.
const SHORTEST: Duration = Duration::from_secs(5);
const LONGEST: Duration = Duration::from_hours(1);

/// A name that led nowhere is looked up again after this time.
const RETRY: Duration = Duration::from_secs(30);

/// If there is an older answer, a visitor waits only this long for the new one. The lookup goes on.
const PATIENCE: Duration = Duration::from_secs(2);

pub(super) struct Cache {
    /// Each answer, and until when it is fresh.
    answers: Mutex<LruCache<IpnsName, (Answer, Instant)>>,
    lookups: Arc<Semaphore>,
}

impl Default for Cache {
    fn default() -> Self {
        Self { answers: Mutex::new(LruCache::new(MAX_NAMES)), lookups: Arc::new(Semaphore::new(MAX_LOOKUPS)) }
    }
}

impl Cache {
    /// `is_stored` says that the caller has a record to fall back on.
    pub(super) async fn ask(
        self: &Arc<Self>,
        sources: &Arc<NameSources>,
        name: &IpnsName,
        is_stored: bool,
    ) -> Answer {
        let known = self.answers.lock().get(name).cloned();
        let old = match known {
            Some((answer, until)) if until > Instant::now() => return answer.aged(until),
            Some((answer, until)) => Some(answer.aged(until)),
            None => is_stored.then_some(Answer::Nothing),
        };
        let Ok(turn) = self.lookups.clone().try_acquire_owned() else { return old.unwrap_or(Answer::Failed) };
        if let Some(old) = &old {
            // Meanwhile, other visitors get the older answer at once.
            self.answers.lock().insert(name.clone(), (old.clone(), Instant::now() + RETRY));
        }
        let cache = self.clone();
        let sources = sources.clone();
        let name = name.clone();
        let known = old.clone();
        let lookup = spawn(async move {
            let answer = sources.ask(&name).await.or_newer(known.unwrap_or(Answer::Nothing));
            let fresh_for = match &answer {
                Answer::Link(_, ttl) => *ttl,
                Answer::Record(record) => record.ttl(now()),
                Answer::Nothing | Answer::Failed => RETRY,
            };
            let until = Instant::now() + fresh_for.clamp(SHORTEST, LONGEST);
            cache.answers.lock().insert(name, (answer.clone(), until));
            drop(turn);
            answer
        });
        match old {
            Some(old) => timeout(PATIENCE, lookup).await.ok().and_then(Result::ok).unwrap_or(old),
            None => lookup.await.unwrap_or(Answer::Failed),
        }
    }
}

impl Answer {
    /// Leaves a link only the rest of its TTL.
    fn aged(self, until: Instant) -> Self {
        match self {
            Self::Link(path, ttl) => Self::Link(path, ttl.min(until.duration_since(Instant::now()))),
            other => other,
        }
    }
}
