//! Extensions over Go IPFS Cluster: search, pagination, totals and the change feed.

use super::Peer;
use crate::pinset_reader::filtered;
use cluster_core::{
    Pin, PinKey, PinKindFilter, StatusFilter,
    pinset::{
        ChangeKind,
        search::{self, FoundPins, PinSearch},
    },
    ports::{
        BoxFuture, BoxStream, BrowseApi,
        browse_api::{Event, EventPage, EventStart, FoundStatuses, Totals},
        cluster_api::{ApiError, Scope},
    },
};

impl BrowseApi for Peer {
    fn search_pins(
        &self,
        search: PinSearch,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> BoxFuture<'_, Result<FoundPins, ApiError>> {
        Box::pin(self.pinset.read(move |store| Ok(search::page(&*store.snapshot()?, &search, after, limit)?)))
    }

    fn search_statuses(
        &self,
        search: PinSearch,
        statuses: StatusFilter,
        scope: Scope,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> BoxFuture<'_, Result<FoundStatuses, ApiError>> {
        Box::pin(async move {
            if !search.is_all() {
                let found = self.search_pins(search, after, limit).await?;
                return self.status.statuses_of_found(found, statuses, scope).await;
            }
            let after = after.as_deref().map(key_of).transpose()?;
            match scope {
                Scope::Local => self.local_status.page(statuses, after, limit).await,
                Scope::Cluster => self.status.page(statuses, after, limit).await,
            }
        })
    }

    fn pinset_at_once(&self, kinds: PinKindFilter) -> BoxStream<'static, Result<Vec<Pin>, ApiError>> {
        self.pinset.pins_at_once(kinds)
    }

    fn totals(&self) -> BoxFuture<'_, Result<Totals, ApiError>> {
        Box::pin(self.local_status.totals())
    }

    fn events(
        &self,
        start: EventStart,
        follow: bool,
    ) -> BoxFuture<'_, Result<BoxStream<'static, Result<EventPage, ApiError>>, ApiError>> {
        let of_pinset = |mut events: Vec<Event>| {
            events.retain(|event| !matches!(event.change.kind, ChangeKind::Claim { .. }));
            std::future::ready(Ok(events))
        };
        Box::pin(async move { Ok(filtered(self.pinset.changes(start, follow).await?, of_pinset)) })
    }
}

fn key_of(position: &[u8]) -> Result<PinKey, ApiError> {
    PinKey::from_bytes(position).map_err(|_| ApiError::BadPosition)
}
