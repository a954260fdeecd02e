//! The invariant of content (reference/copies.md): while a pin is in the pinset, its complete copies never fall below its
//! minimum replication factor, and never become fewer while they are below it. This oracle sees only the requests of the
//! clients and the contents of the IPFS daemons.

use anyhow::{Result, ensure};
use cluster_core::{
    PinKey,
    ports::consensus::{Operation, OperationKind},
};
use std::collections::BTreeMap;

/// What is promised for one CID.
#[derive(Debug, Clone, Copy)]
struct Promise {
    /// The lowest minimum that any request has named. A replica that is cut off may still go by any of them.
    minimum: usize,
    /// The most copies that there ever were at the same time.
    most: usize,
}

/// The copies that must exist.
#[derive(Debug, Default)]
pub(crate) struct Copies(BTreeMap<PinKey, Promise>);

impl Copies {
    /// Notes a client's request, whatever becomes of it. After a request to unpin, nothing is promised for that CID.
    pub(crate) fn on_request(&mut self, operation: &Operation) {
        let (key, minimum) = match &operation.kind {
            OperationKind::Claim(_) => unreachable!("only the operator simulator changes claims"),
            OperationKind::Unpin(key) => (key.clone(), 0),
            // The factors come from another pin.
            OperationKind::PinUpdate { pin, .. } => (pin.key(), 1),
            OperationKind::Pin(pin) => {
                (pin.key(), pin.options.replication.min.max(1).unsigned_abs() as usize)
            }
        };
        let promise = self.0.entry(key).or_insert(Promise { minimum, most: 0 });
        promise.minimum = promise.minimum.min(minimum);
    }

    /// Checks that `copies` are enough for `key`. Returns whether anything is promised for it.
    pub(crate) fn check(&mut self, key: &PinKey, copies: usize) -> Result<bool> {
        let Some(promise) = self.0.get_mut(key) else { return Ok(false) };
        promise.most = promise.most.max(copies);
        let needed = promise.minimum.min(promise.most);
        ensure!(copies >= needed, "{key} has lost a needed copy: {copies} are left, and it needs {needed}");
        Ok(needed > 0)
    }
}
