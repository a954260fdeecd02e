//! Takes the records that a gateway is sent, and brings them from the outbox into the table. A follower asks a writer for that.

use std::{collections::BTreeSet, time::Duration};

use cluster_core::{
    PeerId,
    naming::{index::List, read},
    ports::{cluster_api::ApiError, rpc::CallError},
    tables::{self, Write},
};
use cluster_ipns::{IpnsRecord, KeepError, outbox};
use cluster_runtime::now;
use data_encoding::BASE64;
use tokio::time::timeout;

use super::{RecordService, newest_valid, row_key};
use crate::roster::{call_failed, peer_query::PeerQuery};

/// How long a follower waits for one writer.
const PATIENCE: Duration = Duration::from_secs(5);

impl RecordService {
    /// Stores a record durably, and passes it on. A new key is refused once this peer has taken `limit` keys. None is dropped
    /// for it, or a flood of records would take the operator's sites down.
    pub(super) async fn accept(&self, record: IpnsRecord, limit: usize) -> Result<(), KeepError> {
        let key = record.name();
        let local = self.roster.local;
        let writing = self.outbox.clone().lock_owned().await;
        let accepted = self.pinset.read(move |store| {
            let _writing = writing;
            let view = store.snapshot()?;
            let known = newest_valid(&*view, key)?;
            if known.as_ref().is_some_and(|known| *known != record && !record.is_newer_than(known)) {
                return Ok(Err(KeepError::Outdated));
            }
            let rows = List::Unowned.under(&*view, &local.to_bytes())?;
            let mut taken = BTreeSet::from_iter(outbox::keys(store)?);
            taken.extend(rows.iter().filter_map(|row| Some(read::split_record_key(row)?.0)));
            // A key counts for the peer that took its last record. A flood must not keep its author from coming back here.
            let limit = limit + if known.is_some() { KeepError::MAX_KEYS } else { 0 };
            if taken.len() >= limit && !taken.contains(&key) {
                return Ok(Err(KeepError::Full));
            }
            Ok(Ok(outbox::put(store, &record, now())?))
        });
        accepted.await??;
        // If this fails, `flush_outbox` retries and reports it.
        _ = self.pass_on(key).await;
        Ok(())
    }

    /// Passes on the records of the outbox. Returns their number.
    pub(crate) async fn flush_outbox(&self) -> Result<usize, ApiError> {
        let keys = self.pinset.read(|store| Ok(outbox::keys(store)?)).await?;
        for key in &keys {
            self.pass_on(*key).await?;
        }
        Ok(keys.len())
    }

    async fn pass_on(&self, key: PeerId) -> Result<(), ApiError> {
        let Some(record) = self.pinset.view(move |view| outbox::get(view, key)).await? else {
            return Ok(());
        };
        let roster = &self.roster;
        if roster.is_follower {
            let question =
                PeerQuery::KeepRecord { key: key.to_string(), record: BASE64.encode(record.bytes()) };
            for writer in roster
                .running()
                .into_iter()
                .filter(|peer| roster.is_writer(peer) && roster.is_rust_peer(peer))
            {
                if let Ok(Ok(())) =
                    timeout(PATIENCE, question.ask(roster.local, &*roster.calls(writer))).await
                {
                    break;
                }
            }
        } else {
            self.store(self.writes(&record, record.valid_until(), |served| served).await?).await?;
        }
        let shared = self.stored(key).await?.filter(|(shared, _)| shared.valid_until() > now());
        if record.valid_until() <= now() || shared.is_some_and(|(shared, _)| !record.is_newer_than(&shared)) {
            let writing = self.outbox.clone().lock_owned().await;
            self.pinset
                .read(move |store| Ok(outbox::remove(store, &record).map(|()| drop(writing))?))
                .await?;
        }
        Ok(())
    }

    /// Answers [`PeerQuery::KeepRecord`]. Anybody may be a follower, so these get only half the room.
    pub(crate) async fn keep_here(&self, key: &str, record: &str) -> Result<(), CallError> {
        self.roster.check_may_write().map_err(call_failed)?;
        let bytes = BASE64.decode(record.as_bytes()).map_err(call_failed)?;
        let record =
            IpnsRecord::verify(key.parse().map_err(call_failed)?, &bytes, now()).map_err(call_failed)?;
        self.accept(record, KeepError::MAX_KEYS / 2).await.map_err(call_failed)
    }

    /// Returns the write that deletes the record of a key, if there is one.
    pub(crate) async fn deletion(&self, key: PeerId) -> Result<Vec<Write>, ApiError> {
        Ok(Vec::from_iter(
            self.stored(key).await?.map(|(record, _)| Write::delete::<tables::Records>(&row_key(&record))),
        ))
    }
}
