//! Paginated pin statuses: cluster-wide, and for search results.

use super::{ClusterStatus, PinCall, as_global, listing::Listing};
use crate::status::merge::of_pin;
use cluster_core::{
    Pin, PinKey, StatusFilter, TrackerStatus,
    pinset::search::FoundPins,
    ports::{
        cluster_api::{ApiError, GlobalPinStatus, LocalPinStatus, Scope},
        status_api::FoundStatuses,
    },
};
use futures_util::TryStreamExt;

impl ClusterStatus {
    /// Reads a page of all peers' statuses.
    pub(crate) async fn page(
        &self,
        statuses: StatusFilter,
        after: Option<PinKey>,
        limit: usize,
    ) -> Result<FoundStatuses, ApiError> {
        let mut pages = self.list(Listing::Statuses { filter: statuses, after });
        let mut found = Vec::new();
        while found.len() <= limit
            && let Some(page) = pages.try_next().await?
        {
            found.extend(page);
        }
        let next = (found.len() > limit)
            .then(|| found.get(limit - 1).map(|status| status.pin.key().as_bytes().to_vec()))
            .flatten();
        found.truncate(limit);
        Ok(FoundStatuses { statuses: found, next })
    }

    /// Reads the statuses of pins that a search found.
    pub(crate) async fn statuses_of_found(
        &self,
        found: FoundPins,
        statuses: StatusFilter,
        scope: Scope,
    ) -> Result<FoundStatuses, ApiError> {
        let passes =
            move |status: &GlobalPinStatus| status.peers.iter().any(|peer| statuses.matches(peer.status));
        let local = self.roster.local;
        // A peer to which a pin is allocated is called even while it is not a member.
        let is_allocated_away = |pin: &Pin| pin.allocations.iter().any(|peer| *peer != local);
        let all = match scope {
            Scope::Cluster
                if self.roster.peers_to_call() != [local] || found.pins.iter().any(is_allocated_away) =>
            {
                self.call_allocated_for(found.pins, PinCall::ListedStatus).await
            }
            Scope::Local | Scope::Cluster => {
                let statuses = self.local.statuses_of(found.pins.iter().map(Pin::key).collect()).await?;
                let with_pin = |(pin, status): (Pin, LocalPinStatus)| as_global(of_pin(pin, status.on_peer));
                // A pin may have been removed since it was found.
                let is_tracked =
                    |(_, status): &(Pin, LocalPinStatus)| status.on_peer.status != TrackerStatus::Unpinned;
                found.pins.into_iter().zip(statuses).filter(is_tracked).map(with_pin).collect()
            }
        };
        Ok(FoundStatuses { statuses: all.into_iter().filter(passes).collect(), next: found.next })
    }
}
