//! Fakes for the add tests: IPFS daemons that accept blocks, hang or fail, and a consensus that records pins.

use cluster_core::{
    Cid, Multiaddr, PeerId, Pin, PinDepth, PinKey, StatusFilter,
    peer_state::Connectivity,
    pinset::{TrackerInput, TrackerOutcome},
    ports::{
        BoxFuture, BoxStream, Consensus, HeadsExchange, IpfsConnector, KeptBlocks, Network, PeerCalls, Rpc,
        cluster_api::{LocalPinStatus, PeerInfo, RepoGc},
        consensus::{
            Applied, AppliedOn, BarrierError, CrdtHealth, Etag, Operation, OperationKind, RaftHealth,
            SubmitError,
        },
        content::{UploadMessage, UploadRoots},
        datastore::StoreError,
        ipfs_connector::{
            ContentBlock, GcItem, IpfsError, IpfsId, IpfsPin, IpfsPinRequest, IpfsPinStatus, ProgressSink,
            RepoStat,
        },
        kept_blocks::KeptStream,
        rpc::{CallError, Confirmation, Holdings},
        swarm::{ConnectError, KnownPeer, Traffic},
    },
};
use cluster_runtime::TrackerPort;
use cluster_unixfs::LongCid;
use futures_util::StreamExt;
use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

fn unexpected<T>() -> T {
    panic!("adding content needs nothing else")
}

/// How a fake IPFS daemon responds to a stream of blocks.
#[derive(Debug, Clone, Copy, Default)]
pub enum Behaviour {
    /// Takes all blocks.
    #[default]
    Takes,
    /// Takes this many blocks and then waits forever.
    HangsAfter(usize),
    /// Takes this many blocks and then fails.
    FailsAfter(usize),
}

/// A fake peer and IPFS daemon that records the blocks it receives.
#[derive(Debug, Default)]
pub struct Receiver {
    /// How it responds to the next stream.
    pub behaviour: Mutex<Behaviour>,
    /// The blocks received so far.
    pub blocks: Mutex<Vec<ContentBlock>>,
    /// Number of block streams that completed successfully.
    pub ended: Mutex<usize>,
    /// The roots of the last of them.
    pub roots: Mutex<Vec<LongCid>>,
    /// The streams whose blocks are protected from garbage collection.
    pub kept: Mutex<Vec<KeptStream>>,
}

impl Receiver {
    async fn take(&self, mut messages: BoxStream<'static, UploadMessage>) -> Result<(), String> {
        let behaviour = *self.behaviour.lock().unwrap();
        let mut roots = UploadRoots::default();
        for taken in 0.. {
            match behaviour {
                Behaviour::HangsAfter(count) if count == taken => std::future::pending().await,
                Behaviour::FailsAfter(count) if count == taken => return Err("the disk is full".to_owned()),
                _ => {}
            }
            let Some(message) = messages.next().await else { break };
            self.blocks.lock().unwrap().extend(roots.note(message));
        }
        *self.ended.lock().unwrap() += 1;
        *self.roots.lock().unwrap() = roots.finish().unwrap_or_default();
        Ok(())
    }
}

