//! The IPNS records that all peers serve: stores them, and finds them on the IPFS network (reference/names.md#ipns-records).

mod announcing;
mod serving;
mod sharing;

use std::{sync::Arc, time::Duration};

use cluster_core::{
    PeerId, UnixMillis,
    naming::{Assignment, KeptRecord, Name, index::List, read},
    ports::{
        BoxFuture, RecordRouting,
        cluster_api::ApiError,
        datastore::{Snapshot, StoreError},
    },
    tables::{self, Domains, Write, stored},
};
use cluster_ipns::{ClusterNames, Domain, IpnsRecord, KeepError, Resolver, outbox};
use cluster_runtime::{now, random};
use data_encoding::BASE64;
use futures_util::future::join_all;
use tokio::time::timeout;

use crate::{
    pins::service::PinService,
    pinset_reader::PinsetReader,
    roster::{Roster, peer_query::PeerQuery},
    sync::tables::Tables,
};

/// A followed record may be valid for centuries. It is kept only this long after its last lookup.
const LEASE: Duration = Duration::from_hours(7 * 24);
/// How many peers look a key up. One may be cut off from the network.
const FINDERS: usize = 3;
const DELETED_AT_ONCE: usize = 1024;

pub(crate) struct RecordService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) resolver: Resolver,
    pub(crate) routing: Option<Arc<dyn RecordRouting>>,
    pub(crate) announced: announcing::Announced,
    /// Held while the outbox is written.
    pub(crate) outbox: Arc<tokio::sync::Mutex<()>>,
}

/// Reads the newest valid record of a key, which may still be on its way into the table.
fn newest_valid(view: &dyn Snapshot, key: PeerId) -> Result<Option<IpnsRecord>, StoreError> {
    let shared = read::record(view, &key)?.and_then(|row| IpnsRecord::stored(key, &row.bytes));
    Ok(IpnsRecord::newest(
        shared.into_iter().chain(outbox::get(view, key)?).filter(|it| it.valid_until() > now()),
    ))
}

fn row_key(record: &IpnsRecord) -> String {
    read::record_key(&record.name(), record.sequence())
}

impl RecordService {
    /// Reads the newest record of a key, which may have expired, and its row.
    pub(crate) async fn stored(&self, key: PeerId) -> Result<Option<(IpnsRecord, KeptRecord)>, ApiError> {
        let row = self.pinset.view(move |view| read::record(view, &key)).await?;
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
            true if row.until == record.valid_until() => kept.until < row.until,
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

    pub(crate) async fn store(&self, writes: Vec<Write>) -> Result<(), ApiError> {
        if !writes.is_empty() {
            self.tables.spread(&self.tables.store(writes).await?).await;
        }
        Ok(())
    }

    /// Lists the running peers that are on the IPFS network. Those most likely to answer come first: in a partition, the
    /// others count as running until their pings expire.
    fn on_the_network(&self) -> Vec<PeerId> {
        let roster = &self.roster;
        let mut peers = roster.running();
        peers.retain(|peer| {
            let ping = roster.last_ping(peer);
            match ping.report {
                _ if *peer == roster.local => self.routing.is_some(),
                Some(report) => report.public_node || !(ping.has_node(peer) || report.follower),
                None => false,
            }
        });
        let reachable = roster.reachable();
        peers.sort_by_cached_key(|peer| {
            (*peer != roster.local, !reachable.contains(peer), !roster.is_trusted(peer), random())
        });
        peers
    }

    /// Returns the newest valid record of a key that is stored, or that the network shows within `limit`.
    pub(crate) async fn find(&self, key: PeerId, limit: Duration) -> Option<IpnsRecord> {
        let roster = &self.roster;
        let question = &PeerQuery::FindRecord(key.to_string());
        let ask = |peer| async move {
            let answer: Option<String> =
                timeout(limit, question.ask(roster.local, &*roster.calls(peer))).await.ok()?.ok()?;
            IpnsRecord::verify(key, &BASE64.decode(answer?.as_bytes()).ok()?, now()).ok()
        };
        let found = join_all(
            self.on_the_network()
                .into_iter()
                .filter(|peer| !roster.state(peer).is_stalled())
                .take(FINDERS)
                .map(ask),
        )
        .await;
        IpnsRecord::newest(self.record(key).await.into_iter().chain(found.into_iter().flatten()))
    }

    /// Answers [`PeerQuery::FindRecord`].
    pub(crate) async fn find_here(&self, key: PeerId) -> Option<String> {
        Some(BASE64.encode(&self.routing.as_ref()?.find(key).await?))
    }

    /// Deletes the rows that are outdated, and releases those that are held back. Returns how many of those there are.
    pub(crate) async fn expire(&self, pin_service: &PinService) -> Result<usize, ApiError> {
        if !self.tables.is_first_writer() {
            return Ok(0);
        }
        let time = self.roster.expiry_time();
        let read = self.pinset.view(move |view| {
            let mut outdated = Vec::new();
            let mut held_back = Vec::new();
            for row in List::Expiries.before(view, time)? {
                let Some((key, _)) = read::split_record_key(&row) else { continue };
                if read::record(view, &key)?.filter(|it| !it.served.is_empty())
                    == stored::row::<tables::Records>(view, &row)?
                {
                    let is_followed =
                        read::names_with(view, List::Following, &key)?.iter().any(Name::is_followed_whole);
                    held_back.push((key, is_followed));
                } else if outdated.len() < DELETED_AT_ONCE {
                    outdated.push(row);
                }
            }
            Ok((stored::deletions::<tables::Records>(view, &outdated)?, held_back))
        });
        let (deletions, held_back) = read.await?;
        if !deletions.is_empty() {
            self.tables.consensus.change_tables(deletions.into()).await?;
        }
        for (key, is_followed) in &held_back {
            self.release(*key, *is_followed, pin_service).await?;
        }
        Ok(held_back.len())
    }
}

impl ClusterNames for RecordService {
    fn record(&self, key: PeerId) -> BoxFuture<'_, Option<IpnsRecord>> {
        Box::pin(async move { self.pinset.view(move |view| newest_valid(view, key)).await.ok()? })
    }

    fn served(&self, key: PeerId) -> BoxFuture<'_, Option<IpnsRecord>> {
        Box::pin(async move { IpnsRecord::stored(key, &self.stored(key).await.ok()??.1.served) })
    }

    fn assignment(&self, domain: &Domain) -> Option<Assignment> {
        self.roster.rows().get::<Domains>(&domain.to_string())
    }

    fn keep(&self, record: IpnsRecord) -> BoxFuture<'_, Result<(), KeepError>> {
        Box::pin(self.accept(record, KeepError::MAX_KEYS))
    }
}
