//! Finds out which blocks the cluster stores (reference/rest-api.md#incremental-uploads).

use super::{
    attempts::Stop,
    cache::{Cache, Key},
    known_blocks::KnownBlocks,
};
use cluster_client::{
    Client, ClientError, ContactProblem, TransportError,
    api_types::{Offer, OfferAnswer, core::ports::add_api::MAX_OFFERED},
};
use cluster_unixfs::LongCid;
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

/// An offer whose connection breaks is repeated so often. Otherwise a large file would be read anew.
const REPEATS: u32 = 2;
const REPEAT_AFTER: Duration = Duration::from_millis(500);

/// How long a peer may take to answer an offer. It may ask several holders in turn.
pub(super) const ANSWER_LIMIT: Duration = Duration::from_secs(45);

/// The connection counts as lost if client and peer have both been waiting for each other for this long.
const STALL: Duration = Duration::from_secs(10);

/// So many offers of cached files run at once.
const AT_ONCE: usize = 4;

/// Who knows which blocks can be left out.
#[derive(Clone)]
pub(super) enum Lookup {
    Offers(Offers),
    /// The pin of the new version checks that nothing is missing.
    CurrentVersion(Arc<KnownBlocks>),
}

/// The offers of one upload.
#[derive(Clone)]
pub(super) struct Offers {
    pub(super) client: Client,
    pub(super) upload: u64,
    /// Whether this upload has had an answer to an offer.
    pub(super) is_supported: Arc<AtomicBool>,
    /// Whether the content is so large that waiting for distant holders costs more than sending the first batch in vain.
    pub(super) is_large: bool,
    pub(super) is_sharded: bool,
}

impl Lookup {
    pub(super) fn is_supported(&self) -> bool {
        !matches!(self, Self::Offers(offers) if !offers.is_supported.load(Relaxed))
    }

    pub(super) async fn stored(self, cids: Vec<LongCid>) -> Result<Vec<bool>, Stop> {
        match self {
            Self::Offers(offers) => {
                offers.ask(&cids, offers.is_large && !offers.is_supported.load(Relaxed)).await
            }
            Self::CurrentVersion(known) => Ok(cids.iter().map(|cid| known.has(cid)).collect()),
        }
    }
}

impl Offers {
    async fn stored(&self, cids: &[LongCid]) -> Result<Vec<bool>, Stop> {
        self.ask(cids, false).await
    }

    async fn ask(&self, cids: &[LongCid], quick: bool) -> Result<Vec<bool>, Stop> {
        let is_supported = self.is_supported.load(Relaxed);
        let mut repeats = 0..REPEATS;
        if cids.is_empty() && is_supported {
            return Ok(Vec::new());
        }
        let mut offer = Offer::default();
        offer.cids = cids.iter().map(LongCid::to_string).collect();
        offer.quick = quick;
        offer.shard = self.is_sharded;
        loop {
            match self.client.offer(self.upload, &offer).await {
                Ok(OfferAnswer { stored, .. }) if stored.len() == cids.len() => {
                    self.is_supported.store(true, Relaxed);
                    return Ok(stored);
                }
                Err(error @ ClientError::Transport { .. })
                    if is_supported && error.contact_problem().is_none() && repeats.next().is_some() =>
                {
                    tokio::time::sleep(REPEAT_AFTER).await;
                }
                Err(error)
                    if matches!(error, ClientError::Transport { .. })
                        || (is_supported && error.code() != 501) =>
                {
                    return Err(error.into());
                }
                // If the cause holds for any upload, the next request reports it.
                _ => return Err(Stop::NoOffers),
            }
        }
    }

    /// Waits until the request's connection is lost without a sign, or the peer is frozen. TCP takes a quarter of an hour to
    /// notice the first, and a time limit would also end an upload that only waits for a slow holder.
    pub(super) async fn until_lost(&self, blocked: &Mutex<Option<Instant>>) -> ClientError {
        loop {
            tokio::time::sleep(STALL / 2).await;
            let blocked_since = *blocked.lock();
            let Some(since) = blocked_since.filter(|since| since.elapsed() >= STALL) else { continue };
            match self.client.offer(self.upload, &Offer::default()).await {
                _ if *blocked.lock() != Some(since) => {}
                Ok(answer) if answer.idle_seconds >= STALL.as_secs() => {
                    let source = TransportError::new("the peer receives nothing of what is sent");
                    return match self.client.answering_host().await {
                        Ok(host) => ClientError::Transport { host, source },
                        Err(error) => error,
                    };
                }
                Err(error) if error.contact_problem() == Some(ContactProblem::TimedOut) => return error,
                _ => {}
            }
        }
    }

    /// Removes from `cache` the files that the cluster lacks. If it has their last root, they need no offers of their own.
    /// `base` is offered only so that its holders get the upload.
    pub(super) async fn confirm(&self, cache: &Cache, base: Option<LongCid>) -> Result<(), Stop> {
        if let Some(base) = base.filter(|base| Some(*base) != cache.root()) {
            self.stored(&[base]).await?;
        }
        let has_root = match cache.root() {
            Some(root) => self.stored(&[root]).await? == [true],
            None => false,
        };
        let unconfirmed = cache.unconfirmed(has_root);
        let checks = Vec::from_iter(
            unconfirmed.chunks(MAX_OFFERED).map(|keys| self.confirm_files(cache, keys).boxed()),
        );
        stream::iter(checks).buffered(AT_ONCE).try_collect().await
    }

    async fn confirm_files(&self, cache: &Cache, keys: &[Key]) -> Result<(), Stop> {
        let (keys, cids): (Vec<_>, Vec<_>) =
            keys.iter().filter_map(|key| Some((*key, cache.cid_of(key)?))).unzip();
        let stored = self.stored(&cids).await?;
        let lacking = keys.iter().zip(stored).filter(|(_, is_stored)| !is_stored);
        lacking.for_each(|(key, _)| cache.remove(key));
        Ok(())
    }
}