impl PeerCalls for Receiver {
    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move { self.take(messages).await.map_err(|message| CallError::Failed { message }) })
    }

    fn id(&self) -> BoxFuture<'_, Result<PeerInfo, CallError>> {
        unexpected()
    }

    fn add_peer(&self, _: PeerId) -> BoxFuture<'_, Result<PeerInfo, CallError>> {
        unexpected()
    }

    fn add_member(&self, _: PeerId) -> BoxFuture<'_, Result<(), CallError>> {
        unexpected()
    }

    fn remove_member(&self, _: PeerId) -> BoxFuture<'_, Result<(), CallError>> {
        unexpected()
    }

    fn peers(&self) -> BoxStream<'static, Result<PeerInfo, CallError>> {
        unexpected()
    }

    fn status(&self, _: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>> {
        unexpected()
    }

    fn status_all(&self, _: StatusFilter) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        unexpected()
    }

    fn statuses_after(
        &self,
        _: StatusFilter,
        _: PinKey,
    ) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        unexpected()
    }

    fn statuses_of(&self, _: Vec<PinKey>) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        unexpected()
    }

    fn holdings(&self) -> BoxFuture<'_, Result<Holdings, CallError>> {
        unexpected()
    }

    fn confirm(&self, _: Vec<PinKey>) -> BoxFuture<'_, Result<Confirmation, CallError>> {
        unexpected()
    }

    fn recover(&self, _: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>> {
        unexpected()
    }

    fn recover_all(&self) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        unexpected()
    }

    fn log(&self, _: PinKey, _: Option<Box<Pin>>) -> BoxFuture<'_, Result<(), CallError>> {
        unexpected()
    }

    fn ipfs_swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>, CallError>> {
        unexpected()
    }

    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat, CallError>> {
        unexpected()
    }

    fn collect_garbage(&self) -> BoxFuture<'_, Result<RepoGc, CallError>> {
        unexpected()
    }

    fn exchange_heads(&self, _: PeerId, _: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        unexpected()
    }
}

impl KeptBlocks for Receiver {
    fn ended(&self) -> BoxFuture<'_, Result<Vec<KeptStream>, IpfsError>> {
        Box::pin(async { Ok(self.kept.lock().unwrap().clone()) })
    }

    fn release<'a>(&'a self, stream: &'a KeptStream) -> BoxFuture<'a, Result<(), IpfsError>> {
        self.kept.lock().unwrap().retain(|kept| kept != stream);
        Box::pin(async { Ok(()) })
    }
}

impl cluster_core::ports::ContentBlocks for Receiver {
    fn get_block(&self, _: LongCid) -> BoxFuture<'_, Result<Option<bytes::Bytes>, IpfsError>> {
        unexpected()
    }

    fn has_block(&self, cid: LongCid) -> BoxFuture<'_, Result<bool, IpfsError>> {
        Box::pin(async move { Ok(self.blocks.lock().unwrap().iter().any(|block| block.cid == cid)) })
    }

    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(
            async move { self.take(messages).await.map_err(|message| IpfsError::Record { cause: message }) },
        )
    }
}

impl IpfsConnector for Receiver {
    fn kept_blocks(&self) -> Option<&dyn KeptBlocks> {
        Some(self)
    }

    fn id(&self) -> BoxFuture<'_, Result<IpfsId, IpfsError>> {
        unexpected()
    }

    fn pin(&self, _: IpfsPinRequest, _: ProgressSink) -> BoxFuture<'_, Result<(), IpfsError>> {
        unexpected()
    }

    fn unpin(&self, _: Cid) -> BoxFuture<'_, Result<(), IpfsError>> {
        unexpected()
    }

    fn pin_status(&self, _: Cid, _: PinDepth) -> BoxFuture<'_, Result<IpfsPinStatus, IpfsError>> {
        unexpected()
    }

    fn pin_ls(&self, _: IpfsPinStatus) -> BoxStream<'_, Result<IpfsPin, IpfsError>> {
        unexpected()
    }

    fn resolve(&self, _: String) -> BoxFuture<'_, Result<Cid, IpfsError>> {
        unexpected()
    }

    fn swarm_connect(&self, _: Multiaddr) -> BoxFuture<'_, Result<(), IpfsError>> {
        unexpected()
    }

    fn swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>, IpfsError>> {
        unexpected()
    }

    fn collect_garbage(&self) -> BoxStream<'_, Result<GcItem, IpfsError>> {
        unexpected()
    }

    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat, IpfsError>> {
        unexpected()
    }

    fn config_value(&self, _: String) -> BoxFuture<'_, Result<Option<String>, IpfsError>> {
        unexpected()
    }
}

/// The fake remote peers, by peer ID.
pub(crate) struct Others(pub(crate) HashMap<PeerId, Arc<Receiver>>);

impl Rpc for Others {
    fn peer(&self, peer: PeerId) -> Arc<dyn PeerCalls> {
        self.0[&peer].clone()
    }
}

