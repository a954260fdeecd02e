//! Finds the rows that have changed in this peer's store, by the digests of their buckets.

use super::{
    Audience, Rows,
    stored::{self, DEPTH},
};
use crate::{
    pinset::ranges::RangeDigest,
    ports::datastore::{Snapshot, StoreError},
};
use std::collections::HashMap;

/// The digests that a job has last seen. The times of rows would not do: after a partition, old rows arrive late.
#[derive(Debug, Default)]
pub struct Watch(HashMap<Vec<u8>, RangeDigest>);

impl Watch {
    /// Visits the rows of each bucket that has changed since the last call; of all at first. If none has, it reads one row.
    ///
    /// # Errors
    /// When the store fails. Then begin anew.
    pub fn changes(
        &mut self,
        view: &dyn Snapshot,
        audience: Audience,
        mut visit: impl FnMut(Rows),
    ) -> Result<(), StoreError> {
        let mut waiting = vec![(vec![audience as u8], stored::digest(view, &[audience as u8])?)];
        while let Some((bucket, digest)) = waiting.pop() {
            if self.0.insert(bucket.clone(), digest) == Some(digest) {
                continue;
            }
            if bucket.len() == DEPTH {
                visit(stored::rows_in(view, &bucket)?);
            } else {
                let parts = stored::parts(view, &bucket)?.into_iter();
                waiting.extend(parts.map(|(last, digest)| ([&bucket[..], &[last]].concat(), digest)));
            }
        }
        Ok(())
    }
}
