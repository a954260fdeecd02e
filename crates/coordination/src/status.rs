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
    ports::cluster_api::{ApiError, GlobalPinStatus, LocalPinStatus, PinStatusOnPeer, Scope},
};
use futures_util::TryStreamExt;
use listing::{Listing, Pages};
use std::{path::PathBuf, sync::Arc};

/// Combines the statuses that the peers report.
pub(crate) struct ClusterStatus {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) local: Arc<LocalStatus>,
    /// The folder in which long answers of Go peers are sorted.
    pub(crate) scratch: PathBuf,
}

impl ClusterStatus {
    pub(crate) async fn status(&self, key: PinKey, scope: Scope) -> Result<GlobalPinStatus, ApiError> {
        match scope {
            Scope::Local => self.local.status(&key).await.map(as_global),
            Scope::Cluster => self.call_allocated(key, PinCall::Status).await,
        }
    }

    pub(crate) fn status_all(self: &Arc<Self>, filter: StatusFilter, scope: Scope) -> Pages {
        match scope {
            Scope::Local => self.local.statuses(filter, None, as_global),
            Scope::Cluster => self.list(Listing::Statuses { filter, after: None }),
        }
    }

    pub(crate) async fn recover(&self, key: PinKey, scope: Scope) -> Result<GlobalPinStatus, ApiError> {
        if scope == Scope::Local {
            return self.local.recover(&key).await?.map(as_global).ok_or(ApiError::NotPinned);
        }
        // `call_allocated` contacts nobody about a CID that has left the pinset, but a failed local unpin may still need
        // retrying.
        if self.pinset.pin_of(key.clone()).await?.is_none() {
            self.local.recover(&key).await?;
        }
        self.call_allocated(key, PinCall::Recover).await
    }

    pub(crate) fn recover_all(self: &Arc<Self>, scope: Scope) -> Pages {
        match scope {
            Scope::Local => {
                Box::pin(self.local.recover_all().map_ok(|page| page.into_iter().map(as_global).collect()))
            }
            Scope::Cluster => self.list(Listing::Recovered),
        }
    }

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
    GlobalPinStatus { pin: local.pin, created: local.created, peers: vec![local.on_peer] }
}
