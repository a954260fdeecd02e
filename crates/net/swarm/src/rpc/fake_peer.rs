//! A fake `PeerCalls` implementation with configurable replies, for tests.

use super::fixtures::{TIME, address_1, address_2, peer_a, peer_b};
use cluster_core::{
    Cid, PeerId, Pin, PinKey, StatusFilter, TrackerStatus, UnixMillis, UnixSeconds,
    planner::{Obstacle, Progress, Stuck},
    ports::{
        BoxFuture, BoxStream, PeerCalls,
        cluster_api::{LocalPinStatus, PeerInfo, PinStatusOnPeer, RepoGc},
        content::UploadMessage,
        ipfs_connector::{IpfsId, IpfsPin, IpfsPinStatus, RepoStat},
        rpc::{CallError, Confirmation, Holdings},
    },
};
use futures_util::{FutureExt, StreamExt, stream};
use parking_lot::Mutex;
use std::future::pending;
use tokio::sync::Notify;

pub(crate) type Logged = (PinKey, Option<Box<Pin>>);

#[derive(Clone, PartialEq)]
pub(crate) enum Behaviour {
    Answers,
    Fails(CallError),
    Hangs,
    /// Streaming calls repeat their pages forever.
    Endless,
    /// Streaming calls yield one page and then hang.
    HangsAfterOnePage,
    /// Streaming calls yield one page and then an error.
    FailsAfterOnePage,
}

pub(crate) struct FakePeer {
    pub(crate) behaviour: Behaviour,
    pub(crate) info: PeerInfo,
    pub(crate) peers: Vec<PeerInfo>,
    pub(crate) statuses: Vec<LocalPinStatus>,
    pub(crate) garbage: RepoGc,
    pub(crate) stat: RepoStat,
    pub(crate) swarm: Vec<PeerId>,
    pub(crate) logged: Mutex<Vec<Logged>>,
    pub(crate) stored: Mutex<Vec<UploadMessage>>,
    pub(crate) calls: Mutex<Vec<String>>,
    pub(crate) started: std::sync::Arc<Notify>,
    pub(crate) abandoned: std::sync::Arc<Notify>,
}

struct OnDrop(std::sync::Arc<Notify>);

impl Drop for OnDrop {
    fn drop(&mut self) {
        self.0.notify_one();
    }
}

impl FakePeer {
    pub(crate) fn new() -> Self {
        Self {
            behaviour: Behaviour::Answers,
            info: info(),
            peers: vec![info(), PeerInfo { id: peer_b(), ..info() }],
            statuses: (0..3).map(status).collect(),
            garbage: RepoGc { peer: peer_a(), peername: "a".to_owned(), keys: vec![], error: String::new() },
            stat: RepoStat { repo_size: 1000, storage_max: 10_000_000_000 },
            swarm: vec![peer_a(), peer_b()],
            logged: Mutex::default(),
            stored: Mutex::default(),
            calls: Mutex::default(),
            started: std::sync::Arc::default(),
            abandoned: std::sync::Arc::default(),
        }
    }

    /// Returns the status of a pin. Unknown pins get the first known status, or a made-up one.
    fn status_of(&self, key: &PinKey) -> LocalPinStatus {
        let known = self.statuses.iter().find(|status| status.pin.key() == *key);
        known.or(self.statuses.first()).cloned().unwrap_or_else(|| status(0))
    }

