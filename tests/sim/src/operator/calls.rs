//! Calls from one peer to another.

use super::model::{Link, World};
use bytes::Bytes;
use cluster_core::{
    PeerId, Pin, PinKey, StatusFilter,
    ports::{
        BoxFuture, BoxStream, ContentSource, PeerCalls,
        cluster_api::{LocalPinStatus, PeerInfo, RepoGc},
        content::{LongCid, SourceError, UploadMessage},
        ipfs_connector::RepoStat,
        rpc::{CallError, Confirmation, Holdings},
    },
};
use cluster_fetch::LocalSource;
use cluster_runtime::simulation::spawn_on;
use futures_util::{FutureExt, StreamExt, stream};
use std::{fmt, sync::Arc, time::Duration};
use tokio::time::timeout;

const LIMIT: Duration = Duration::from_secs(15);

/// Whether the caller must be trusted.
const TRUSTED: bool = true;
const OPEN: bool = false;

type Answer<'a, T> = BoxFuture<'a, Result<T, CallError>>;

pub(super) struct Calls {
    pub(super) link: Link,
    pub(super) peer: PeerId,
}

impl Calls {
    fn metered(&self, sent: usize, call: Answer<'static, Vec<u8>>) -> Answer<'_, Vec<u8>> {
        Box::pin(call.inspect(move |reply| {
            for machine in self.link.world.machine(&self.peer).iter().chain([&self.link.machine]) {
                self.link.world.meter(machine, "queries", sent + reply.as_ref().map_or(0, Vec::len));
            }
        }))
    }

    async fn read(&self, cids: &[LongCid]) -> Result<Vec<Option<Bytes>>, SourceError> {
        self.link.world.pause(0..300).await;
        let other = self.link.reach(&self.peer).ok_or_else(|| SourceError("no connection".to_owned()))?;
        if let Some(node) = other.node.clone() {
            let cids = cids.to_vec();
            let answer = spawn_on(other.host, async move { LocalSource(Arc::new(node)).fetch(&cids).await });
            return answer.await.map_err(|gone| SourceError(gone.to_string()))?;
        }
        let mut content = other.link.machine.content.lock();
        Ok(cids.iter().map(|cid| content.read(cid)).collect())
    }

    fn call<T: Send + 'static, F: Future<Output = Result<T, CallError>> + Send + 'static>(
        &self,
        needs_trust: bool,
        work: impl FnOnce(Arc<dyn PeerCalls>) -> F + Send + 'static,
    ) -> Answer<'static, T> {
        let link = self.link.clone();
        let peer = self.peer;
        let broken = || CallError::Unreachable { cause: "no connection".to_owned() };
        Box::pin(async move {
            link.travel().await;
            let other = link.find(&peer, World::delivers).ok_or_else(broken)?;
            if needs_trust && !other.trust.is_trusted(&link.machine.id) {
                return Err(CallError::Refused { method: "simulated" });
            }
            let answer = spawn_on(other.host, timeout(LIMIT, work(other.peer.clone()))).await;
            link.travel().await;
            let answer = answer.ok().filter(|_| link.reach(&peer).is_some()).ok_or_else(broken)?;
            answer.unwrap_or(Err(CallError::Timeout { method: "simulated", after: LIMIT }))
        })
    }

    fn stream<T: Send + 'static>(
        &self,
        open: impl FnOnce(Arc<dyn PeerCalls>) -> BoxStream<'static, Result<T, CallError>> + Send + 'static,
    ) -> BoxStream<'static, Result<T, CallError>> {
        let all = self.call(TRUSTED, async move |peer| Ok(open(peer).collect::<Vec<_>>().await));
        all.map(|all| stream::iter(all.unwrap_or_else(|error| vec![Err(error)]))).flatten_stream().boxed()
    }
}

