//! Counts against a tenant's quota what it sends past the cluster, straight to the IPFS daemon.

use axum::body::Body;
use cluster_core::ports::{ClaimApi, cluster_api::ApiError};
use futures_util::{TryStreamExt, stream};
use parking_lot::Mutex;
use std::{io, sync::Arc};

/// Knows why a body was cut off. The daemon sees only that it was.
pub(crate) struct Meter(Option<Arc<Mutex<Option<ApiError>>>>);

impl Meter {
    pub(crate) fn refusal(self) -> Option<ApiError> {
        self.0?.lock().take()
    }
}

/// Returns a body that fails once the quota is used up. Without a `tenant`, it is `body` itself.
pub(crate) fn counted(body: Body, tenant: Option<&dyn ClaimApi>) -> (Body, Meter) {
    let Some(tenant) = tenant else { return (body, Meter(None)) };
    let refusal = Arc::<Mutex<_>>::default();
    let state = (body.into_data_stream(), tenant.reserve(), refusal.clone());
    let pieces = stream::try_unfold(state, async |(mut pieces, mut reserved, refusal)| {
        let Some(piece) = pieces.try_next().await.map_err(io::Error::other)? else { return Ok(None) };
        if let Err(error) = reserved.grow(piece.len() as u64).await {
            *refusal.lock() = Some(error);
            return Err(io::Error::other("over the quota"));
        }
        Ok(Some((piece, (pieces, reserved, refusal))))
    });
    (Body::from_stream(pieces), Meter(Some(refusal)))
}
