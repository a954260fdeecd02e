//! API operations that read the pinset and its change feed.

pub use super::event_position::{EventPosition, EventPositionError};

use super::{
    BoxStream,
    cluster_api::{Answer, ApiError, Pages},
    consensus::Etag,
};
use crate::{
    Pin, PinKey, PinKindFilter, UnixMillis,
    pinset::{
        Change,
        search::{FoundPins, PinSearch},
    },
};

/// Where to start reading the change feed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventStart {
    /// Skip past changes and start with the next new change.
    Now,
    /// Start with the oldest change still retained.
    Oldest,
    /// Resume after the given position.
    After(EventPosition),
}

/// A change to a pin, with its position in the change feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// The feed position just after this change, from which a client can resume.
    pub position: EventPosition,
    /// When the change was written.
    pub time: UnixMillis,
    /// What happened.
    pub change: Change,
}

/// An item in the stream returned by [`PinsetApi::events`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EventPage {
    /// Changes, in the order in which they took effect.
    Changes(Vec<Event>),
    /// A heartbeat sent while the feed is idle. All changes up to the given position have been delivered.
    Quiet(EventPosition),
}

/// Reads the pins that the caller may see.
pub trait PinsetApi: Send + Sync + 'static {
    /// Looks up a pin and its ETag. (The REST API calls pinset entries "allocations".)
    fn allocation(&self, key: PinKey) -> Answer<'_, (Pin, Etag)>;

    /// Streams all pins whose type matches `filter`, in chunks.
    fn allocations(&self, filter: PinKindFilter) -> Pages<Pin>;

    /// Returns the next page of matching pins. Each call scans a bounded number of rows, so a short or empty page does
    /// not mean the search is finished.
    fn search_pins(&self, search: PinSearch, after: Option<Vec<u8>>, limit: usize) -> Answer<'_, FoundPins>;

    /// Streams a consistent snapshot of the pinset, in key order. With some storage engines, writes to the pinset fail
    /// with "busy" until the stream ends.
    fn pinset_at_once(&self, kinds: PinKindFilter) -> Pages<Pin>;

    /// Streams the stored pinset changes. If `follow` is set, the stream stays open and also yields new changes.
    ///
    /// # Errors
    /// [`ApiError::EventsGone`] when changes after the position were deleted already.
    fn events(
        &self,
        start: EventStart,
        follow: bool,
    ) -> Answer<'_, BoxStream<'static, Result<EventPage, ApiError>>>;

    /// Like [`PinsetApi::allocation`], but as the caller has requested the pin, without what other claims add to it. Whatever
    /// copies or changes a pin begins here.
    fn own_pin(&self, key: PinKey) -> Answer<'_, (Pin, Etag)> {
        self.allocation(key)
    }

    /// Returns the pin that the caller has made, and can remove: none that only a name, an MFS or another owner keeps.
    fn requested_pin(&self, key: PinKey) -> Answer<'_, Option<Pin>> {
        Box::pin(async move {
            match self.own_pin(key).await {
                Err(ApiError::NotPinned) => Ok(None),
                found => Ok(Some(found?.0)),
            }
        })
    }

    /// Streams all such pins, in pages.
    fn requested_pins(&self) -> Pages<Pin> {
        self.allocations(PinKindFilter::ALL)
    }

    /// Returns what the caller is to pin for a line of an export; `None` if the line was derived from claims.
    fn own_part_of_export(&self, line: Pin) -> Answer<'_, Option<Pin>> {
        Box::pin(std::future::ready(Ok(Some(line))))
    }
}

/// Says how current this peer's pinset is (reference/rest-api.md#consistency).
pub trait ConsistencyApi: Send + Sync + 'static {
    /// Fails with [`ApiError::NotReady`] unless the pinset of this peer can be read. Just after the start, it waits for that.
    fn check_readable(&self) -> Answer<'_, ()>;

    /// Waits until a read on this peer sees every change that any peer acknowledged before this call.
    fn read_barrier(&self) -> Answer<'_, ()>;
}
