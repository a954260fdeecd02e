//! Sharded roots (reference/shards.md, ADR 0038).
//!
//! `upload` cuts the blocks of an upload into shards, which `builder` stores on the peers that `rooms` chooses. `repack` then
//! proves that they cover the root. `job` does the same for `pin add --shard`, and takes the steps that `due` finds.
//! `requests` and `listing` wrap the operator's ports, so that a root looks like one pin. No other service treats a shard
//! differently from any pin.

mod attendance;
mod builder;
mod claims;
mod derived;
mod due;
mod job;
mod listing;
mod manifests;
mod other_form;
mod pages;
mod repack;
mod requests;
mod restore;
mod rooms;
mod settle;
mod status;
mod survey;
mod tenants;
mod upload;
mod whole_form;

pub(crate) use attendance::Attendance;
pub(crate) use listing::WithRoots;
pub(crate) use manifests::KnownShards;
pub(crate) use pages::shown_roots;
pub(crate) use requests::PinsWithRoots;
pub(crate) use restore::RestoresWithRoots;
pub(crate) use survey::Surveyed;
pub(crate) use upload::{ShardedUpload, check_upload};

use crate::{
    SyncStatus, Tables, job_failures::JobFailures, ownership::claims::ClaimService,
    pinset_reader::PinsetReader, roster::Roster, status::ClusterStatus,
};
use arc_swap::ArcSwap;
use cluster_core::{
    PinKey,
    ports::{IpfsConnector, cluster_api::ApiError},
    release::Release,
    shards::{Part, Record, State, Wanted, read},
    tables::{UsesShards, Write},
};
use cluster_fetch::ContentReader;
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::AtomicU64},
};
use tokio::sync::Notify;

/// Keeps the records of sharded roots, and their claims.
pub struct Sharding {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) claims: Arc<ClaimService>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) status: Arc<ClusterStatus>,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) content: Arc<ContentReader>,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
    pub(crate) local: LocalState,
}

#[derive(Default)]
pub(crate) struct LocalState {
    /// The records on which a request to this peer is at work. The job leaves them alone.
    in_requests: Mutex<BTreeSet<u64>>,
    /// Held from reading a record until its change is stored.
    changing: tokio::sync::Mutex<()>,
    has_work: Notify,
    failures: JobFailures,
    /// The last record whose claims the job has compared with it, and the position among those of the next.
    compared: Mutex<(u64, Vec<u8>)>,
    /// Only on a follower.
    known: ArcSwap<KnownShards>,
    /// The digest of the public tables from which that was made.
    read_digest: AtomicU64,
}

/// Keeps the job away from a record until it is dropped.
struct InRequest {
    sharding: Arc<Sharding>,
    id: u64,
}

impl InRequest {
    fn new(sharding: &Arc<Sharding>, id: u64) -> Self {
        sharding.local.in_requests.lock().insert(id);
        Self { sharding: sharding.clone(), id }
    }
}

impl Drop for InRequest {
    fn drop(&mut self) {
        self.sharding.local.in_requests.lock().remove(&self.id);
        self.sharding.local.has_work.notify_one();
    }
}

fn impossible<T>(what: &'static str, cause: impl Into<String>) -> Result<T, ApiError> {
    Err(ApiError::Impossible { what, cause: cause.into() })
}

impl Sharding {
    /// Returns whether there has ever been a sharded root. It reads nothing.
    pub(crate) fn is_used(&self) -> bool {
        self.roster.rows().has::<UsesShards>(&())
    }

    pub(crate) async fn records(&self) -> Result<Vec<Record>, ApiError> {
        if self.is_used() { self.pinset.view(read::all).await } else { Ok(Vec::new()) }
    }

    pub(crate) async fn current(&self, root: PinKey) -> Result<Option<Record>, ApiError> {
        self.pinset.view(move |view| read::current(view, &root)).await
    }

    pub(crate) async fn shown(&self, root: PinKey) -> Result<Option<Record>, ApiError> {
        self.pinset.view(move |view| read::listed(view, &root)).await
    }

    /// Reads the record of a root that a name keeps in shards, and of which the operator has no pin.
    async fn kept_for_name(&self, root: PinKey) -> Result<Option<Record>, ApiError> {
        self.pinset
            .view(move |view| {
                let derived = read::shown(view, &root)?.filter(|record| record.is_derived);
                Ok(if derived.is_some() && read::has_sharded_version(view, &root)? { derived } else { None })
            })
            .await
    }

    /// Reads the record that stands for the operator's pin of `root`. While it is joining, the whole pin does.
    async fn operators_root(&self, root: PinKey) -> Result<Option<Record>, ApiError> {
        let record = self.pinset.view(move |view| read::of_operator(view, &root)).await?;
        Ok(record.filter(|record| record.state != State::Joining))
    }

    pub(crate) async fn wanted(&self, record: &Record) -> Result<Wanted, ApiError> {
        let record = record.clone();
        self.pinset.view(move |view| read::wanted(view, &record)).await
    }

    pub(crate) async fn parts(&self, record: &Record) -> Result<Vec<Part>, ApiError> {
        let record = record.clone();
        self.pinset.view(move |view| read::parts(view, &record)).await
    }

    /// Stores a new record. The running peers have it before its first claim, so that no claim is left without it.
    async fn create(&self, record: &Record) -> Result<(), ApiError> {
        self.roster.may_write().await?;
        self.roster.require(Release::PREVIOUS).await?;
        if !self.is_used() {
            self.tables.set::<UsesShards>((), true).await?;
        }
        self.write(vec![record.to_write()]).await
    }

    async fn write(&self, writes: Vec<Write>) -> Result<(), ApiError> {
        let rows = self.tables.store(writes).await?;
        self.local.has_work.notify_one();
        self.tables.spread(&rows).await;
        Ok(())
    }

    /// Stores what `change` makes of the newest version of a record, and returns that.
    async fn update(
        &self,
        id: u64,
        change: impl FnOnce(Record) -> Option<Record>,
    ) -> Result<Option<Record>, ApiError> {
        let changing = self.local.changing.lock().await;
        let Some(new) = self.pinset.view(move |view| read::by_id(view, id)).await?.and_then(change) else {
            return Ok(None);
        };
        let rows = self.tables.store(vec![new.to_write()]).await?;
        drop(changing);
        self.local.has_work.notify_one();
        self.tables.spread(&rows).await;
        Ok(Some(new))
    }

    /// Like [`Sharding::update`], unless the record has changed since it was read.
    async fn update_unchanged(
        &self,
        record: &Record,
        change: impl FnOnce(&Record) -> Record,
    ) -> Result<Option<Record>, ApiError> {
        self.update(record.id, |newest| newest.is_same_version(record).then(|| change(&newest))).await
    }

    /// Notes the progress of an unchanged record.
    async fn advance(&self, record: &Record, state: State) -> Result<(), ApiError> {
        self.update_unchanged(record, |it| it.progressed(state, self.roster.local, self.roster.dating_time()))
            .await
            .map(drop)
    }

    /// Removes the wishes of an unchanged record, which have expired, or are kept in another place.
    async fn end(&self, record: &Record, state: State) -> Result<(), ApiError> {
        self.update_unchanged(record, |it| it.ended(state, self.roster.local, self.roster.dating_time()))
            .await
            .map(drop)
    }
}
