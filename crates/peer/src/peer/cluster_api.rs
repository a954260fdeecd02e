//! The cluster API's pin operations.

use super::{Peer, allocated::PinCall, listing::Listing};
use crate::pages::stream;
use cluster_core::{
    Cid, Pin, PinKey, PinKindFilter, StatusFilter,
    pinset::read,
    ports::{
        BoxFuture, BoxStream, ClusterApi,
        cluster_api::{ApiError, GlobalPinStatus, IpfsPath, LocalPinStatus, PinWish, Scope},
        consensus::{Etag, Operation, OperationKind, Precondition, RequestId},
        datastore::{Cursor, Tree},
    },
};
use futures_util::TryStreamExt;

/// Maximum number of rows per streamed page.
const PAGE: usize = 1024;
/// Number of rows in the first page, kept small to reduce the time to first byte.
const FIRST_PAGE: usize = 32;

/// Makes a cluster-wide status from this peer's status alone.
pub(super) fn alone(local: LocalPinStatus) -> GlobalPinStatus {
    GlobalPinStatus { pin: local.pin, created: local.created, peers: vec![local.on_peer] }
}

impl ClusterApi for Peer {
    fn is_readable(&self) -> bool {
        *self.parts().ready.borrow()
    }

    fn read_barrier(&self) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move { Ok(self.parts().consensus.read_barrier().await?) })
    }

    fn pin(&self, mut wish: PinWish) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>> {
        let kind = match wish.pin.options.pin_update {
            Some(from) if from != wish.pin.cid => OperationKind::PinUpdate { pin: Box::new(wish.pin), from },
            same => {
                wish.pin.options.pin_update = wish.replaces.or(same);
                OperationKind::Pin(Box::new(wish.pin))
            }
        };
        let operation = Operation {
            precondition: wish.precondition,
            request_id: wish.request_id,
            expires_in: wish.expires_in,
            ..Operation::new(kind)
        };
        Box::pin(self.submit(operation))
    }

    fn unpin(
        &self,
        key: PinKey,
        precondition: Precondition,
        request_id: Option<RequestId>,
    ) -> BoxFuture<'_, Result<Pin, ApiError>> {
        let operation = Operation { precondition, request_id, ..Operation::new(OperationKind::Unpin(key)) };
        Box::pin(async move { Ok(self.submit(operation).await?.0) })
    }

    fn resolve(&self, path: IpfsPath) -> BoxFuture<'_, Result<Cid, ApiError>> {
        Box::pin(async move {
            match path.as_cid() {
                Some(cid) => Ok(cid),
                None => Ok(self.parts().ipfs.resolve(path.as_str().to_owned()).await?),
            }
        })
    }

    fn allocation(&self, key: PinKey) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>> {
        Box::pin(async move { self.pin_of(key).await?.ok_or(ApiError::NotPinned) })
    }

    fn allocations(&self, filter: PinKindFilter) -> BoxStream<'static, Result<Vec<Pin>, ApiError>> {
        let store = self.parts().store.clone();
        let mut cursor = Cursor::all(Tree::Pins);
        let mut limit = FIRST_PAGE;
        stream(move || {
            if cursor.is_done() {
                return Ok(None);
            }
            let rows = cursor.next_page(&*store, std::mem::replace(&mut limit, PAGE))?;
            Ok(Some(read::decode_pins(rows).into_iter().filter(|pin| filter.matches(pin.kind)).collect()))
        })
    }

    fn status(&self, key: PinKey, scope: Scope) -> BoxFuture<'_, Result<GlobalPinStatus, ApiError>> {
        Box::pin(async move {
            match scope {
                Scope::Local => self.local_status(&key).await.map(alone),
                Scope::Cluster => self.call_allocated(key, PinCall::Status).await,
            }
        })
    }

    fn status_all(
        &self,
        filter: StatusFilter,
        scope: Scope,
    ) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
        match scope {
            Scope::Cluster => self.list(Listing::Statuses { filter, after: None }),
            Scope::Local => self.local_statuses(filter, None, alone),
        }
    }

    fn recover(&self, key: PinKey, scope: Scope) -> BoxFuture<'_, Result<GlobalPinStatus, ApiError>> {
        Box::pin(async move {
            match scope {
                Scope::Local => self.local_recover(&key).await?.map(alone).ok_or(ApiError::NotPinned),
                Scope::Cluster => {
                    // `call_allocated` contacts nobody about a CID that has left the pinset, but a failed local unpin may
                    // still need retrying.
                    if self.pin_of(key.clone()).await?.is_none() {
                        self.local_recover(&key).await?;
                    }
                    self.call_allocated(key, PinCall::Recover).await
                }
            }
        })
    }

    fn recover_all(&self, scope: Scope) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
        match scope {
            Scope::Local => {
                Box::pin(self.local_recover_all().map_ok(|page| page.into_iter().map(alone).collect()))
            }
            Scope::Cluster => self.list(Listing::Recovered),
        }
    }
}
