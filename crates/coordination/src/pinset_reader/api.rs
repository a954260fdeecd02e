//! The operator's view of the pinset.

use super::{
    PinsetReader, filtered,
    pages::{FIRST_PAGE, PAGE, stream},
};
use cluster_core::{
    Pin, PinKey, PinKindFilter,
    claims::{self, Owner, exports},
    pinset::{
        ChangeKind, read,
        search::{self, FoundPins, PinSearch},
    },
    ports::{
        BoxStream, PinsetApi,
        cluster_api::{Answer, ApiError, Pages},
        consensus::Etag,
        datastore::{Cursor, Tree},
        pinset_api::{Event, EventPage, EventStart},
    },
};

impl PinsetApi for PinsetReader {
    fn allocation(&self, key: PinKey) -> Answer<'_, (Pin, Etag)> {
        Box::pin(async move { self.pin_of(key).await?.ok_or(ApiError::NotPinned) })
    }

    /// Each page shows the pinset as it is when the page is read.
    fn allocations(&self, kinds: PinKindFilter) -> Pages<Pin> {
        let store = self.store.clone();
        let mut cursor = Cursor::all(Tree::Pins);
        let mut limit = FIRST_PAGE;
        stream(move || {
            if cursor.is_done() {
                return Ok(None);
            }
            let rows = cursor.next_page(&*store, std::mem::replace(&mut limit, PAGE))?;
            Ok(Some(read::decode_pins(rows).into_iter().filter(|pin| kinds.matches(pin.kind)).collect()))
        })
    }

    fn search_pins(&self, search: PinSearch, after: Option<Vec<u8>>, limit: usize) -> Answer<'_, FoundPins> {
        Box::pin(self.read(move |store| Ok(search::page(&*store.snapshot()?, &search, after, limit)?)))
    }

    fn pinset_at_once(&self, kinds: PinKindFilter) -> Pages<Pin> {
        let store = self.store.clone();
        let mut cursor = Cursor::all(Tree::Pins);
        let mut snapshot = None;
        stream(move || {
            let snapshot = match &snapshot {
                Some(taken) => taken,
                None => snapshot.insert(store.long_snapshot()?),
            };
            if cursor.is_done() {
                return Ok(None);
            }
            let mut lines = exports::next_page(&**snapshot, &mut cursor, PAGE)?;
            lines.retain(|line| kinds.matches(line.kind));
            Ok(Some(lines))
        })
    }

    fn events(
        &self,
        start: EventStart,
        follow: bool,
    ) -> Answer<'_, BoxStream<'static, Result<EventPage, ApiError>>> {
        let of_pinset = |mut events: Vec<Event>| {
            events.retain(|event| !matches!(event.change.kind, ChangeKind::Claim { .. }));
            std::future::ready(Ok(events))
        };
        Box::pin(async move { Ok(filtered(self.changes(start, follow).await?, of_pinset)) })
    }

    fn own_pin(&self, key: PinKey) -> Answer<'_, (Pin, Etag)> {
        Box::pin(async move { self.requested_by(Owner::Operator, key).await?.ok_or(ApiError::NotPinned) })
    }

    fn requested_pins(&self) -> Pages<Pin> {
        let store = self.store.clone();
        let mut cursor = Cursor::all(Tree::Pins);
        stream(move || {
            if cursor.is_done() {
                return Ok(None);
            }
            let view = store.snapshot()?;
            let mut own = Vec::new();
            for pin in read::decode_pins(cursor.next_page_of(&*view, PAGE)?) {
                own.extend(match pin.is_claimed {
                    true => claims::read::own_pin(&*view, &pin.key(), &Owner::Operator)?.map(|(pin, _)| pin),
                    false => Some(pin),
                });
            }
            Ok(Some(own))
        })
    }

    fn own_part_of_export(&self, line: Pin) -> Answer<'_, Option<Pin>> {
        Box::pin(self.read(|store| {
            Ok(exports::imported(&*store.snapshot()?, line, Vec::new(), cluster_runtime::now())?
                .filter(|pin| !pin.is_claimed))
        }))
    }
}