    fn answer<T: Clone + Send + 'static>(
        &self,
        call: String,
        value: &T,
    ) -> BoxFuture<'static, Result<T, CallError>> {
        self.calls.lock().push(call);
        self.started.notify_one();
        match &self.behaviour {
            Behaviour::Answers
            | Behaviour::Endless
            | Behaviour::HangsAfterOnePage
            | Behaviour::FailsAfterOnePage => {
                let value = value.clone();
                async move { Ok(value) }.boxed()
            }
            Behaviour::Fails(error) => {
                let error = error.clone();
                async move { Err(error) }.boxed()
            }
            Behaviour::Hangs => {
                let guard = OnDrop(self.abandoned.clone());
                async move {
                    let _guard = guard;
                    pending().await
                }
                .boxed()
            }
        }
    }

    fn stream<T: Clone + Send + 'static>(
        &self,
        call: String,
        pages: &[T],
    ) -> BoxStream<'static, Result<T, CallError>> {
        self.calls.lock().push(call);
        self.started.notify_one();
        match &self.behaviour {
            Behaviour::Answers => stream::iter(pages.to_vec()).map(Ok).boxed(),
            Behaviour::Fails(error) => stream::iter([Err(error.clone())]).boxed(),
            Behaviour::Hangs => {
                let guard = OnDrop(self.abandoned.clone());
                stream::once(async move {
                    let _guard = guard;
                    pending().await
                })
                .boxed()
            }
            Behaviour::HangsAfterOnePage => {
                stream::iter(pages.to_vec()).map(Ok).chain(stream::pending()).boxed()
            }
            Behaviour::FailsAfterOnePage => {
                let error = CallError::Failed { message: "the store failed".to_owned() };
                stream::iter(pages.to_vec()).map(Ok).chain(stream::iter([Err(error)])).boxed()
            }
            Behaviour::Endless => stream::iter(pages.to_vec()).cycle().map(Ok).boxed(),
        }
    }
}

/// Returns the `PeerInfo` of peer A.
pub(crate) fn info() -> PeerInfo {
    PeerInfo {
        id: peer_a(),
        addresses: vec![address_1()],
        cluster_peers: vec![peer_a(), peer_b()],
        cluster_peers_addresses: vec![],
        version: "1.1.6".to_owned(),
        rpc_protocol_version: "/ipfscluster/1.0/rpc".to_owned(),
        peername: "peer-a".to_owned(),
        ipfs: Ok(IpfsId { id: peer_b(), addresses: vec![address_2()] }),
        error: None,
    }
}

/// Makes a status with every field set, for a CID that depends on `number`.
pub(crate) fn status(number: u32) -> LocalPinStatus {
    let mut digest = [0; 32];
    digest[..4].copy_from_slice(&number.to_be_bytes());
    let mut pin = Pin::new(Cid::new_v1(0x55, multihash::Multihash::wrap(0x12, &digest).unwrap()));
    pin.options.name = format!("pin {number}");
    pin.options.metadata.insert("k".to_owned(), "v".to_owned());
    pin.allocations = vec![peer_a(), peer_b()];
    pin.timestamp = Some(UnixSeconds(TIME));
    LocalPinStatus {
        pin,
        created: UnixMillis(TIME * 1000),
        on_peer: PinStatusOnPeer {
            peer: peer_a(),
            peername: "peer-a".into(),
            ipfs_peer_id: Some(peer_b()),
            ipfs_peer_addresses: [address_2()].into(),
            status: TrackerStatus::Pinned,
            timestamp: UnixMillis(TIME * 1000 + 500),
            error: String::new(),
            attempt_count: number,
            priority_pin: number % 2 == 1,
            surplus: String::new(),
            size: 0,
            verified: None,
            activity: None,
        },
    }
}

pub(crate) fn holdings() -> Holdings {
    let stuck =
        vec![Stuck { obstacle: Obstacle::HolderAway, pins: 7, example: Cid::try_from("bafkqaaa").unwrap() }];
    let busy_for = std::time::Duration::from_millis(1500);
    let progress = Progress { copies: 1, bytes: 2, copies_done: 3, bytes_done: 1 << 40, busy_for, stuck };
    let repo = RepoStat { repo_size: 5, storage_max: u64::MAX };
    Holdings { repo, assigned: 9, pinned: 8, bytes: 300, unmeasured: 4, has_losses: true, progress }
}

