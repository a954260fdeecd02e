//! API operations that Go IPFS Cluster does not have: search, pagination, pin counts and the change feed.

pub use super::event_position::{EventPosition, EventPositionError};

use super::{BoxFuture, BoxStream, api_error::ApiError, pin_status::GlobalPinStatus, scope::Scope};
use crate::{
    PeerId, Pin, PinKind, PinKindFilter, StatusFilter, TrackerStatus, UnixMillis,
    pinset::{
        Change,
        search::{FoundPins, PinSearch},
    },
};

/// A page of pin statuses, with a cursor for the next page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundStatuses {
    /// The statuses.
    pub statuses: Vec<GlobalPinStatus>,
    /// The cursor for the next page; `None` if this is the last page.
    pub next: Option<Vec<u8>>,
}

/// Pin counts by type, status and peer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Totals {
    /// Number of pins of each type. Types without pins are left out.
    pub kinds: Vec<(PinKind, u64)>,
    /// Number of this peer's pins in each status. Statuses without pins are left out.
    pub statuses: Vec<(TrackerStatus, u64)>,
    /// Number of pins allocated to each peer. Pins that every peer holds are not counted here.
    pub peers: Vec<(PeerId, u64)>,
}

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

/// An item in the stream returned by [`BrowseApi::events`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EventPage {
    /// Changes, in the order in which they took effect.
    Changes(Vec<Event>),
    /// A heartbeat sent while the feed is idle. All changes up to the given position have been delivered.
    Quiet(EventPosition),
}

/// Searches and counts pins, and streams the changes of the pinset.
pub trait BrowseApi: Send + Sync + 'static {
    /// Returns the next page of matching pins. Each call scans a bounded number of rows, so a short or empty page does
    /// not mean the search is finished.
    fn search_pins(
        &self,
        search: PinSearch,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> BoxFuture<'_, Result<FoundPins, ApiError>>;

    /// Returns the next page of pin statuses. If no search criteria are given, this includes removed pins that are
    /// still being unpinned.
    fn search_statuses(
        &self,
        search: PinSearch,
        statuses: StatusFilter,
        scope: Scope,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> BoxFuture<'_, Result<FoundStatuses, ApiError>>;

    /// Streams a consistent snapshot of the pinset, in key order. With some storage engines, writes to the pinset fail
    /// with "busy" until the stream ends.
    fn pinset_at_once(&self, kinds: PinKindFilter) -> BoxStream<'static, Result<Vec<Pin>, ApiError>>;

    /// Returns how many pins there are by type, status and peer.
    fn totals(&self) -> BoxFuture<'_, Result<Totals, ApiError>>;

    /// Streams the stored pinset changes. If `follow` is set, the stream stays open and also yields new changes.
    ///
    /// # Errors
    /// [`ApiError::EventsGone`] when changes after the position were deleted already.
    fn events(
        &self,
        start: EventStart,
        follow: bool,
    ) -> BoxFuture<'_, Result<BoxStream<'static, Result<EventPage, ApiError>>, ApiError>>;
}
