//! Paginated pin statuses: local, cluster-wide, and for search results.

use super::{Peer, allocated::PinCall, cluster_api::alone, listing::Listing, local_status::tracked};
use crate::status::of_tracked;
use cluster_core::{
    Pin, PinKey, StatusFilter, TrackerStatus,
    pinset::search::FoundPins,
    ports::{
        browse_api::FoundStatuses,
        cluster_api::{ApiError, GlobalPinStatus, LocalPinStatus, Scope},
    },
};
use futures_util::TryStreamExt;

impl Peer {
    /// Reads a page of this peer's statuses.
    pub(super) async fn local_page(
        &self,
        statuses: StatusFilter,
        after: Option<PinKey>,
        limit: usize,
    ) -> Result<FoundStatuses, ApiError> {
        let (in_flight, template) = (self.parts().in_flight.clone(), self.template(self.config().id));
        self.read(move |store| {
            // Read `in_flight` before the store. In the opposite order, a pin that finishes between the two reads would
            // be reported as queued.
            let running = in_flight.all();
            let mut cursor = tracked(statuses, || running.keys().cloned().collect());
            if let Some(after) = &after {
                cursor = cursor.after(after);
            }
            let mut found = FoundStatuses { statuses: Vec::new(), next: None };
            while found.statuses.len() < limit {
                let rows = cursor.next_page(store, limit - found.statuses.len())?;
                let Some(last) = rows.last() else {
                    found.next = None;
                    return Ok(found);
                };
                found.next = Some(last.key.as_bytes().to_vec());
                let rows = rows.into_iter().map(|row| of_tracked(&template, row, &running));
                found
                    .statuses
                    .extend(rows.filter(|status| statuses.matches(status.on_peer.status)).map(alone));
            }
            Ok(found)
        })
        .await
    }

    /// Reads a page of all peers' statuses.
    pub(super) async fn gathered_page(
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
    pub(super) async fn statuses_of_found(
        &self,
        found: FoundPins,
        statuses: StatusFilter,
        scope: Scope,
    ) -> Result<FoundStatuses, ApiError> {
        let passes =
            move |status: &GlobalPinStatus| status.peers.iter().any(|peer| statuses.matches(peer.status));
        let local = self.config().id;
        // A peer to which a pin is allocated is called even while it is not a member.
        let is_allocated_away = |pin: &Pin| pin.allocations.iter().any(|peer| *peer != local);
        let all = match scope {
            Scope::Cluster if self.peers_to_call() != [local] || found.pins.iter().any(is_allocated_away) => {
                self.call_allocated_for(found.pins, PinCall::ListedStatus).await
            }
            Scope::Local | Scope::Cluster => {
                let statuses = self.local_statuses_of(found.pins.iter().map(Pin::key).collect()).await?;
                let with_pin = |(pin, status): (Pin, LocalPinStatus)| {
                    let created = pin.timestamp.map_or(status.created, |time| time.millis());
                    GlobalPinStatus { pin, created, peers: vec![status.on_peer] }
                };
                // A pin may have been removed since it was found.
                let is_tracked =
                    |(_, status): &(Pin, LocalPinStatus)| status.on_peer.status != TrackerStatus::Unpinned;
                found.pins.into_iter().zip(statuses).filter(is_tracked).map(with_pin).collect()
            }
        };
        Ok(FoundStatuses { statuses: all.into_iter().filter(passes).collect(), next: found.next })
    }
}
