//! The IPNS records that all peers serve: stores them, and finds them on the IPFS network (reference/names.md#ipns-records).

mod announcing;
mod serving;
mod sharing;

use std::{sync::Arc, time::Duration};

use cluster_core::{
    PeerId, UnixMillis,
    capability::Capability,
    naming::{Assignment, KeptRecord, read},
    ports::{BoxFuture, RecordRouting, cluster_api::ApiError},
    tables::{self, Domains, Write, stored},
};
use cluster_names::{ClusterNames, Domain, IpnsRecord, Resolver};
use cluster_runtime::{now, random};
use data_encoding::BASE64;
use futures_util::future::join_all;
use tokio::time::timeout;

use crate::{pinset_reader::PinsetReader, question::Question, roster::Roster, tables::Tables};

/// A record of others may be valid for centuries. It is kept only this long after somebody last wanted it.
const LEASE: Duration = Duration::from_hours(7 * 24);
/// How many peers look a key up. One may be cut off from the network.
const FINDERS: usize = 3;
const PAGE: usize = 256;

pub(crate) struct Records {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) resolver: Resolver,
    pub(crate) routing: Option<Arc<dyn RecordRouting>>,
    pub(crate) announced: announcing::Announced,
}

pub(crate) fn row_key(record: &IpnsRecord) -> String {
    read::record_key(&record.name(), record.sequence())
}

impl Records {
    /// Reads the newest record of a key, which may have expired, and its row.
    pub(crate) async fn stored(&self, key: PeerId) -> Result<Option<(IpnsRecord, KeptRecord)>, ApiError> {
        let row = self.pinset.read(move |store| Ok(read::record(&*store.snapshot()?, &key)?)).await?;
        Ok(row.and_then(|row| Some((IpnsRecord::stored(key, &row.bytes)?, row))))
    }

    /// Returns the writes that keep `record` at most `until` then; none if they would change too little, or go back.
    /// `served` gets what the gateways serve by so far, and returns that for the new row.
    pub(crate) async fn writes(
        &self,
        record: &IpnsRecord,
        until: UnixMillis,
        served: impl FnOnce(Vec<u8>) -> Vec<u8>,
    ) -> Result<Vec<Write>, ApiError> {
        let old = self.stored(record.name()).await?;
        let served = served(old.as_ref().map(|(_, row)| row.served.clone()).unwrap_or_default());
        let row =
            KeptRecord { until: until.min(record.valid_until()), bytes: record.bytes().to_vec(), served };
        let is_news = old.as_ref().is_none_or(|(old, kept)| match old == record {
            true => kept.until.since(now()) < row.until.since(now()) / 2,
            false => record.is_newer_than(old),
        });
        let replaced = old.filter(|(old, _)| old.sequence() < record.sequence());
        let deletion = replaced.map(|(old, _)| Write::delete::<tables::Records>(&row_key(&old)));
        let writes = deletion.into_iter().chain([Write::put::<tables::Records>(&row_key(record), &row)]);
        Ok(writes.filter(|_| is_news && row.until > now()).collect())
    }

    /// Has all peers serve a record that somebody else has signed.
    pub(crate) async fn keep_alive(&self, record: &IpnsRecord) -> Result<(), ApiError> {
        self.store(self.writes(record, now().plus(LEASE), |served| served).await?).await
    }

    async fn store(&self, writes: Vec<Write>) -> Result<(), ApiError> {
        if !writes.is_empty() {
            self.tables.spread(&self.tables.store(writes).await?).await;
        }
        Ok(())
    }

    /// Lists the running peers that are on the IPFS network, the trusted ones first.
    fn on_the_network(&self) -> Vec<PeerId> {
        let roster = &self.roster;
        let mut peers = roster.heard();
        peers.retain(|peer| {
            let ping = roster.last_ping(peer);
            match ping.report {
                _ if *peer == roster.local => self.routing.is_some(),
                Some(report) if report.has(Capability::Names) => {
                    report.public_node || !(ping.has_node(peer) || report.follower)
                }
                _ => false,
            }
        });
        peers.sort_by_cached_key(|peer| (!roster.is_trusted(peer), random()));
        peers
    }

    /// Returns the newest valid record of a key that is stored, or that the network shows within `limit`.
    pub(crate) async fn find(&self, key: PeerId, limit: Duration) -> Option<IpnsRecord> {
        let (roster, question) = (&self.roster, &Question::FindRecord(key.to_string()));
        let ask = |peer| async move {
            let answer: Option<String> =
                timeout(limit, question.ask(roster.local, &*roster.calls(peer))).await.ok()?.ok()?;
            IpnsRecord::verify(key, &BASE64.decode(answer?.as_bytes()).ok()?, now()).ok()
        };
        let found = join_all(self.on_the_network().into_iter().take(FINDERS).map(ask)).await;
        IpnsRecord::newest(self.record(key).await.into_iter().chain(found.into_iter().flatten()))
    }

    /// Answers [`Question::FindRecord`].
    pub(crate) async fn find_here(&self, key: PeerId) -> Option<String> {
        Some(BASE64.encode(&self.routing.as_ref()?.find(key).await?))
    }

    /// Deletes the rows that are outdated. Returns the keys that are served as followed ones.
    pub(crate) async fn tidy(&self) -> Result<Vec<PeerId>, ApiError> {
        let (mut cursor, mut followed) = (read::records(), Vec::new());
        while !cursor.is_done() && self.tables.is_first_writer() {
            let rows;
            (rows, cursor, followed) = self
                .pinset
                .read(move |store| {
                    let (view, mut outdated) = (store.snapshot()?, Vec::new());
                    for (key, row) in read::next_records(&*view, &mut cursor, PAGE)? {
                        // The next record of a followed key inherits `served`.
                        let is_over = row.until <= now() && row.served.is_empty();
                        if is_over || read::record(&*view, &key)?.as_ref() != Some(&row) {
                            outdated.extend(IpnsRecord::stored(key, &row.bytes).as_ref().map(row_key));
                        } else if !row.served.is_empty() {
                            followed.push(key);
                        }
                    }
                    Ok((stored::deletions::<tables::Records>(&*view, &outdated)?, cursor, followed))
                })
                .await?;
            if !rows.is_empty() {
                self.tables.consensus.change_tables(rows.into()).await?;
            }
        }
        Ok(followed)
    }
}

impl ClusterNames for Records {
    fn record(&self, key: PeerId) -> BoxFuture<'_, Option<IpnsRecord>> {
        Box::pin(async move {
            Some(self.stored(key).await.ok()??.0).filter(|record| record.valid_until() > now())
        })
    }

    fn served(&self, key: PeerId) -> BoxFuture<'_, Option<IpnsRecord>> {
        Box::pin(async move { IpnsRecord::stored(key, &self.stored(key).await.ok()??.1.served) })
    }

    fn assignment(&self, domain: &Domain) -> Option<Assignment> {
        self.roster.rows().get::<Domains>(&domain.to_string())
    }

    fn share(&self, record: IpnsRecord) -> BoxFuture<'_, ()> {
        // If this fails, `share_given` does it.
        Box::pin(async move { _ = self.pass_on(&record).await })
    }
}
