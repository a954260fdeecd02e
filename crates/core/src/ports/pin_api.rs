//! API operations that change the pinset (reference/rest-api.md#pins).

use super::{
    BoxFuture,
    cluster_api::{Answer, IpfsPath, PinRequest},
    consensus::{Etag, Precondition, RequestId},
};
use crate::{Cid, Pin, PinKey, access::Caller};

/// Pins and unpins for the caller that each request names.
pub trait PinApi: Send + Sync + 'static {
    /// Pins a CID.
    fn pin(&self, request: PinRequest) -> Answer<'_, (Pin, Etag)>;

    /// Pins the root of an upload that did not come by `add`. Unlike [`PinApi::pin`], this never weakens an existing pin.
    fn pin_uploaded(&self, request: PinRequest) -> Answer<'_, ()> {
        Box::pin(async move { self.pin(request).await.map(drop) })
    }

    /// Removes a pin from the pinset and returns the removed pin.
    fn unpin(
        &self,
        key: PinKey,
        precondition: Precondition,
        request_id: Option<RequestId>,
        by: Caller,
    ) -> Answer<'_, Pin>;

    /// Like [`PinApi::unpin`], but the operator is not refused because tenants have the CID too: only its own pin ends.
    fn unpin_own(&self, key: PinKey, precondition: Precondition, by: Caller) -> Answer<'_, Pin> {
        self.unpin(key, precondition, None, by)
    }

    /// Resolves a path to the CID to pin or unpin.
    fn resolve(&self, path: IpfsPath) -> Answer<'_, Cid>;

    /// Sends what `batching` holds back to another writer. For the pin of an upload that did not come by `add`.
    fn send_batch(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}