impl PeerCalls for Calls {
    fn id(&self) -> Answer<'_, PeerInfo> {
        self.call(OPEN, async move |peer| peer.id().await)
    }

    fn add_peer(&self, joiner: PeerId) -> Answer<'_, PeerInfo> {
        self.call(OPEN, async move |peer| peer.add_peer(joiner).await)
    }

    fn add_member(&self, member: PeerId) -> Answer<'_, ()> {
        self.call(TRUSTED, async move |peer| peer.add_member(member).await)
    }

    fn remove_member(&self, member: PeerId) -> Answer<'_, ()> {
        self.call(TRUSTED, async move |peer| peer.remove_member(member).await)
    }

    fn peers(&self) -> BoxStream<'static, Result<PeerInfo, CallError>> {
        self.stream(move |peer| peer.peers())
    }

    fn status(&self, key: PinKey) -> Answer<'_, LocalPinStatus> {
        self.call(TRUSTED, async move |peer| peer.status(key).await)
    }

    fn status_all(&self, filter: StatusFilter) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        self.stream(move |peer| peer.status_all(filter))
    }

    fn statuses_after(
        &self,
        filter: StatusFilter,
        after: PinKey,
    ) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        self.stream(move |peer| peer.statuses_after(filter, after))
    }

    fn statuses_of(&self, keys: Vec<PinKey>) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        self.stream(move |peer| peer.statuses_of(keys))
    }

    fn confirm(&self, keys: Vec<PinKey>) -> Answer<'_, Confirmation> {
        self.call(OPEN, async move |peer| peer.confirm(keys).await)
    }

    fn holdings(&self) -> Answer<'_, Holdings> {
        self.call(TRUSTED, async move |peer| peer.holdings().await)
    }

    fn recover(&self, key: PinKey) -> Answer<'_, LocalPinStatus> {
        self.call(TRUSTED, async move |peer| peer.recover(key).await)
    }

    fn recover_all(&self) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        self.stream(move |peer| peer.recover_all())
    }

    fn log(&self, key: PinKey, pin: Option<Box<Pin>>) -> Answer<'_, ()> {
        self.call(TRUSTED, async move |peer| peer.log(key, pin).await)
    }

    fn ipfs_swarm_peers(&self) -> Answer<'_, Vec<PeerId>> {
        self.call(TRUSTED, async move |peer| peer.ipfs_swarm_peers().await)
    }

    fn repo_stat(&self) -> Answer<'_, RepoStat> {
        self.call(TRUSTED, async move |peer| peer.repo_stat().await)
    }

    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> Answer<'_, ()> {
        self.call(TRUSTED, async move |peer| peer.upload(messages).await)
    }

    fn collect_garbage(&self) -> Answer<'_, RepoGc> {
        self.call(TRUSTED, async move |peer| peer.collect_garbage().await)
    }

    fn exchange_heads(&self, from: PeerId, payload: Vec<u8>) -> Answer<'_, Vec<u8>> {
        self.metered(
            payload.len(),
            self.call(OPEN, async move |peer| peer.exchange_heads(from, payload).await),
        )
    }

    fn reconcile(&self, from: PeerId, question: Vec<u8>) -> Answer<'_, Vec<u8>> {
        self.metered(question.len(), self.call(OPEN, async move |peer| peer.reconcile(from, question).await))
    }

    fn ask(&self, from: PeerId, question: Vec<u8>) -> Answer<'_, Vec<u8>> {
        self.metered(question.len(), self.call(OPEN, async move |peer| peer.ask(from, question).await))
    }
}

impl fmt::Display for Calls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.peer.fmt(f)
    }
}

impl ContentSource for Calls {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(self.read(cids).inspect(|blocks| {
            let world = &self.link.world;
            let bytes = blocks.iter().flatten().flatten().map(Bytes::len).sum();
            world.meter(&self.link.machine, "checked", bytes);
            world.machine(&self.peer).inspect(|holder| world.meter(holder, "uploaded", bytes));
        }))
    }

    fn probe<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<bool>, SourceError>> {
        Box::pin(async {
            // Only a crowd has enough peers for probes to matter.
            if !self.link.world.setup.is_crowd {
                return Ok(vec![true; cids.len()]);
            }
            Ok(self.read(cids).await?.iter().map(Option::is_some).collect())
        })
    }
}
