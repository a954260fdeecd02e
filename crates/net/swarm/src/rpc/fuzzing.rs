//! Fuzz targets for metrics and RPC.

use super::{
    RpcClient, RpcServer, decode_metric,
    decoder::{Number, Raw, decode},
    encode_metric,
    encoder::Encoder,
    limits::Limits,
    method::Method,
    protocols::{GO_PROTOCOL, OUR_PROTOCOL},
    response::Response,
    scanner::{Scanner, split},
    service_id::ServiceId,
    wire::Wire,
};
use crate::open_streams::{BoxedStream, OpenError, OpenStreams};
use cluster_core::{
    Cid, PeerId, Pin, PinKey, StatusFilter,
    ports::{
        BoxFuture, BoxStream, PeerCalls, Rpc,
        cluster_api::{LocalPinStatus, PeerInfo, RepoGc},
        content::UploadMessage,
        ipfs_connector::RepoStat,
        rpc::{CallError, Confirmation, Holdings},
    },
};
use cluster_net_common::fuzzing::stream::{FuzzedStream, run};
use futures_util::{StreamExt, future::ready, stream};
use libp2p::StreamProtocol;
use std::sync::Arc;

/// Decodes a metric (internals/wire-protocol.md#metric-messages). If the bytes are valid, the metric must stay the same
/// when it is encoded and decoded again.
pub(crate) fn metric(bytes: &[u8]) {
    if let Some(metric) = decode_metric(bytes) {
        let written = encode_metric(&metric);
        // Replacing invalid UTF-8 with U+FFFD lengthens strings, so the re-encoded metric may exceed the size limit.
        if written.len() <= Limits::METRIC.bytes {
            assert_eq!(decode_metric(&written), Some(metric));
        }
    }
}

/// Feeds `bytes` to the RPC server as a request from a trusted peer, once per RPC protocol. The handler fails every
/// call, so each reply must be an error that Go peers can decode.
pub(crate) fn call(bytes: &[u8]) {
    for protocol in [GO_PROTOCOL, OUR_PROTOCOL] {
        let server = RpcServer::new(Arc::new(Fails), Arc::new(|_| true), false);
        let stream = FuzzedStream::new(bytes);
        let answer = Arc::clone(&stream.written);
        run(server.serve(caller(), protocol, Box::pin(stream)));
        let answer = answer.lock();
        let values = split(&answer);
        assert_eq!(values.concat(), *answer);
        for reply in values.chunks(2) {
            assert!(Response::read(reply[0]).is_ok_and(|header| header.is_failure()), "{answer:02x?}");
            assert_eq!(reply[1..], [[0xc0]], "{answer:02x?}");
        }
    }
}

/// Fuzzes the RPC client. `bytes` starts with the service and method to call; the rest is fed to the client as the
/// reply.
pub(crate) fn reply(bytes: &[u8]) {
    let Ok(Some(length)) = Scanner::default().advance(bytes, Limits::SERVICE_ID) else { return };
    let (names, answer) = bytes.split_at(length);
    let id = ServiceId::read(names);
    let Some(method) = id.ok().and_then(|id| Method::find(&id, true).ok()) else { return };
    let client = RpcClient::new(Arc::new(Answers(answer.to_vec())), caller());
    let calls = client.peer(called());
    run(async {
        let key = PinKey::from_cid(&Cid::default());
        match method {
            Method::ClusterId | Method::ClusterIdStream => drop(calls.id().await),
            Method::ClusterPeerAdd => drop(calls.add_peer(caller()).await),
            Method::ClusterPeers => calls.peers().for_each(|_| ready(())).await,
            Method::ClusterRecoverAllLocal => calls.recover_all().for_each(|_| ready(())).await,
            Method::TrackerStatusAll => calls.status_all(StatusFilter::ALL).for_each(|_| ready(())).await,
            Method::TrackerStatusAllAfter => {
                calls.statuses_after(StatusFilter::ALL, key).for_each(|_| ready(())).await;
            }
            Method::TrackerStatusOf => calls.statuses_of(vec![key]).for_each(|_| ready(())).await,
            Method::ClusterRepoGcLocal => drop(calls.collect_garbage().await),
            Method::TrackerConfirm => drop(calls.confirm(vec![key]).await),
            Method::TrackerStatus => drop(calls.status(key).await),
            Method::TrackerRecover => drop(calls.recover(key).await),
            Method::UploadSession => drop(calls.upload(stream::empty().boxed()).await),
            Method::IpfsRepoStat => drop(calls.repo_stat().await),
            Method::IpfsSwarmPeers => drop(calls.ipfs_swarm_peers().await),
            Method::ConsensusLogPin => drop(calls.log(key, None).await),
            Method::CrdtExchangeHeads => drop(calls.exchange_heads(caller(), Vec::new()).await),
            _ => {}
        }
    });
}