/// A fake consensus that records pins and can be set to reject a CID.
#[derive(Debug, Default)]
pub struct Pins {
    /// The submitted pins.
    pub pinned: Mutex<Vec<Pin>>,
    /// The submitted unpins.
    pub unpinned: Mutex<Vec<PinKey>>,
    /// The CID whose pin is rejected.
    pub refused: Mutex<Option<Cid>>,
}

impl Consensus for Pins {
    fn submit(&self, operation: Operation) -> BoxFuture<'_, Result<Applied, SubmitError>> {
        let pin = match operation.kind {
            OperationKind::Pin(pin) if Some(pin.cid) == *self.refused.lock().unwrap() => {
                return Box::pin(async { Err(SubmitError::Busy { cause: "the store is full".to_owned() }) });
            }
            OperationKind::Pin(pin) => {
                self.pinned.lock().unwrap().push((*pin).clone());
                *pin
            }
            OperationKind::Unpin(key) => {
                self.unpinned.lock().unwrap().push(key.clone());
                Pin::new(key.cid())
            }
            OperationKind::PinUpdate { .. } | OperationKind::Claim(_) => unexpected(),
        };
        let applied = Applied { pin, etag: Etag([0; 16]), durability: AppliedOn::Local, repeated: false };
        Box::pin(async { Ok(applied) })
    }

    fn change_tables(&self, _: cluster_core::tables::Change) -> BoxFuture<'_, Result<(), SubmitError>> {
        unexpected()
    }

    fn name(&self) -> &'static str {
        unexpected()
    }

    fn members(&self) -> Vec<PeerId> {
        Vec::new()
    }

    fn is_trusted(&self, _: &PeerId) -> bool {
        true
    }

    fn republish(&self, _: Vec<PinKey>) -> BoxFuture<'_, Result<usize, StoreError>> {
        unexpected()
    }

    fn crdt_health(&self) -> BoxFuture<'_, Result<Option<CrdtHealth>, StoreError>> {
        unexpected()
    }

    fn read_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        unexpected()
    }

    fn raft_health(&self) -> Option<RaftHealth> {
        None
    }
}

/// A stub for the dependencies that adding content never calls.
pub(crate) struct Unused;

impl Network for Unused {
    fn connectivity(&self, _: &PeerId) -> Connectivity {
        Connectivity::default()
    }

    fn traffic(&self) -> Vec<(String, Traffic)> {
        unexpected()
    }

    fn local_addresses(&self) -> Vec<Multiaddr> {
        unexpected()
    }

    fn known_peers(&self) -> Vec<KnownPeer> {
        Vec::new()
    }

    fn is_rust_peer(&self, _: &PeerId) -> Option<bool> {
        None
    }

    fn addresses_of(&self, _: &PeerId) -> Vec<Multiaddr> {
        unexpected()
    }

    fn connect(&self, _: PeerId, _: Vec<Multiaddr>) -> BoxFuture<'_, Result<(), ConnectError>> {
        unexpected()
    }

    fn peers_at(&self, _: Multiaddr) -> BoxFuture<'_, Result<Vec<PeerId>, ConnectError>> {
        unexpected()
    }

    fn save_addresses(&self) -> BoxFuture<'_, ()> {
        unexpected()
    }

    fn forget(&self, _: PeerId) {
        unexpected()
    }

    fn allow(&self, _: PeerId) {
        unexpected()
    }

    fn protect(&self, _: Vec<PeerId>) {
        unexpected()
    }
}

impl HeadsExchange for Unused {
    fn exchange_heads(&self, _: PeerId, _: Vec<u8>) -> BoxFuture<'_, Vec<u8>> {
        unexpected()
    }
}

impl TrackerPort for Unused {
    fn transition(&self, _: TrackerInput) -> BoxFuture<'static, TrackerOutcome> {
        unexpected()
    }

    fn try_transition(&self, _: TrackerInput) -> Result<(), TrackerInput> {
        unexpected()
    }
}
