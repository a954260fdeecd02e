//! Puts the stored records into the DHT and to the routers, on each peer that is on the IPFS network.

use std::{collections::HashMap, sync::Arc, time::Duration};

use cluster_core::{Backoff, PeerId, UnixMillis, naming::read, ports::cluster_api::ApiError};
use cluster_names::{ClusterNames, IpnsName, IpnsRecord};
use cluster_runtime::now;
use futures_util::{StreamExt, future::join_all, stream};
use parking_lot::Mutex;
use tokio::time::timeout;

use super::{PAGE, Records};
use crate::question::Question;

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
pub(crate) struct Announced(Mutex<HashMap<PeerId, Attempt>>);

#[derive(Clone, Copy, Default)]
struct Attempt {
    /// The sequence number and the expiry of the record.
    record: (u64, UnixMillis),
    next: UnixMillis,
    failures: u32,
    /// When three quarters are over of the time for which the network has last taken a record.
    lapses: Option<UnixMillis>,
}

impl Records {
    /// Has the peers announce the record of a key now. Returns what the user should know.
    pub(crate) async fn announce(&self, key: PeerId) -> Option<String> {
        let (roster, question) = (&self.roster, &Question::AnnounceRecord(key.to_string()));
        let ask = |peer| async move {
            match timeout(PATIENCE, question.ask::<Option<String>>(roster.local, &*roster.calls(peer))).await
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

    /// Answers [`Question::AnnounceRecord`].
    pub(crate) async fn announce_here(self: Arc<Self>, key: PeerId) -> Result<(), String> {
        let routing = self.routing.as_ref().ok_or("the peer is not on the IPFS network")?;
        let record = self.record(key).await.ok_or("the peer has not got the record yet")?;
        let note = |change: &dyn Fn(&mut Attempt)| change(self.announced.0.lock().entry(key).or_default());
        note(&|attempt| {
            (attempt.record, attempt.next) = ((record.sequence(), record.valid_until()), now().plus(EVERY))
        });
        let outcome = routing.put(key, record.bytes().clone()).await;
        let lasts = record.valid_until().since(now()).min(DHT_REMEMBERS);
        note(&|attempt| match &outcome {
            Ok(()) => (attempt.failures, attempt.lapses) = (0, Some(now().plus(lasts * 3 / 4))),
            Err(error) => {
                attempt.failures += 1;
                attempt.next = now().plus(RETRY.after(attempt.failures));
                tracing::debug!(target: "cluster", name = %IpnsName::Key(key), %error, "cannot announce a record");
            }
        });
        outcome.map_err(|error| error.0)
    }

    /// Announces the records that are new or due. Returns how many rows it has read.
    pub(crate) async fn announce_due(self: &Arc<Self>) -> Result<usize, ApiError> {
        let (mut cursor, mut count) = (read::records(), 0);
        while !cursor.is_done() && self.routing.is_some() {
            let page;
            (page, cursor) = self
                .pinset
                .read(move |store| Ok((read::next_records(&*store.snapshot()?, &mut cursor, PAGE)?, cursor)))
                .await?;
            count += page.len();
            let is_due = |record: &IpnsRecord| {
                let last = self.announced.0.lock().get(&record.name()).copied();
                last.is_none_or(|last| {
                    last.record < (record.sequence(), record.valid_until()) || last.next <= now()
                })
            };
            let records = page.into_iter().filter_map(|(key, row)| IpnsRecord::stored(key, &row.bytes));
            let due = Vec::from_iter(records.filter(is_due).map(|record| record.name()));
            stream::iter(due)
                .for_each_concurrent(AT_ONCE, |key| async move { _ = self.clone().announce_here(key).await })
                .await;
        }
        // Only the entry of a deleted record is so long overdue.
        self.announced.0.lock().retain(|_, last| last.next.plus(DHT_REMEMBERS) > now());
        Ok(count)
    }

    /// Returns whether the network is about to forget a record that it once took from this peer.
    pub(crate) fn lapses_on_the_network(&self, key: &PeerId) -> bool {
        self.announced.0.lock().get(key).and_then(|last| last.lapses).is_some_and(|at| at <= now())
    }
}
