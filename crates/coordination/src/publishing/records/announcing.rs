//! Puts the stored records into the DHT and to the routers, on each peer that is on the IPFS network.

use std::{collections::HashMap, sync::Arc, time::Duration};

use cluster_core::{Backoff, PeerId, UnixMillis, naming::read, ports::cluster_api::ApiError, tables::Watch};
use cluster_ipns::{ClusterNames, IpnsName};
use cluster_runtime::now;
use futures_util::{StreamExt, future::join_all, stream};
use parking_lot::Mutex;
use tokio::time::timeout;

use super::RecordService;
use crate::roster::peer_query::PeerQuery;

/// The DHT forgets a record after this time, whatever its expiry.
const DHT_REMEMBERS: Duration = Duration::from_hours(48);
const EVERY: Duration = Duration::from_hours(12);
const RETRY: Backoff = Backoff { first: Duration::from_secs(2), max: Duration::from_mins(10) };
/// At half a minute for each, that is enough for 17,000 names. It leaves a public node turns for its searches.
const AT_ONCE: usize = 12;
/// How long a publication waits for the network, and on how many peers. The others announce by themselves.
const PATIENCE: Duration = Duration::from_secs(10);
const ASKED: usize = 16;

/// What this process has announced.
#[derive(Default)]
pub(crate) struct Announced {
    attempts: Mutex<HashMap<PeerId, Attempt>>,
    watch: Mutex<Watch>,
}

#[derive(Clone, Copy, Default)]
struct Attempt {
    /// The sequence number and the expiry of the record.
    record: (u64, UnixMillis),
    next: UnixMillis,
    failures: u32,
    /// When three quarters are over of the time for which the network has last taken a record.
    lapses: Option<UnixMillis>,
}

impl RecordService {
    /// Has the peers announce the record of a key now. Returns what the user should know.
    pub(crate) async fn announce(&self, key: PeerId) -> Option<String> {
        let roster = &self.roster;
        let question = &PeerQuery::AnnounceRecord(key.to_string());
        let ask = |peer| async move {
            let patience = if roster.state(&peer).is_stalled() { PATIENCE / 10 } else { PATIENCE };
            match timeout(patience, question.ask::<Option<String>>(roster.local, &*roster.calls(peer))).await
            {
                Ok(Ok(None)) => None,
                Ok(Ok(Some(cause))) => Some(format!(
                    "the IPFS network has not taken the record yet, and the peers keep trying: {cause}"
                )),
                _ => Some("the record is still on its way to the IPFS network".to_owned()),
            }
        };
        let notes = join_all(self.on_the_network().into_iter().take(ASKED).map(ask)).await;
        let private = || {
            Some(
                "no peer is on the public IPFS network, so only this cluster's gateways know the address"
                    .to_owned(),
            )
        };
        notes.into_iter().min().unwrap_or_else(private)
    }

    /// Answers [`PeerQuery::AnnounceRecord`].
    pub(crate) async fn announce_here(self: Arc<Self>, key: PeerId) -> Result<(), String> {
        let routing = self.routing.as_ref().ok_or("the peer is not on the IPFS network")?;
        let record = self.record(key).await.ok_or("the peer has not got the record yet")?;
        let note =
            |change: &dyn Fn(&mut Attempt)| change(self.announced.attempts.lock().entry(key).or_default());
        note(&|attempt| {
            (attempt.record, attempt.next) = ((record.sequence(), record.valid_until()), now().plus(EVERY))
        });
        let outcome = routing.put(key, record.bytes().clone()).await;
        let lasts = record.valid_until().since(now()).min(DHT_REMEMBERS);
        note(&|attempt| match &outcome {
            Ok(()) => (attempt.failures, attempt.lapses) = (0, Some(now().plus(lasts * 3 / 4))),
            Err(_) => {
                attempt.failures += 1;
                attempt.next = now().plus(RETRY.after(attempt.failures));
            }
        });
        outcome.map_err(|error| error.0)
    }

    /// Announces the records that are new or due. Returns their number, or one of the failures.
    pub(crate) async fn announce_due(self: &Arc<Self>) -> Result<usize, ApiError> {
        if self.routing.is_none() {
            return Ok(0);
        }
        let Announced { attempts, watch } = &self.announced;
        let failure = &Mutex::new(None);
        let mut seen = std::mem::take(&mut *watch.lock());
        let (mut keys, seen) =
            self.pinset.view(|view| Ok((read::changed_records(view, &mut seen)?, seen))).await?;
        *watch.lock() = seen;
        let began = now();
        keys.extend(attempts.lock().iter().filter(|(_, last)| last.next <= began).map(|(key, _)| *key));
        let announce = |key| async move {
            let Some(record) = self.record(key).await else {
                attempts.lock().remove(&key);
                return;
            };
            let last = attempts.lock().get(&key).copied().unwrap_or_default();
            if (last.record < (record.sequence(), record.valid_until()) || last.next <= now())
                && let Err(cause) = self.clone().announce_here(key).await
            {
                *failure.lock() = Some(format!("{}: {cause}", IpnsName::Key(key)));
            }
        };
        let count = keys.len();
        stream::iter(keys).for_each_concurrent(AT_ONCE, announce).await;
        failure
            .lock()
            .take()
            .map_or(Ok(count), |cause| Err(ApiError::Impossible { what: "reach the IPFS network", cause }))
    }

    /// Lists the keys of which [`RecordService::lapses_on_the_network`] is true.
    pub(crate) fn lapsing_on_the_network(&self) -> Vec<PeerId> {
        let attempts = self.announced.attempts.lock();
        let now = now();
        attempts
            .iter()
            .filter(|(_, last)| last.lapses.is_some_and(|at| at <= now))
            .map(|(key, _)| *key)
            .collect()
    }

    /// Returns whether the network is about to forget a record that it once took from this peer.
    pub(crate) fn lapses_on_the_network(&self, key: &PeerId) -> bool {
        self.announced.attempts.lock().get(key).and_then(|last| last.lapses).is_some_and(|at| at <= now())
    }
}
