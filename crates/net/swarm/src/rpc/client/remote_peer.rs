//! Calls to one other peer.

mod queries;
mod upload;
mod upload_batches;

pub(super) use queries::SpareStreams;
pub(super) use upload_batches::UploadBatches;

use super::answers::{Answers, bad_answer};
use crate::{
    open_streams::OpenStreams,
    rpc::{
        call_stream::CallStream,
        encoder::Encoder,
        method::{Method, MethodKind},
        protocols::{GO_ONLY, OURS_ONLY, PROTOCOLS},
        statuses_after::StatusesAfter,
        wire::Wire,
    },
};
use cluster_core::{
    Cid, PeerId, Pin, PinKey, StatusFilter,
    ports::{
        BoxFuture, BoxStream, PeerCalls,
        cluster_api::{LocalPinStatus, PeerInfo, RepoGc},
        content::UploadMessage,
        ipfs_connector::RepoStat,
        rpc::{CallError, Confirmation, Holdings},
    },
};
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use libp2p::StreamProtocol;
use opentelemetry::{
    Context, global,
    trace::{SpanKind, TraceContextExt, Tracer},
};
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;

/// Timeout for the reply to a unary call.
const ANSWER_LIMIT: Duration = Duration::from_secs(15);

/// Timeout for the garbage collection RPC. It is very long because the IPFS daemon may need hours.
const GARBAGE_LIMIT: Duration = Duration::from_secs(24 * 60 * 60);

/// How long to wait for the next item of a streaming call.
const ITEM_LIMIT: Duration = Duration::from_secs(30);

/// How long to wait for the other side to close the stream after its reply. Then the stream is reset, which does no
/// harm because the reply is complete.
const CLOSE_LIMIT: Duration = Duration::from_secs(1);

/// Limit on the items of one page. Streaming calls return their items in pages.
const PAGE_ITEMS: usize = 1024;

/// A page ends once its items have this many bytes together.
const PAGE_BYTES: usize = 1 << 20;

/// Calls one other peer. Each call opens its own stream.
#[derive(Clone)]
pub(super) struct RemotePeer {
    pub(super) opener: Arc<dyn OpenStreams>,
    pub(super) peer: PeerId,
    /// Whether `peer` is this peer itself, which cannot be called over the network.
    pub(super) is_local: bool,
    pub(super) batches: Option<Arc<UploadBatches>>,
    pub(super) spares: SpareStreams,
}

/// A call that is ready to be sent.
struct Call {
    method: Method,
    protocols: &'static [StreamProtocol],
    /// The encoded request: the service and method names, followed by the argument.
    bytes: Vec<u8>,
    /// The span of the call in a trace (reference/observability.md#traces). It is empty if no traces are collected.
    span: Context,
}

fn unreachable(cause: impl std::fmt::Display) -> CallError {
    CallError::Unreachable { cause: cause.to_string() }
}

/// The progress of a streaming call whose items are read in pages.
enum Pages {
    Unsent(Call),
    Open(Answers),
    Failed(CallError),
    Ended,
}

impl Call {
    fn new(method: Method, argument: impl FnOnce(&mut Encoder)) -> Self {
        let mut to = Encoder::default();
        method.service_id().write(&mut to);
        argument(&mut to);
        let protocols: &[StreamProtocol] = match method {
            own if own.is_own() => &OURS_ONLY,
            Method::TrackerStatusAll | Method::ClusterRecoverAllLocal => &PROTOCOLS,
            _ => &GO_ONLY,
        };
        let tracer = global::tracer("p2p-gorpc");
        let span = tracer.span_builder(method.full_name()).with_kind(SpanKind::Client).start(&tracer);
        Self { method, protocols, bytes: to.into_bytes(), span: Context::current_with_span(span) }
    }

    async fn write_to(&self, mut stream: CallStream) -> Result<CallStream, CallError> {
        stream.send(&self.bytes).await.map_err(unreachable)?;
        if self.method.kind() == MethodKind::Streaming {
            // A streaming method waits for further arguments until our side is closed.
            stream.close().await.map_err(unreachable)?;
        }
        Ok(stream)
    }

    /// Builds a request whose argument is Go's empty struct, `struct{}`.
    fn with_empty_struct(method: Method) -> Self {
        Self::new(method, |to| ().write(to))
    }

    /// Builds a request for a streaming method that takes no argument.
    fn without_argument(method: Method) -> Self {
        Self::new(method, |_| ())
    }
}

impl RemotePeer {
    /// Sends a complete call.
    async fn send(&self, call: Call) -> Result<Answers, CallError> {
        let sent = if call.method.is_query() {
            Box::pin(self.send_query(&call)).await
        } else {
            self.send_on_new_stream(&call).await
        };
        Ok(Answers::new(sent?, call.method, call.span))
    }

