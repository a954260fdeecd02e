//! Handles RPCs from other peers. The same handlers serve the local part of a call to all members.

use super::Peer;
use crate::roster::call_failed;
use cluster_core::{
    Cid, PeerId, Pin, PinKey, StatusFilter,
    ports::{
        BoxFuture, BoxStream, PeerApi, PeerCalls,
        cluster_api::{LocalPinStatus, PeerInfo, RepoGc},
        consensus::{Operation, OperationKind},
        content::UploadMessage,
        ipfs_connector::{IpfsError, RepoStat},
        rpc::{CallError, Confirmation, Holdings},
    },
};
use cluster_unixfs::cid_format::lengthen;
use futures_util::{
    StreamExt,
    future::{AbortHandle, Abortable},
    stream,
};
use std::convert::identity;

impl PeerCalls for Peer {
    fn id(&self) -> BoxFuture<'_, Result<PeerInfo, CallError>> {
        Box::pin(async move { Ok(self.health.id().await) })
    }

    fn add_peer(&self, joiner: PeerId) -> BoxFuture<'_, Result<PeerInfo, CallError>> {
        Box::pin(self.membership.accept(joiner))
    }

    fn add_member(&self, peer: PeerId) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move { self.membership.add_to_list(peer).await.map_err(call_failed) })
    }

    fn remove_member(&self, peer: PeerId) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(self.membership.remove_from_list(peer))
    }

    fn peers(&self) -> BoxStream<'static, Result<PeerInfo, CallError>> {
        Box::pin(self.health.describe_members().map(Ok))
    }

    fn status(&self, key: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>> {
        Box::pin(async move { self.local_status.status(&key).await.map_err(call_failed) })
    }

    fn status_all(&self, filter: StatusFilter) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        Box::pin(self.local_status.statuses(filter, None, identity).map(|page| page.map_err(call_failed)))
    }

    fn statuses_after(
        &self,
        filter: StatusFilter,
        after: PinKey,
    ) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        Box::pin(
            self.local_status.statuses(filter, Some(after), identity).map(|page| page.map_err(call_failed)),
        )
    }

    fn statuses_of(&self, keys: Vec<PinKey>) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        let local = self.local_status.clone();
        Box::pin(stream::once(async move { local.statuses_of(keys).await.map_err(call_failed) }))
    }

    fn confirm(&self, keys: Vec<PinKey>) -> BoxFuture<'_, Result<Confirmation, CallError>> {
        Box::pin(async move {
            let mut confirmation = self.local_status.confirm(keys).await.map_err(call_failed)?;
            // Nobody may give up a copy for one that is about to go.
            if self.health.roster.is_departing() {
                confirmation.pins.clear();
            }
            Ok(confirmation)
        })
    }

    fn holdings(&self) -> BoxFuture<'_, Result<Holdings, CallError>> {
        Box::pin(async move {
            let progress = self.repairs.progress.lock().clone();
            let holdings = self.local_status.holdings(progress).await.map_err(call_failed)?;
            if holdings.unmeasured > 0 {
                self.measuring.wanted.notify_one();
            }
            Ok(Holdings { repo: self.informers.budget.cap(holdings.repo), ..holdings })
        })
    }

    fn recover(&self, key: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>> {
        Box::pin(async move {
            match self.local_status.recover(&key).await.map_err(call_failed)? {
                Some(status) => Ok(status),
                None => self.local_status.status(&key).await.map_err(call_failed),
            }
        })
    }

    fn recover_all(&self) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        Box::pin(self.local_status.recover_all().map(|page| page.map_err(call_failed)))
    }

    fn log(&self, key: PinKey, pin: Option<Box<Pin>>) -> BoxFuture<'_, Result<(), CallError>> {
        let kind = pin.map_or(OperationKind::Unpin(key), OperationKind::Pin);
        Box::pin(async move {
            // Until then, this peer trusts whoever has the secret, which may be published.
            if self.tables.trust.awaits_bootstrap() {
                return Err(call_failed("this peer has not joined its cluster yet"));
            }
            self.pin_service.submit(Operation::new(kind)).await.map(drop).map_err(call_failed)
        })
    }

    fn ipfs_swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>, CallError>> {
        Box::pin(async move { self.ipfs.swarm_peers().await.map_err(call_failed) })
    }

    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat, CallError>> {
        Box::pin(async move { self.ipfs.repo_stat().await.map_err(call_failed) })
    }

    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move {
            let informers = self.informers.clone();
            let _arriving = self.health.inventory.work.uploads.clone();
            if informers.budget.offered() == Some(0) {
                return Err(call_failed(IpfsError::OverFollowerLimit));
            }
            let mut lease = informers.budget.lease();
            let mut bytes = 0;
            let (abort, registration) = AbortHandle::new_pair();
            let messages = messages.inspect(move |message| {
                informers.on_stored(message.size() as u64);
                bytes += message.size() as u64;
                informers.budget.on_uploaded(message.size() as u64);
                if lease.as_mut().is_some_and(|lease| !lease.grow_to(bytes)) {
                    abort.abort();
                }
            });
            let stored = Abortable::new(self.ipfs.upload(messages.boxed()), registration)
                .await
                .unwrap_or(Err(IpfsError::OverFollowerLimit));
            self.informers.on_pin_event();
            stored.map_err(call_failed)
        })
    }

    fn abandon_upload(&self, root: Cid) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move {
            let Some(kept) = self.ipfs.kept_blocks() else { return Ok(()) };
            kept.release_newest(lengthen(&root)).await.map_err(call_failed)?;
            self.informers.on_pin_event();
            Ok(())
        })
    }

    fn collect_garbage(&self) -> BoxFuture<'_, Result<RepoGc, CallError>> {
        Box::pin(self.health.collect_own_garbage())
    }

    fn ask(&self, from: PeerId, question: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        Box::pin(async move { self.queries.answer(from, &question).await })
    }

    fn reconcile(&self, from: PeerId, question: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        Box::pin(async move { Ok(self.heads.reconcile(from, question).await) })
    }

    fn exchange_heads(&self, from: PeerId, payload: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        Box::pin(async move { Ok(self.heads.exchange_heads(from, payload).await) })
    }
}
