//! Marks the derived pins that were stored without a mark, before a Go peer repairs one of them
//! (internals/wire-protocol.md#the-mark-of-a-derived-pin).

use super::GoRepair;
use crate::pins::service::CHANGED_AT_ONCE;
use cluster_core::{
    Pin, PinKey,
    pinset::stored_pin,
    ports::{
        cluster_api::ApiError,
        consensus::{Operation, OperationKind, Precondition, SubmitError},
        datastore::{Cursor, MAX_PAGE, Row, Tree},
    },
};
use futures_util::{StreamExt, TryStreamExt, stream};

impl GoRepair {
    /// Reads the whole pinset, as the comparison with a Go peer does.
    pub(super) async fn mark_derived_pins(&self) -> Result<(), ApiError> {
        let mut cursor = Cursor::all(Tree::Pins);
        while !cursor.is_done() {
            let read = self.pinset.view(move |view| {
                let page = cursor.next_page_of(view, MAX_PAGE)?;
                Ok((Vec::from_iter(page.iter().filter_map(marking)), cursor))
            });
            let repairs;
            (repairs, cursor) = read.await?;
            let submit = |repair: Operation| async move {
                match self.consensus.submit(repair).await {
                    // The pin has changed or expired meanwhile.
                    Ok(_) | Err(SubmitError::Rejected(_)) => Ok(()),
                    Err(error) => Err(error),
                }
            };
            stream::iter(repairs).map(Ok).try_for_each_concurrent(CHANGED_AT_ONCE, submit).await?;
        }
        Ok(())
    }
}

/// Returns the repair that stores a pin again, if it lacks its mark.
fn marking((key, row): &Row) -> Option<Operation> {
    let pin: Pin = stored_pin::pin(&PinKey::from_bytes(key).ok()?, row);
    if !pin.needs_derived_mark() || stored_pin::value(row).starts_with(&pin.encode_marked()) {
        return None;
    }
    let precondition = Precondition::IfMatch(stored_pin::etag(row));
    Some(Operation { precondition, is_repair: true, ..Operation::new(OperationKind::Pin(Box::new(pin))) })
}
