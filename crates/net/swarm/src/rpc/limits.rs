//! How large a msgpack value from the network may be.

use cluster_core::ports::datastore::MAX_PAGE;

/// How deep the arrays and maps in a value may be nested.
pub(super) const MAX_DEPTH: usize = 16;

/// Size limits for one msgpack value. An oversized value is rejected before it is buffered.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// Limit on the size in bytes, including all headers.
    pub(super) bytes: usize,
    /// Limit on the elements of all arrays and maps together. Keys count too.
    pub(super) elements: usize,
}

impl Limits {
    /// Limits for the service and method names that start a request.
    pub(super) const SERVICE_ID: Self = Self { bytes: 1 << 10, elements: 16 };
    /// Limits for an argument that is a CID, a peer ID, a number or empty.
    pub(super) const SMALL_ARGUMENT: Self = Self { bytes: 1 << 10, elements: 16 };
    /// Limits for an argument that lists the CIDs of one page.
    pub(super) const CIDS: Self = Self { bytes: 1 << 20, elements: MAX_PAGE };
    /// Limits for a pin argument. The pinset would not store a larger pin anyway.
    pub(super) const PIN: Self = Self { bytes: 1 << 20, elements: 1 << 16 };
    /// Limits for a content block argument.
    pub(super) const BLOCK: Self = Self { bytes: 8 << 20, elements: 16 };
    /// Limits for a reply header, which may hold a long error message.
    pub(super) const RESPONSE: Self = Self { bytes: 64 << 10, elements: 64 };
    /// Limits for values that have no more specific limits.
    pub(super) const VALUE: Self = Self { bytes: 8 << 20, elements: 1 << 20 };
    /// Limits for a garbage collection result, which lists all removed blocks in one value. Each entry takes 45 bytes
    /// and three msgpack elements.
    pub(super) const GARBAGE: Self = Self { bytes: 64 << 20, elements: 8 << 20 };
    /// Limits for a metric received by gossip.
    pub(super) const METRIC: Self = Self { bytes: 64 << 10, elements: 64 };
}