    async fn send_on_new_stream(&self, call: &Call) -> Result<CallStream, CallError> {
        call.write_to(self.open(call.protocols).await?.1).await
    }

    async fn open(
        &self,
        protocols: &'static [StreamProtocol],
    ) -> Result<(StreamProtocol, CallStream), CallError> {
        if self.is_local {
            return Err(unreachable("this peer cannot call itself over the network"));
        }
        let (protocol, stream) = self.opener.open(self.peer, protocols).await.map_err(unreachable)?;
        Ok((protocol, CallStream::new(stream)))
    }

    /// Makes a call with one reply.
    async fn call<T: Wire>(&self, call: Call, limit: Duration) -> Result<T, CallError> {
        let method = call.method;
        let exchange = async {
            let mut answers = self.send(call).await?;
            let answer =
                answers.next().await?.ok_or_else(|| bad_answer(method, "the stream ended without one"))?;
            Ok((answers.stream, answer))
        };
        let (stream, answer) = timeout(limit, exchange)
            .await
            .map_err(|_| CallError::Timeout { method: method.full_name(), after: limit })??;
        // The reply is complete. The result does not depend on a graceful close of the stream, so the caller
        // does not wait for that.
        tokio::spawn(timeout(CLOSE_LIMIT, stream.finish()));
        Ok(answer)
    }

    /// Makes a unary call, and checks that the peer ID in the reply is that of the called peer.
    async fn call_about_itself<T: Wire>(
        &self,
        call: Call,
        limit: Duration,
        subject: fn(&T) -> &PeerId,
    ) -> Result<T, CallError> {
        let method = call.method;
        let answer = self.call(call, limit).await?;
        self.check(method, subject(&answer))?;
        Ok(answer)
    }

    fn check(&self, method: Method, subject: &PeerId) -> Result<(), CallError> {
        if *subject == self.peer {
            Ok(())
        } else {
            Err(bad_answer(method, format_args!("it is about another peer, {subject}")))
        }
    }

    /// Makes a streaming call. Each page has the items that have arrived since the previous one.
    fn pages<T: Wire + Send + 'static>(&self, call: Call) -> BoxStream<'static, Result<Vec<T>, CallError>> {
        let peer = self.clone();
        let method = call.method;
        stream::try_unfold(Pages::Unsent(call), move |pages| {
            let peer = peer.clone();
            async move { peer.next_page(method, pages).await }
        })
        .boxed()
    }

    async fn next_page<T: Wire>(
        &self,
        method: Method,
        pages: Pages,
    ) -> Result<Option<(Vec<T>, Pages)>, CallError> {
        let first = async {
            let mut answers = match pages {
                Pages::Unsent(call) => self.send(call).await?,
                Pages::Open(answers) => answers,
                Pages::Failed(error) => return Err(error),
                Pages::Ended => return Ok(None),
            };
            let first = answers.next::<T>().await?;
            Ok(first.map(|first| (answers, first)))
        };
        let Some((mut answers, first)) = timeout(ITEM_LIMIT, first)
            .await
            .map_err(|_| CallError::Timeout { method: method.full_name(), after: ITEM_LIMIT })??
        else {
            return Ok(None);
        };
        let mut page = vec![first];
        let end = answers.bytes_read + PAGE_BYTES;
        while page.len() < PAGE_ITEMS && answers.bytes_read < end {
            match answers.next().now_or_never() {
                None => break,
                Some(Ok(Some(item))) => page.push(item),
                Some(Ok(None)) => return Ok(Some((page, Pages::Ended))),
                // First return the items that came before the error.
                Some(Err(error)) => return Ok(Some((page, Pages::Failed(error)))),
            }
        }
        Ok(Some((page, Pages::Open(answers))))
    }

    /// Makes a streaming call for pin statuses, and checks that each carries the called peer's ID.
    fn statuses(&self, call: Call) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        let method = call.method;
        let peer = self.clone();
        self.pages::<LocalPinStatus>(call)
            .map(move |page| {
                let page = page?;
                page.iter().try_for_each(|status| peer.check(method, &status.on_peer.peer))?;
                Ok(page)
            })
            .boxed()
    }
}

