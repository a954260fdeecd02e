//! Extensions over Go IPFS Cluster: search, pagination, totals and the change feed.

use super::{Peer, totals::count};
use cluster_core::{
    Pin, PinKey, PinKindFilter, StatusFilter,
    pinset::{
        read,
        search::{self, FoundPins, PinSearch},
    },
    ports::{
        BoxFuture, BoxStream, BrowseApi,
        browse_api::{EventPage, EventStart, FoundStatuses, Totals},
        cluster_api::{ApiError, Scope},
        datastore::{Cursor, Tree},
    },
};

/// How many pins a streamed page has.
const PAGE: usize = 1024;

impl BrowseApi for Peer {
    fn search_pins(
        &self,
        search: PinSearch,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> BoxFuture<'_, Result<FoundPins, ApiError>> {
        Box::pin(self.read(move |store| Ok(search::page(&*store.snapshot()?, &search, after, limit)?)))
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
                return self.statuses_of_found(found, statuses, scope).await;
            }
            let after = after.as_deref().map(key_of).transpose()?;
            match scope {
                Scope::Local => self.local_page(statuses, after, limit).await,
                Scope::Cluster => self.gathered_page(statuses, after, limit).await,
            }
        })
    }

    fn pinset_at_once(&self, kinds: PinKindFilter) -> BoxStream<'static, Result<Vec<Pin>, ApiError>> {
        let store = self.parts().store.clone();
        let mut cursor = Cursor::all(Tree::Pins);
        let mut snapshot = None;
        crate::pages::stream(move || {
            let snapshot = match &snapshot {
                Some(taken) => taken,
                None => snapshot.insert(store.long_snapshot()?),
            };
            if cursor.is_done() {
                return Ok(None);
            }
            let rows = cursor.next_page_of(&**snapshot, PAGE)?;
            Ok(Some(read::decode_pins(rows).into_iter().filter(|pin| kinds.matches(pin.kind)).collect()))
        })
    }

    fn totals(&self) -> BoxFuture<'_, Result<Totals, ApiError>> {
        let in_flight = self.parts().in_flight.clone();
        Box::pin(self.read(move |store| count(store, &in_flight)))
    }

    fn events(
        &self,
        start: EventStart,
        follow: bool,
    ) -> BoxFuture<'_, Result<BoxStream<'static, Result<EventPage, ApiError>>, ApiError>> {
        Box::pin(self.changes(start, follow))
    }
}

fn key_of(position: &[u8]) -> Result<PinKey, ApiError> {
    PinKey::from_bytes(position).map_err(|_| ApiError::BadPosition)
}
