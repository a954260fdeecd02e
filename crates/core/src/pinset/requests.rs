//! Stores the outcomes of requests that have an idempotency key, so that a retry gets the original outcome.

use super::{
    row_codec::{RowReader, RowWriter, read_be},
    staged::Staged,
};
use crate::{
    PinKey, UnixMillis,
    ports::{
        consensus::{Operation, OperationKind, Precondition, RequestId},
        datastore::{StoreError, Tree},
    },
};
use sha2::{Digest, Sha256};
use std::time::Duration;

/// Maximum number of request outcomes kept. Beyond this, the oldest are deleted.
pub const MAX_REQUESTS: u64 = 1_000_000;

/// How long a request's outcome is retained for deduplicating retries.
pub const MAX_AGE: Duration = Duration::from_secs(24 * 3600);

/// The smallest step of pruning. All members of Raft must prune alike, so this cannot change.
pub const TRIM_ROWS: usize = 64;

const VERSION: u8 = 1;

/// The stored outcome of a successful request, replayed if it is retried with the same idempotency key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestRow {
    /// Hash of the request, used to detect reuse of the idempotency key for a different request.
    pub hash: [u8; 32],
    /// The key of the pin that the request changed.
    pub key: PinKey,
    /// The encoded pin that was returned to the caller.
    pub value: Vec<u8>,
}

impl RequestRow {
    fn encode(&self) -> Vec<u8> {
        RowWriter::new(VERSION).raw(&self.hash).bytes(self.key.as_bytes()).raw(&self.value).finish()
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let mut reader = RowReader::new(row, VERSION)?;
        let hash = reader.fixed(32)?.try_into().ok()?;
        let key = PinKey::from_bytes(reader.bytes()?).ok()?;
        Some(Self { hash, key, value: reader.rest().to_vec() })
    }
}

/// Hashes an operation's change and precondition. Excludes the fields that can differ between retries: the candidate
/// peers, the times, and an expiry computed from `expires_in`.
pub fn hash(operation: &Operation) -> [u8; 32] {
    let mut hash = Sha256::new();
    let mut part = |bytes: &[u8]| {
        hash.update((bytes.len() as u64).to_be_bytes());
        hash.update(bytes);
    };
    let mut pin = |pin: &crate::Pin| {
        let mut requested = pin.clone();
        requested.timestamp = None;
        requested.created = None;
        requested.named = Vec::new();
        requested.is_named_complete = false;
        requested.lineage = crate::pin::Lineage::default();
        if let Some(lifetime) = operation.expires_in {
            requested.options.expire_at = None;
            part(&lifetime.as_nanos().to_be_bytes());
        }
        part(&requested.encode());
        for peer in &requested.options.user_allocations {
            part(&peer.to_bytes());
        }
    };
    let tag = match (&operation.kind, operation.kind.pin()) {
        (OperationKind::PinUpdate { pin: p, from }, _) => {
            pin(p);
            part(&from.to_bytes());
            2
        }
        (_, Some(p)) => {
            pin(p);
            1
        }
        (kind, None) => {
            part(kind.key().as_bytes());
            3
        }
    };
    for (name, version) in operation.rows.iter() {
        part(name.as_bytes());
        part(&version.val);
    }
    match &operation.precondition {
        Precondition::None => part(b""),
        Precondition::IfMatch(etag) => part(&etag.0),
        Precondition::IfAbsent => part(b"absent"),
    }

    hash.update([tag]);
    hash.finalize().into()
}

fn row_key(id: &RequestId) -> Vec<u8> {
    [b"r".as_slice(), id.as_str().as_bytes()].concat()
}

/// Looks up the outcome of an earlier request by its idempotency key.
///
/// # Errors
/// When the store fails.
pub fn get(staged: &Staged, id: &RequestId) -> Result<Option<RequestRow>, StoreError> {
    Ok(staged.get(Tree::Requests, &row_key(id))?.as_deref().and_then(RequestRow::decode))
}

/// Returns whether `row` decodes as a [`RequestRow`].
pub(super) fn is_readable(row: &[u8]) -> bool {
    RequestRow::decode(row).is_some()
}

/// Stages the outcome of a request, along with a time-index row for [`trim`].
pub fn put(staged: &mut Staged, id: &RequestId, row: &RequestRow, now: UnixMillis) {
    staged.put(Tree::Requests, row_key(id), row.encode());
    let order = [b"t".as_slice(), &now.0.to_be_bytes(), id.as_str().as_bytes()].concat();
    staged.put(Tree::Requests, order, Vec::new());
}

/// Prunes up to `limit` of the oldest request outcomes to enforce [`MAX_AGE`] and [`MAX_REQUESTS`]. Returns the number deleted.
///
/// # Errors
/// When the store fails.
pub fn trim(staged: &mut Staged, total: u64, limit: usize, now: UnixMillis) -> Result<u64, StoreError> {
    let mut gone = 0;
    for (order, _) in staged.range(Tree::Requests, b"t", limit)? {
        let time = UnixMillis(read_be(&order[1..]).unwrap_or(0));
        if total - gone <= MAX_REQUESTS && now.since(time) <= MAX_AGE {
            break;
        }
        let id = order.get(9..).unwrap_or_default();
        staged.delete(Tree::Requests, [b"r".as_slice(), id].concat());
        staged.delete(Tree::Requests, order);
        gone += 1;
    }
    Ok(gone)
}