impl PeerCalls for RemotePeer {
    fn id(&self) -> BoxFuture<'_, Result<PeerInfo, CallError>> {
        let call = Call::without_argument(Method::ClusterIdStream);
        self.call_about_itself(call, ANSWER_LIMIT, |info: &PeerInfo| &info.id).boxed()
    }

    fn add_peer(&self, joiner: PeerId) -> BoxFuture<'_, Result<PeerInfo, CallError>> {
        let call = Call::new(Method::ClusterPeerAdd, |to| to.raw(&joiner.to_bytes()));
        self.call(call, ANSWER_LIMIT).boxed()
    }

    fn add_member(&self, peer: PeerId) -> BoxFuture<'_, Result<(), CallError>> {
        let call = Call::new(Method::ConsensusAddPeer, |to| to.raw(&peer.to_bytes()));
        self.call(call, ANSWER_LIMIT).boxed()
    }

    fn remove_member(&self, peer: PeerId) -> BoxFuture<'_, Result<(), CallError>> {
        let call = Call::new(Method::ConsensusRmPeer, |to| to.raw(&peer.to_bytes()));
        self.call(call, ANSWER_LIMIT).boxed()
    }

    fn peers(&self) -> BoxStream<'static, Result<PeerInfo, CallError>> {
        let pages = self.pages::<PeerInfo>(Call::without_argument(Method::ClusterPeers));
        pages.map_ok(|page| stream::iter(page.into_iter().map(Ok))).try_flatten().boxed()
    }

    fn status(&self, key: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>> {
        let call = Call::new(Method::TrackerStatus, |to| to.raw(key.as_bytes()));
        self.call_about_itself(call, ANSWER_LIMIT, |status: &LocalPinStatus| &status.on_peer.peer).boxed()
    }

    fn status_all(&self, filter: StatusFilter) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        self.statuses(Call::new(Method::TrackerStatusAll, |to| to.int(i64::from(filter.bits()))))
    }

    fn statuses_after(
        &self,
        filter: StatusFilter,
        after: PinKey,
    ) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        let argument = StatusesAfter { filter: i64::from(filter.bits()), after: after.cid() };
        self.statuses(Call::new(Method::TrackerStatusAllAfter, |to| argument.write(to)))
    }

    fn statuses_of(&self, keys: Vec<PinKey>) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        self.statuses(Call::new(Method::TrackerStatusOf, |to| keys.write(to)))
    }

    fn confirm(&self, keys: Vec<PinKey>) -> BoxFuture<'_, Result<Confirmation, CallError>> {
        self.call(Call::new(Method::TrackerConfirm, |to| keys.write(to)), ANSWER_LIMIT).boxed()
    }

    fn holdings(&self) -> BoxFuture<'_, Result<Holdings, CallError>> {
        self.call(Call::with_empty_struct(Method::ClusterHoldings), ANSWER_LIMIT).boxed()
    }

    fn recover(&self, key: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>> {
        let call = Call::new(Method::TrackerRecover, |to| to.raw(key.as_bytes()));
        self.call_about_itself(call, ANSWER_LIMIT, |status: &LocalPinStatus| &status.on_peer.peer).boxed()
    }

    fn recover_all(&self) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        self.statuses(Call::without_argument(Method::ClusterRecoverAllLocal))
    }

    fn log(&self, key: PinKey, pin: Option<Box<Pin>>) -> BoxFuture<'_, Result<(), CallError>> {
        let call = match pin {
            Some(pin) => Call::new(Method::ConsensusLogPin, |to| pin.write(to)),
            None => Call::new(Method::ConsensusLogUnpin, |to| Pin::new(key.cid()).write(to)),
        };
        self.call(call, ANSWER_LIMIT).boxed()
    }

    fn ipfs_swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>, CallError>> {
        self.call(Call::with_empty_struct(Method::IpfsSwarmPeers), ANSWER_LIMIT).boxed()
    }

    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat, CallError>> {
        self.call(Call::with_empty_struct(Method::IpfsRepoStat), ANSWER_LIMIT).boxed()
    }

    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), CallError>> {
        self.upload_in_batch_or_alone(messages).boxed()
    }

    fn abandon_upload(&self, root: Cid) -> BoxFuture<'_, Result<(), CallError>> {
        self.call(Call::new(Method::UploadAbandon, |to| to.raw(&root.to_bytes())), ANSWER_LIMIT).boxed()
    }

    fn collect_garbage(&self) -> BoxFuture<'_, Result<RepoGc, CallError>> {
        let call = Call::with_empty_struct(Method::ClusterRepoGcLocal);
        self.call_about_itself(call, GARBAGE_LIMIT, |garbage: &RepoGc| &garbage.peer).boxed()
    }

    fn ask(&self, _: PeerId, question: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        self.call(Call::new(Method::ClusterAsk, |to| question.write(to)), ANSWER_LIMIT).boxed()
    }

    fn reconcile(&self, _: PeerId, question: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        self.call(Call::new(Method::CrdtReconcile, |to| question.write(to)), ANSWER_LIMIT).boxed()
    }

    fn exchange_heads(&self, _: PeerId, payload: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        self.call(Call::new(Method::CrdtExchangeHeads, |to| payload.write(to)), ANSWER_LIMIT).boxed()
    }
}
