//! The cluster API's pin operations.

use super::Peer;
use crate::{
    gather::{Source, failed, merge},
    pages::stream,
};
use cluster_core::{
    Cid, PeerId, Pin, PinKey, PinKindFilter, StatusFilter, TrackerStatus,
    pinset::read,
    ports::{
        BoxFuture, BoxStream, ClusterApi, PeerCalls,
        cluster_api::{ApiError, GlobalPinStatus, IpfsPath, LocalPinStatus, PinStatusOnPeer, PinWish, Scope},
        consensus::{Etag, Operation, OperationKind, Precondition, RequestId},
        datastore::{Cursor, Tree},
        rpc::CallError,
    },
};
use cluster_runtime::now;
use futures_util::{StreamExt, future::join_all};

/// Maximum number of rows per streamed page.
const PAGE: usize = 1024;
/// Number of rows in the first page, kept small to reduce the time to first byte.
const FIRST_PAGE: usize = 32;

/// The RPC to send to cluster members for a single CID.
#[derive(Clone, Copy)]
pub(super) enum PinCall {
    Status,
    Recover,
}

impl Peer {
    /// Sends `call` to the members allocated to the pin. Other members are reported as `remote` without being contacted
    /// (reference/rest-api.md#endpoints).
    pub(super) async fn call_members(&self, key: PinKey, call: PinCall) -> Result<GlobalPinStatus, ApiError> {
        let Some((pin, _)) = self.pin_of(key.clone()).await? else {
            return self.unpinned_everywhere(&key).await;
        };
        let members = self.peers_to_call();
        let is_called = |peer: &PeerId| pin.is_everywhere() || pin.allocations.contains(peer);
        let mut called: Vec<PeerId> = members.iter().copied().filter(is_called).collect();
        if !pin.is_everywhere() && !self.config().follower {
            // Call all allocated peers, even those that are not members at the moment.
            called.extend(pin.allocations.iter().filter(|peer| !members.contains(peer)));
        }
        let answers = called.iter().map(|peer| {
            let (calls, key) = (self.calls(*peer), key.clone());
            async move {
                let answer = match call {
                    PinCall::Status => calls.status(key).await,
                    PinCall::Recover => calls.recover(key).await,
                };
                (*peer, answer)
            }
        });
        let mut peers: Vec<PinStatusOnPeer> =
            members.iter().filter(|peer| !is_called(peer)).map(|peer| self.remote(*peer)).collect();
        for (peer, answer) in join_all(answers).await {
            match answer {
                Ok(status) => peers.push(status.on_peer),
                Err(CallError::Refused { .. }) => {}
                Err(error) => peers.push(failed(&self.template(peer), &error.to_string())),
            }
        }
        peers.sort_by_cached_key(|status| status.peer.to_base58());
        // A pin that another peer wrote may name an allocation twice.
        peers.dedup_by_key(|status| status.peer);
        let created = pin.timestamp.map_or_else(now, |t| t.millis());
        Ok(GlobalPinStatus { pin, created, peers })
    }

    fn remote(&self, peer: PeerId) -> PinStatusOnPeer {
        PinStatusOnPeer { status: TrackerStatus::Remote, ..self.template(peer) }
    }

    /// Builds the status of a CID that is not in the pinset. Other members are reported as unpinned without being
    /// contacted. The local status is looked up, because this peer may still be unpinning the CID.
    async fn unpinned_everywhere(&self, key: &PinKey) -> Result<GlobalPinStatus, ApiError> {
        let local = self.local_status(key).await?;
        let others = self.peers_to_call().into_iter().filter(|peer| *peer != self.config().id);
        let unpinned = |peer| PinStatusOnPeer { status: TrackerStatus::Unpinned, ..self.template(peer) };
        let mut peers: Vec<PinStatusOnPeer> = others.map(unpinned).collect();
        peers.push(local.on_peer);
        peers.sort_by_cached_key(|status| status.peer.to_base58());
        Ok(GlobalPinStatus { pin: local.pin, created: local.created, peers })
    }

    /// Makes the same call to all members and merges their replies.
    fn gather<F>(&self, call: F) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>>
    where
        F: Fn(&dyn PeerCalls) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>>,
    {
        let sources = self.peers_to_call().into_iter().map(|peer| Source {
            template: self.template(peer),
            ordered: peer == self.config().id || self.parts().network.runs_this_suite(&peer) == Some(true),
            statuses: call(&*self.calls(peer)),
        });
        merge(sources.collect(), self.config().scratch.clone())
    }
}

/// Makes a cluster-wide status from this peer's status alone.
pub(super) fn alone(local: LocalPinStatus) -> GlobalPinStatus {
    GlobalPinStatus { pin: local.pin, created: local.created, peers: vec![local.on_peer] }
}

fn all_alone(
    pages: BoxStream<'static, Result<Vec<LocalPinStatus>, ApiError>>,
) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
    Box::pin(pages.map(|page| page.map(|page| page.into_iter().map(alone).collect())))
}

impl ClusterApi for Peer {
    fn is_readable(&self) -> bool {
        *self.parts().ready.borrow()
    }

    fn read_barrier(&self) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move { Ok(self.parts().consensus.read_barrier().await?) })
    }

    fn pin(&self, wish: PinWish) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>> {
        let kind = match wish.pin.options.pin_update {
            Some(from) if from != wish.pin.cid => OperationKind::PinUpdate { pin: Box::new(wish.pin), from },
            _ => OperationKind::Pin(Box::new(wish.pin)),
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
                Scope::Cluster => self.call_members(key, PinCall::Status).await,
            }
        })
    }

    fn status_all(
        &self,
        filter: StatusFilter,
        scope: Scope,
    ) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
        match scope {
            Scope::Cluster if self.peers_to_call() != [self.config().id] => {
                self.gather(|calls| calls.status_all(filter))
            }
            Scope::Local | Scope::Cluster => all_alone(self.local_statuses(filter, None)),
        }
    }

    fn recover(&self, key: PinKey, scope: Scope) -> BoxFuture<'_, Result<GlobalPinStatus, ApiError>> {
        Box::pin(async move {
            match scope {
                Scope::Local => self.local_recover(&key).await?.map(alone).ok_or(ApiError::NotPinned),
                Scope::Cluster => {
                    // `call_members` contacts nobody about a CID that has left the pinset, but a failed local unpin may
                    // still need retrying.
                    if self.pin_of(key.clone()).await?.is_none() {
                        self.local_recover(&key).await?;
                    }
                    self.call_members(key, PinCall::Recover).await
                }
            }
        })
    }

    fn recover_all(&self, scope: Scope) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
        match scope {
            Scope::Local => all_alone(self.local_recover_all()),
            Scope::Cluster => self.gather(|calls| calls.recover_all()),
        }
    }
}
