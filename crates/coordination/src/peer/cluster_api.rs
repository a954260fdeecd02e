//! The cluster API's pin operations, and uploads.

use super::{Peer, tenant_view::TenantView};
use crate::ownership::tenant_pins::TenantPins;
use cluster_core::{
    Cid, Pin, PinKey, PinKindFilter, StatusFilter,
    access::Caller,
    claims::{Owner, exports},
    ports::{
        AddApi, BoxFuture, BoxStream, ClusterApi, NameApi, OperatorApi, TenantApi,
        add_api::{AddInputError, AddPiece, AddReport, AddRequest},
        cluster_api::{ApiError, GlobalPinStatus, IpfsPath, PinRequest, Scope},
        consensus::{Etag, Precondition, Rejection, RequestId, SubmitError},
        files_api::FilesApi,
        ipfs_connector::IpfsError,
    },
};
use cluster_ipns::{IpnsName, Resolved, Resolver};
use std::sync::Arc;

impl AddApi for Peer {
    fn add(
        &self,
        request: AddRequest,
        pieces: BoxStream<'static, Result<AddPiece, AddInputError>>,
    ) -> Result<BoxStream<'static, Result<AddReport, ApiError>>, ApiError> {
        self.adding.add(request, pieces)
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

impl ClusterApi for Peer {
    fn operator(&self) -> Result<&dyn OperatorApi, ApiError> {
        Ok(&self.operator)
    }

    fn send_batch(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.pin_service.send_batch())
    }

    fn tenants(&self) -> Result<&dyn TenantApi, ApiError> {
        Ok(&self.tenancy)
    }

    fn files(&self) -> Result<&dyn FilesApi, ApiError> {
        Ok(&self.files)
    }

    fn names(&self) -> Result<&dyn NameApi, ApiError> {
        Ok(&self.naming)
    }

    fn admit(self: Arc<Self>, name: &Owner, counts: bool) -> Result<Arc<dyn ClusterApi>, ApiError> {
        let (owner, tenant) = (name.clone(), self.tenancy.admit(name, counts)?);
        let own = TenantPins { owner, tenant, pinset: self.pinset.clone(), status: self.status.clone() };
        Ok(Arc::new(TenantView { peer: self, own }))
    }

    fn check_readable(&self) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(self.pinset.check_readable())
    }

    fn read_barrier(&self) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(self.pinset.read_barrier())
    }

    fn pin(&self, request: PinRequest) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>> {
        Box::pin(self.claims.pin(request, Default::default()))
    }

    fn unpin(
        &self,
        key: PinKey,
        precondition: Precondition,
        request_id: Option<RequestId>,
        by: Caller,
    ) -> BoxFuture<'_, Result<Pin, ApiError>> {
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

    fn unpin_own(
        &self,
        key: PinKey,
        precondition: Precondition,
        by: Caller,
    ) -> BoxFuture<'_, Result<Pin, ApiError>> {
        Box::pin(async move {
            match self.unpin(key.clone(), precondition, None, by.clone()).await {
                Err(refusal @ ApiError::Submit(SubmitError::Rejected(Rejection::Claimed(_)))) => {
                    self.claims.end_operators_pin(key, &by).await?.ok_or(refusal)
                }
                outcome => outcome,
            }
        })
    }

    fn resolve(&self, path: IpfsPath) -> BoxFuture<'_, Result<Cid, ApiError>> {
        Box::pin(async move {
            let path = match (path.as_cid(), &self.names, path.as_str().strip_prefix("/ipns/")) {
                (Some(cid), ..) => return Ok(cid),
                (_, Some(names), Some(named)) => without_name(names, named).await?,
                _ => path.as_str().to_owned(),
            };
            Ok(self.ipfs.resolve(path).await?)
        })
    }

    fn allocation(&self, key: PinKey) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>> {
        Box::pin(async move { self.pinset.pin_of(key).await?.ok_or(ApiError::NotPinned) })
    }

    fn own_pin(&self, key: PinKey) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>> {
        Box::pin(async move { self.claims.own_pin(Owner::Operator, key).await?.ok_or(ApiError::NotPinned) })
    }

    fn requested_pins(&self) -> BoxStream<'static, Result<Vec<Pin>, ApiError>> {
        self.pinset.pins_of_operator()
    }

    fn own_part_of_export(&self, line: Pin) -> BoxFuture<'_, Result<Option<Pin>, ApiError>> {
        Box::pin(self.pinset.read(|store| {
            Ok(exports::imported(&*store.snapshot()?, line, Vec::new(), cluster_runtime::now())?
                .filter(|pin| !pin.is_claimed))
        }))
    }

    fn allocations(&self, filter: PinKindFilter) -> BoxStream<'static, Result<Vec<Pin>, ApiError>> {
        self.pinset.pins(filter)
    }

    fn status(&self, key: PinKey, scope: Scope) -> BoxFuture<'_, Result<GlobalPinStatus, ApiError>> {
        Box::pin(self.status.status(key, scope))
    }

    fn status_all(
        &self,
        filter: StatusFilter,
        scope: Scope,
    ) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
        self.status.status_all(filter, scope)
    }

    fn recover(&self, key: PinKey, scope: Scope) -> BoxFuture<'_, Result<GlobalPinStatus, ApiError>> {
        Box::pin(self.status.recover(key, scope))
    }

    fn recover_all(&self, scope: Scope) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
        self.status.recover_all(scope)
    }
}
