//! Calls with one argument and one reply.

use crate::rpc::{
    decoder::{DecodeError, Raw, decode},
    encoder::Encoder,
    method::Method,
    wire::Wire,
};
use cluster_core::ports::content::UploadMessage;
use cluster_core::{
    Cid, PeerId, Pin, PinKey, PinKind,
    ports::{PeerCalls, rpc::CallError},
};
use futures_util::{StreamExt, future::join_all, stream};

/// Reads the argument of a method.
pub(super) type ReadArgument = fn(&[u8]) -> Result<UnaryCall, DecodeError>;

/// A call with its argument.
pub(super) enum UnaryCall {
    Id,
    AddPeer(PeerId),
    AddMember(PeerId),
    RemoveMember(PeerId),
    Version,
    Status(Cid),
    Confirm(Vec<PinKey>),
    Recover(Cid),
    LogPin(Box<Pin>),
    LogUnpin(Cid),
    SwarmPeers,
    RepoStat,
    Holdings,
    CollectGarbage,
    ExchangeHeads(Vec<u8>),
    Reconcile(Vec<u8>),
    Ask(Vec<u8>),
    AbandonUpload(Cid),
    Uploads(Vec<Vec<UploadMessage>>),
}

impl UnaryCall {
    /// Returns the decoder for a method's argument; `None` if the method has no `UnaryCall` variant.
    pub(super) fn reader(method: Method) -> Option<ReadArgument> {
        Some(match method {
            Method::ClusterId => |_| Ok(Self::Id),
            Method::ClusterVersion => |_| Ok(Self::Version),
            Method::ClusterPeerAdd => |value| Ok(Self::AddPeer(peer(value)?)),
            Method::ConsensusAddPeer => |value| Ok(Self::AddMember(peer(value)?)),
            Method::ClusterPeerRemove | Method::ConsensusRmPeer => {
                |value| Ok(Self::RemoveMember(peer(value)?))
            }
            Method::ClusterRepoGcLocal => |_| Ok(Self::CollectGarbage),
            Method::TrackerStatus => |value| Ok(Self::Status(cid(value)?)),
            Method::TrackerConfirm => |value| Ok(Self::Confirm(Wire::read(value)?)),
            Method::TrackerRecover | Method::ClusterRecoverLocal => |value| Ok(Self::Recover(cid(value)?)),
            Method::ConsensusLogPin => |value| match Pin::read(value)? {
                pin if pin.kind == PinKind::Bad => Err(DecodeError::Missing { what: "pin type" }),
                pin => Ok(Self::LogPin(Box::new(pin))),
            },
            Method::ConsensusLogUnpin => |value| Ok(Self::LogUnpin(Pin::read(value)?.cid)),
            Method::IpfsSwarmPeers => |_| Ok(Self::SwarmPeers),
            Method::IpfsRepoStat => |_| Ok(Self::RepoStat),
            Method::ClusterHoldings => |_| Ok(Self::Holdings),
            Method::CrdtExchangeHeads => |value| Ok(Self::ExchangeHeads(Wire::read(value)?)),
            Method::CrdtReconcile => |value| Ok(Self::Reconcile(Wire::read(value)?)),
            Method::ClusterAsk => |value| Ok(Self::Ask(Wire::read(value)?)),
            Method::UploadAbandon => |value| Ok(Self::AbandonUpload(cid(value)?)),
            Method::UploadBatch => |value| Ok(Self::Uploads(Wire::read(value)?)),
            _ => return None,
        })
    }

    /// Runs the call for `caller` on the local peer, and encodes the reply.
    pub(super) async fn run(self, caller: PeerId, calls: &dyn PeerCalls) -> Result<Vec<u8>, CallError> {
        match self {
            Self::Id => calls.id().await.map(encoded),
            Self::AddPeer(joiner) => calls.add_peer(joiner).await.map(encoded),
            Self::AddMember(peer) => calls.add_member(peer).await.map(encoded),
            Self::RemoveMember(peer) => calls.remove_member(peer).await.map(encoded),
            Self::Version => calls.id().await.map(|id| {
                let mut to = Encoder::default();
                to.structure(|fields| fields.value("v").raw(id.version.as_bytes()));
                to.into_bytes()
            }),
            Self::Status(cid) => calls.status(PinKey::from_cid(&cid)).await.map(encoded),
            Self::Confirm(keys) => calls.confirm(keys).await.map(encoded),
            Self::Recover(cid) => calls.recover(PinKey::from_cid(&cid)).await.map(encoded),
            Self::LogPin(pin) => calls.log(pin.key(), Some(pin)).await.map(encoded),
            Self::LogUnpin(cid) => calls.log(PinKey::from_cid(&cid), None).await.map(encoded),
            Self::SwarmPeers => calls.ipfs_swarm_peers().await.map(encoded),
            Self::RepoStat => calls.repo_stat().await.map(encoded),
            Self::Holdings => calls.holdings().await.map(encoded),
            Self::Reconcile(question) => calls.reconcile(caller, question).await.map(encoded),
            Self::Ask(question) => calls.ask(caller, question).await.map(encoded),
            Self::AbandonUpload(root) => calls.abandon_upload(root).await.map(encoded),
            Self::Uploads(all) => Ok(encoded(
                join_all(all.into_iter().map(|one| calls.upload(stream::iter(one).boxed()))).await,
            )),
            Self::CollectGarbage => calls.collect_garbage().await.map(encoded),
            Self::ExchangeHeads(payload) => calls.exchange_heads(caller, payload).await.map(encoded),
        }
    }
}

fn cid(value: &[u8]) -> Result<Cid, DecodeError> {
    decode::<Raw<'_>>(value)?.cid()
}

fn peer(value: &[u8]) -> Result<PeerId, DecodeError> {
    decode::<Raw<'_>>(value)?.peer()
}

fn encoded(reply: impl Wire) -> Vec<u8> {
    let mut to = Encoder::default();
    reply.write(&mut to);
    to.into_bytes()
}