/// Decodes `bytes` as every RPC value type, and checks that each decoded value survives an encode/decode round trip.
pub(crate) fn values(bytes: &[u8]) {
    let Ok(Some(length)) = Scanner::default().advance(bytes, Limits::VALUE) else { return };
    let value = &bytes[..length];
    assert_round_trip::<Pin>(value);
    assert_round_trip::<LocalPinStatus>(value);
    assert_round_trip::<PeerInfo>(value);
    assert_round_trip::<RepoGc>(value);
    assert_round_trip::<RepoStat>(value);
    assert_round_trip::<UploadMessage>(value);
    assert_round_trip::<Vec<PeerId>>(value);
    assert_round_trip::<Vec<u8>>(value);
    assert_round_trip::<()>(value);
    let _ = decode::<Number>(value);
    let _ = decode::<Raw<'_>>(value).map(|raw| (raw.cid::<128>(), raw.peer()));
}

fn assert_round_trip<T: Wire>(value: &[u8]) {
    let Ok(first) = T::read(value) else { return };
    let written = written(&first);
    let again = T::read(&written).map(|again| self::written(&again));
    assert_eq!(again.ok().as_ref(), Some(&written), "{value:02x?}");
}

fn written(value: &impl Wire) -> Vec<u8> {
    let mut to = Encoder::default();
    value.write(&mut to);
    let bytes = to.into_bytes();
    assert_ne!(bytes, [0xc0], "nil crashes a Go peer");
    bytes
}

/// Returns the calling peer's ID, which is fixed to keep fuzz runs deterministic.
fn caller() -> PeerId {
    peer(1)
}

fn called() -> PeerId {
    peer(2)
}

fn peer(number: u8) -> PeerId {
    let hash = multihash::Multihash::wrap(0x12, &[number; 32]).unwrap_or_default();
    PeerId::from_multihash(hash).unwrap_or_else(|_| PeerId::random())
}

/// Opens streams that all deliver the same reply.
struct Answers(Vec<u8>);

impl OpenStreams for Answers {
    fn open(
        &self,
        _: PeerId,
        offered: &'static [StreamProtocol],
    ) -> BoxFuture<'_, Result<(StreamProtocol, BoxedStream), OpenError>> {
        let stream = FuzzedStream::new(&self.0);
        let protocol = offered.first().cloned().unwrap_or(GO_PROTOCOL);
        Box::pin(ready(Ok((protocol, Box::pin(stream) as BoxedStream))))
    }
}

/// A local peer whose calls all fail.
struct Fails;

impl Fails {
    fn one<T: Send + 'static>() -> BoxFuture<'static, Result<T, CallError>> {
        Box::pin(ready(Err(CallError::Failed { message: "no".to_owned() })))
    }

    fn many<T: Send + 'static>() -> BoxStream<'static, Result<T, CallError>> {
        stream::once(Self::one()).boxed()
    }
}

impl PeerCalls for Fails {
    fn id(&self) -> BoxFuture<'_, Result<PeerInfo, CallError>> {
        Self::one()
    }

    fn add_peer(&self, _: PeerId) -> BoxFuture<'_, Result<PeerInfo, CallError>> {
        Self::one()
    }

    fn add_member(&self, _: PeerId) -> BoxFuture<'_, Result<(), CallError>> {
        Self::one()
    }

    fn remove_member(&self, _: PeerId) -> BoxFuture<'_, Result<(), CallError>> {
        Self::one()
    }

    fn peers(&self) -> BoxStream<'static, Result<PeerInfo, CallError>> {
        Self::many()
    }

    fn status(&self, _: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>> {
        Self::one()
    }

    fn status_all(&self, _: StatusFilter) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        Self::many()
    }

    fn statuses_after(
        &self,
        _: StatusFilter,
        _: PinKey,
    ) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        Self::many()
    }

    fn statuses_of(&self, _: Vec<PinKey>) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        Self::many()
    }

    fn confirm(&self, _: Vec<PinKey>) -> BoxFuture<'_, Result<Confirmation, CallError>> {
        Self::one()
    }

    fn holdings(&self) -> BoxFuture<'_, Result<Holdings, CallError>> {
        Self::one()
    }

    fn recover(&self, _: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>> {
        Self::one()
    }

    fn recover_all(&self) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        Self::many()
    }

    fn log(&self, key: PinKey, pin: Option<Box<Pin>>) -> BoxFuture<'_, Result<(), CallError>> {
        // A real peer would store `pin` under `key`, so the two must match. Encoding and decoding the pin for storage
        // must not panic.
        if let Some(pin) = pin {
            assert_eq!(pin.key(), key);
            let _ = Pin::decode(&key, &pin.encode());
        }
        Self::one()
    }

    fn ipfs_swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>, CallError>> {
        Self::one()
    }

    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat, CallError>> {
        Self::one()
    }

    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move {
            messages.for_each(|_| ready(())).await;
            Self::one().await
        })
    }

    fn collect_garbage(&self) -> BoxFuture<'_, Result<RepoGc, CallError>> {
        Self::one()
    }

    fn exchange_heads(&self, _: PeerId, _: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        Self::one()
    }
}
