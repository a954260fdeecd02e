//! The statuses of pins, on this peer and across the cluster, and their recovery.

mod allocated;
mod listing;
mod local;
pub(crate) mod merge;
mod pages;
mod pin_call;
mod rows;
mod totals;

pub(crate) use local::LocalStatus;
pub(crate) use pin_call::PinCall;
pub(crate) use rows::is_in_pinset;
pub use totals::count;

use crate::{pinset_reader::PinsetReader, roster::Roster};
use cluster_core::{
    PeerId, PinKey, StatusFilter,
    pinset::search::PinSearch,
    ports::{
        BoxFuture, PeerCalls, PinsetApi, StatusApi,
        cluster_api::{Answer, ApiError, GlobalPinStatus, LocalPinStatus, Pages, PinStatusOnPeer, Scope},
        ipfs_connector::RepoStat,
        status_api::{FoundStatuses, Totals},
    },
};
use futures_util::{TryStreamExt, future::join_all};
use listing::Listing;
use std::{path::PathBuf, sync::Arc, time::Duration};

/// Timeout for fetching a member's IPFS repository size. It matches the 15 s RPC timeout, so that the local daemon gets
/// as long as remote ones.
const REPO_LIMIT: Duration = Duration::from_secs(15);

/// Combines the statuses that the peers report.
#[derive(Clone)]
pub(crate) struct ClusterStatus {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) local: Arc<LocalStatus>,
    /// The folder in which long answers of Go peers are sorted.
    pub(crate) scratch: PathBuf,
}

impl ClusterStatus {
    /// Builds a placeholder status for `peer` from its last ping, for use when `peer` does not report a status.
    pub(crate) fn template(&self, peer: PeerId) -> PinStatusOnPeer {
        if peer == self.roster.local {
            return PinStatusOnPeer { verified: None, error: String::new(), ..self.local.template() };
        }
        let ping = self.roster.last_ping(&peer);
        crate::status::merge::template(peer, ping.peername, ping.ipfs_id.map(|id| (id, ping.ipfs_addresses)))
    }
}

/// Makes a cluster-wide status from this peer's status alone.
fn as_global(local: LocalPinStatus) -> GlobalPinStatus {
    GlobalPinStatus { pin: local.pin, created: local.created, peers: vec![local.on_peer], shards: None }
}

impl StatusApi for ClusterStatus {
    fn status(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus> {
        Box::pin(async move {
            match scope {
                Scope::Local => self.local.status(&key).await.map(as_global),
                Scope::Cluster => self.call_allocated(key, PinCall::Status).await,
            }
        })
    }

    fn status_all(&self, filter: StatusFilter, scope: Scope) -> Pages<GlobalPinStatus> {
        match scope {
            Scope::Local => self.local.statuses(filter, None, as_global),
            Scope::Cluster => self.list(Listing::Statuses { filter, after: None }),
        }
    }

    fn search_statuses(
        &self,
        search: PinSearch,
        statuses: StatusFilter,
        scope: Scope,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> Answer<'_, FoundStatuses> {
        Box::pin(async move {
            if !search.is_all() {
                let found = self.pinset.search_pins(search, after, limit).await?;
                return self.statuses_of_found(found, statuses, scope).await;
            }
            let after = after.as_deref().map(key_of).transpose()?;
            match scope {
                Scope::Local => self.local.page(statuses, after, limit).await,
                Scope::Cluster => self.page(statuses, after, limit).await,
            }
        })
    }

    fn recover(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus> {
        Box::pin(async move {
            if scope == Scope::Local {
                return self.local.recover(&key).await?.map(as_global).ok_or(ApiError::NotPinned);
            }
            // `call_allocated` contacts nobody about a CID that has left the pinset, but a failed local unpin may still need
            // retrying.
            if self.pinset.pin_of(key.clone()).await?.is_none() {
                self.local.recover(&key).await?;
            }
            self.call_allocated(key, PinCall::Recover).await
        })
    }

    fn recover_all(&self, scope: Scope) -> Pages<GlobalPinStatus> {
        match scope {
            Scope::Local => {
                Box::pin(self.local.recover_all().map_ok(|page| page.into_iter().map(as_global).collect()))
            }
            Scope::Cluster => self.list(Listing::Recovered),
        }
    }

    fn totals(&self) -> Answer<'_, Totals> {
        Box::pin(self.local.totals())
    }

    fn repo_stats(&self) -> BoxFuture<'_, Vec<RepoStat>> {
        Box::pin(async move {
            let calls = self.roster.peers_to_call().into_iter().map(|peer| self.roster.calls(peer));
            let ask = async |calls: Arc<dyn PeerCalls>| {
                tokio::time::timeout(REPO_LIMIT, calls.repo_stat()).await.ok()?.ok()
            };
            join_all(calls.map(ask)).await.into_iter().flatten().collect()
        })
    }
}

fn key_of(position: &[u8]) -> Result<PinKey, ApiError> {
    PinKey::from_bytes(position).map_err(|_| ApiError::BadPosition)
}
