//! API operations on what the IPFS daemons hold (reference/rest-api.md#statuses).

use super::{
    BoxFuture,
    cluster_api::{Answer, GlobalPinStatus, Pages, Scope},
    ipfs_connector::RepoStat,
};
use crate::{PeerId, PinKey, PinKind, StatusFilter, TrackerStatus, pinset::search::PinSearch};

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

/// Reports and counts the statuses of pins, and retries failed pins.
pub trait StatusApi: Send + Sync + 'static {
    /// Returns the status of one CID. A CID that is not in the pinset is reported as `unpinned`, not as an error.
    fn status(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus>;

    /// Streams the status of every pin that passes the filter.
    fn status_all(&self, filter: StatusFilter, scope: Scope) -> Pages<GlobalPinStatus>;

    /// Returns the next page of pin statuses. If no search criteria are given, this includes removed pins that are
    /// still being unpinned.
    fn search_statuses(
        &self,
        search: PinSearch,
        statuses: StatusFilter,
        scope: Scope,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> Answer<'_, FoundStatuses>;

    /// Retries pinning or unpinning a CID on the peers where it failed, and returns the pin's status.
    fn recover(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus>;

    /// Retries every failed pin or unpin, and streams the statuses of the requeued CIDs.
    fn recover_all(&self, scope: Scope) -> Pages<GlobalPinStatus>;

    /// Returns how many pins there are by type, status and peer.
    fn totals(&self) -> Answer<'_, Totals>;

    /// Asks every member how much space the repository of its IPFS daemon uses. Members that do not answer are left
    /// out.
    fn repo_stats(&self) -> BoxFuture<'_, Vec<RepoStat>>;
}
