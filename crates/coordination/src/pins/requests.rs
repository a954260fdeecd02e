//! Takes the pins and unpins of clients.

use crate::{NameService, ownership::claims::ClaimService};
use cluster_core::{
    Cid, Pin, PinKey,
    access::Caller,
    ports::{
        BoxFuture, IpfsConnector, PinApi,
        cluster_api::{Answer, ApiError, IpfsPath, PinRequest},
        consensus::{Etag, Precondition, Rejection, RequestId, SubmitError},
        ipfs_connector::IpfsError,
    },
};
use cluster_ipns::{IpnsName, Resolved, Resolver};
use std::sync::Arc;

pub(crate) struct PinRequests {
    pub(crate) claims: Arc<ClaimService>,
    pub(crate) naming: NameService,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
    /// `None` if the IPFS daemon resolves names.
    pub(crate) names: Option<Resolver>,
}

impl PinApi for PinRequests {
    fn pin(&self, request: PinRequest) -> Answer<'_, (Pin, Etag)> {
        Box::pin(self.claims.pin(request, Default::default()))
    }

    fn unpin(
        &self,
        key: PinKey,
        precondition: Precondition,
        request_id: Option<RequestId>,
        by: Caller,
    ) -> Answer<'_, Pin> {
        Box::pin(async move {
            let owner = by.owner();
            match self.claims.unpin(key.clone(), precondition, request_id, by).await {
                Err(refusal @ ApiError::Submit(SubmitError::Rejected(Rejection::KeptBy(_)))) => {
                    Box::pin(self.naming.cancel(owner, key)).await.ok().flatten().ok_or(refusal)
                }
                outcome => outcome,
            }
        })
    }

    fn unpin_own(&self, key: PinKey, precondition: Precondition, by: Caller) -> Answer<'_, Pin> {
        Box::pin(async move {
            match self.unpin(key.clone(), precondition, None, by.clone()).await {
                Err(ApiError::Submit(SubmitError::Rejected(Rejection::Claimed(_))))
                    if by.tenant.is_none() =>
                {
                    self.claims.end_operators_pin(key, &by).await
                }
                outcome => outcome,
            }
        })
    }

    fn resolve(&self, path: IpfsPath) -> Answer<'_, Cid> {
        Box::pin(async move {
            let path = match (path.as_cid(), &self.names, path.as_str().strip_prefix("/ipns/")) {
                (Some(cid), ..) => return Ok(cid),
                (_, Some(names), Some(named)) => without_name(names, named).await?,
                _ => path.as_str().to_owned(),
            };
            Ok(self.ipfs.resolve(path).await?)
        })
    }

    fn send_batch(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.claims.pin_service.send_batch())
    }
}

/// Turns `<name>/<path>` into a path below `/ipfs/`.
async fn without_name(names: &Resolver, named: &str) -> Result<String, IpfsError> {
    let (name, below) = named.split_once('/').unwrap_or((named, ""));
    let name =
        name.parse::<IpnsName>().map_err(|error| IpfsError::BadContent { cause: error.to_string() })?;
    let resolved = names.resolve(&name, below.as_bytes()).await;
    let Resolved { root, path, .. } =
        resolved.map_err(|error| IpfsError::Unresolved { cause: error.to_string() })?;
    Ok(format!("/ipfs/{root}/{}", String::from_utf8_lossy(&path)))
}