impl PeerCalls for FakePeer {
    fn id(&self) -> BoxFuture<'_, Result<PeerInfo, CallError>> {
        self.answer("id".to_owned(), &self.info)
    }

    fn add_peer(&self, joiner: PeerId) -> BoxFuture<'_, Result<PeerInfo, CallError>> {
        self.answer(format!("add {joiner}"), &self.info)
    }

    fn add_member(&self, peer: PeerId) -> BoxFuture<'_, Result<(), CallError>> {
        self.answer(format!("add member {peer}"), &())
    }

    fn remove_member(&self, peer: PeerId) -> BoxFuture<'_, Result<(), CallError>> {
        self.answer(format!("remove member {peer}"), &())
    }

    fn peers(&self) -> BoxStream<'static, Result<PeerInfo, CallError>> {
        self.stream("peers".to_owned(), &self.peers)
    }

    fn status(&self, key: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>> {
        self.answer(format!("status {key}"), &self.status_of(&key))
    }

    fn statuses_after(
        &self,
        filter: StatusFilter,
        after: PinKey,
    ) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        let call = format!("statuses_after {} {}", filter.bits(), after.cid());
        self.stream(call, std::slice::from_ref(&self.statuses))
    }

    fn status_all(&self, filter: StatusFilter) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        self.stream(format!("status_all {}", filter.bits()), std::slice::from_ref(&self.statuses))
    }

    fn statuses_of(&self, keys: Vec<PinKey>) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        let statuses = keys.iter().map(|key| self.status_of(key)).collect();
        self.stream(format!("statuses_of {} keys", keys.len()), &[statuses])
    }

    fn ask(&self, _: PeerId, question: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        self.answer("ask".to_owned(), &question)
    }

    fn holdings(&self) -> BoxFuture<'_, Result<Holdings, CallError>> {
        self.answer("holdings".to_owned(), &holdings())
    }

    fn confirm(&self, keys: Vec<PinKey>) -> BoxFuture<'_, Result<Confirmation, CallError>> {
        let pins =
            keys.iter().map(|key| IpfsPin { cid: key.cid(), status: IpfsPinStatus::Recursive }).collect();
        self.answer(format!("confirm {} keys", keys.len()), &Confirmation { daemon: self.info.id, pins })
    }

    fn recover(&self, key: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>> {
        self.answer(format!("recover {key}"), &self.status_of(&key))
    }

    fn recover_all(&self) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>> {
        self.stream("recover_all".to_owned(), std::slice::from_ref(&self.statuses))
    }

    fn log(&self, key: PinKey, pin: Option<Box<Pin>>) -> BoxFuture<'_, Result<(), CallError>> {
        self.logged.lock().push((key, pin));
        self.answer("log".to_owned(), &())
    }

    fn ipfs_swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>, CallError>> {
        self.answer("swarm".to_owned(), &self.swarm)
    }

    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat, CallError>> {
        self.answer("stat".to_owned(), &self.stat)
    }

    /// Consumes all blocks, or only the first if `behaviour` is set to fail or hang.
    fn upload(
        &self,
        mut messages: BoxStream<'static, UploadMessage>,
    ) -> BoxFuture<'_, Result<(), CallError>> {
        let answer = self.answer("blocks".to_owned(), &());
        async move {
            while let Some(message) = messages.next().await {
                self.stored.lock().push(message);
                if self.behaviour != Behaviour::Answers {
                    break;
                }
            }
            answer.await
        }
        .boxed()
    }

    fn abandon_upload(&self, root: cluster_core::Cid) -> BoxFuture<'_, Result<(), CallError>> {
        self.answer(format!("abandon {root}"), &())
    }

    fn collect_garbage(&self) -> BoxFuture<'_, Result<RepoGc, CallError>> {
        self.answer("gc".to_owned(), &self.garbage)
    }

    fn reconcile(&self, _: PeerId, question: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        self.answer("reconcile".to_owned(), &question)
    }

    fn exchange_heads(&self, _: PeerId, mut payload: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        payload.reverse();
        self.answer("heads".to_owned(), &payload)
    }
}
