//! An in-memory network of real `Bitswap` instances and mock peers scripted by the test.

use crate::{
    bitswap::{
        Bitswap,
        dialect::{Dialect, PROTOCOLS},
        frame::FrameReader,
        message::{Message, Want, WantKind, dag_cid},
    },
    open_streams::{BoxedStream, OpenError, OpenStreams},
};
use cid::Cid;
use cluster_core::{
    PeerId,
    ports::{BlockSource, BoxFuture, swarm::PeerEvent},
};
use futures_util::io::AsyncWriteExt;
use libp2p::StreamProtocol;
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};
use tokio::sync::mpsc;
use tokio_util::{compat::TokioAsyncReadCompatExt, sync::CancellationToken};

/// Buffer size of an in-memory stream, in bytes.
const PIPE: usize = 64 * 1024;

/// How long a test waits for something that must happen. Most tests pause the clock, so this costs no real time.
const DEADLINE: Duration = Duration::from_secs(300);

/// A test peer's in-memory block store.
#[derive(Default)]
pub(super) struct Store {
    blocks: Mutex<HashMap<Cid, Vec<u8>>>,
    /// If set, every missing CID is answered with a block of this size.
    filler: Option<usize>,
    /// Makes the next read wait until the sender is dropped; the read then returns this block.
    held: Mutex<Option<(std::sync::mpsc::Receiver<()>, Vec<u8>)>>,
    pub(super) reads: AtomicUsize,
}

impl BlockSource for Store {
    fn block(&self, cid: &Cid) -> Option<Vec<u8>> {
        self.reads.fetch_add(1, SeqCst);
        let held = self.held.lock().take();
        if let Some((released, data)) = held {
            let _ = released.recv();
            return Some(data);
        }
        let block = self.blocks.lock().get(cid).cloned();
        block.or_else(|| self.filler.map(|size| vec![7; size]))
    }
}

impl Store {
    pub(super) fn put(&self, block: &(Cid, Vec<u8>)) {
        self.blocks.lock().insert(block.0, block.1.clone());
    }

    /// Makes a store that has a block of `size` bytes for every CID.
    pub(super) fn with_every_block(size: usize) -> Arc<Self> {
        Arc::new(Self { filler: Some(size), ..Self::default() })
    }

    /// Makes the next read return `data`, but only after the returned sender is dropped.
    pub(super) fn hold(&self, data: &[u8]) -> std::sync::mpsc::Sender<()> {
        let (release, released) = std::sync::mpsc::channel();
        *self.held.lock() = Some((released, data.to_vec()));
        release
    }

    pub(super) fn of(blocks: &[(Cid, Vec<u8>)]) -> Arc<Self> {
        let store = Self::default();
        blocks.iter().for_each(|block| store.put(block));
        Arc::new(store)
    }
}

fn put_bytes(out: &mut Vec<u8>, field: u32, bytes: &[u8]) {
    prost::encoding::bytes::encode(field, &bytes.to_vec(), out);
}

/// Makes a block of the DAG (internals/wire-protocol.md#blocks) with at least `size` bytes. `salt` makes it unique.
pub(super) fn block(links: &[Cid], salt: u64, size: usize) -> (Cid, Vec<u8>) {
    let mut node = Vec::new();
    let mut data = salt.to_be_bytes().to_vec();
    for link in links {
        let mut entry = Vec::new();
        put_bytes(&mut entry, 1, &link.to_bytes());
        put_bytes(&mut entry, 2, b"");
        put_bytes(&mut node, 2, &entry);
    }
    data.resize(size.max(8), 0x5a);
    put_bytes(&mut node, 1, &data);
    (dag_cid(&node), node)
}

/// Makes a chain of blocks and returns it, head first.
pub(super) fn chain(length: u64, size: usize) -> Vec<(Cid, Vec<u8>)> {
    let mut blocks: Vec<(Cid, Vec<u8>)> = Vec::new();
    for salt in 0..length {
        let links: Vec<_> = blocks.last().map(|(cid, _)| *cid).into_iter().collect();
        blocks.push(block(&links, salt, size));
    }
    blocks.reverse();
    blocks
}

enum End {
    Real(Bitswap),
    Played(mpsc::UnboundedSender<BoxedStream>),
}

struct Node {
    end: End,
    protocol: StreamProtocol,
    refusal: Option<OpenError>,
    opened: usize,
}

/// All peers of a test.
#[derive(Default)]
pub(super) struct Network {
    nodes: Mutex<HashMap<PeerId, Node>>,
}

struct Opener {
    me: PeerId,
    network: Weak<Network>,
}

impl OpenStreams for Opener {
    fn open(
        &self,
        peer: PeerId,
        protocols: &'static [StreamProtocol],
    ) -> BoxFuture<'_, Result<(StreamProtocol, BoxedStream), OpenError>> {
        let network = self.network.upgrade();
        Box::pin(async move {
            let network = network.ok_or(OpenError::Stopping)?;
            let (protocol, stream) = network.open(self.me, peer)?;
            assert!(protocols.contains(&protocol));
            Ok((protocol, stream))
        })
    }
}

impl Network {
    pub(super) fn new() -> Arc<Self> {
        Arc::default()
    }

    /// Starts a peer that runs the real `Bitswap` implementation.
    pub(super) fn start(self: &Arc<Self>, store: &Arc<Store>) -> (PeerId, Bitswap) {
        self.start_until(store, CancellationToken::new())
    }

    pub(super) fn start_until(
        self: &Arc<Self>,
        store: &Arc<Store>,
        stop: CancellationToken,
    ) -> (PeerId, Bitswap) {
        let me = PeerId::random();
        let opener = Opener { me, network: Arc::downgrade(self) };
        let bitswap = Bitswap::new(Arc::new(opener), store.clone(), stop);
        self.add(me, End::Real(bitswap.clone()));
        (me, bitswap)
    }

    /// Starts a peer of the public network, which sends `upload_max` bytes per second unless that is 0.
    pub(super) fn start_public(self: &Arc<Self>, store: &Arc<Store>, upload_max: u64) -> (PeerId, Bitswap) {
        let me = PeerId::random();
        let opener = Arc::new(Opener { me, network: Arc::downgrade(self) });
        let bitswap = Bitswap::among_strangers(
            opener,
            store.clone(),
            upload_max.try_into().ok(),
            CancellationToken::new(),
        );
        self.add(me, End::Real(bitswap.clone()));
        (me, bitswap)
    }

    /// Adds a mock peer scripted by the test.
    pub(super) fn play(self: &Arc<Self>) -> Played {
        let (sender, streams) = mpsc::unbounded_channel();
        let me = PeerId::random();
        self.add(me, End::Played(sender));
        Played { me, network: Arc::clone(self), streams, reader: None }
    }

    fn add(&self, peer: PeerId, end: End) {
        let node = Node { end, protocol: PROTOCOLS[0].clone(), refusal: None, opened: 0 };
        self.nodes.lock().insert(peer, node);
    }

    pub(super) fn set_protocol(&self, peer: PeerId, protocol: usize) {
        self.nodes.lock().get_mut(&peer).unwrap().protocol = PROTOCOLS[protocol].clone();
    }

    /// Makes all attempts to open a stream to a peer fail, or lets them succeed again.
    pub(super) fn refuse(&self, peer: PeerId, refusal: Option<OpenError>) {
        self.nodes.lock().get_mut(&peer).unwrap().refusal = refusal;
    }

    /// Returns how many streams were opened to a peer.
    pub(super) fn opened(&self, peer: PeerId) -> usize {
        self.nodes.lock()[&peer].opened
    }

    pub(super) fn connect(&self, one: PeerId, other: PeerId) {
        self.notify(one, other, PeerEvent::Connected);
    }

    /// Connects two peers and tells each that the other runs ipfs-cluster-rs.
    pub(super) fn connect_ours(&self, one: PeerId, other: PeerId) {
        self.connect(one, other);
        self.notify(one, other, |peer| PeerEvent::Identified { peer, is_rust_peer: true });
    }

    pub(super) fn disconnect(&self, one: PeerId, other: PeerId) {
        self.notify(one, other, PeerEvent::Disconnected);
    }

    pub(super) fn notify(&self, one: PeerId, other: PeerId, event: impl Fn(PeerId) -> PeerEvent) {
        for (to, about) in [(one, other), (other, one)] {
            let bitswap = match &self.nodes.lock()[&to].end {
                End::Real(bitswap) => bitswap.clone(),
                End::Played(_) => continue,
            };
            bitswap.on_peer(&event(about));
        }
    }

    fn open(&self, from: PeerId, to: PeerId) -> Result<(StreamProtocol, BoxedStream), OpenError> {
        let (near, far) = tokio::io::duplex(PIPE);
        let near: BoxedStream = Box::pin(near.compat());
        let far: BoxedStream = Box::pin(far.compat());
        let mut nodes = self.nodes.lock();
        let node = nodes.get_mut(&to).ok_or(OpenError::NotConnected("unknown".into()))?;
        if let Some(refusal) = &node.refusal {
            return Err(refusal.clone());
        }
        node.opened += 1;
        match &node.end {
            End::Played(streams) => streams.send(far).map_err(|_| OpenError::Stopping)?,
            End::Real(bitswap) => bitswap.on_stream(from, far),
        }
        Ok((node.protocol.clone(), near))
    }
}

/// A mock peer scripted by the test. It reads one stream at a time.
pub(super) struct Played {
    pub(super) me: PeerId,
    network: Arc<Network>,
    streams: mpsc::UnboundedReceiver<BoxedStream>,
    reader: Option<FrameReader<BoxedStream>>,
}

impl Played {
    /// Waits for the next message; `None` at the end of the current stream.
    pub(super) async fn receive(&mut self) -> Option<Message> {
        let received = async {
            if self.reader.is_none() {
                self.reader = Some(FrameReader::new(self.streams.recv().await.unwrap()));
            }
            self.reader.as_mut().unwrap().next(|_| std::future::ready(())).await
        };
        let frame =
            tokio::time::timeout(DEADLINE, received).await.expect("no message arrived in time").unwrap();
        if frame.is_none() {
            self.reader = None;
        }
        frame.map(|(frame, ())| Message::decode(&frame).unwrap())
    }

    /// Waits for the next message, which must hold exactly one want.
    pub(super) async fn receive_want(&mut self) -> Want {
        let message = self.receive().await.expect("the stream ended");
        assert_eq!((message.wants.len(), message.blocks.len()), (1, 0));
        message.wants[0]
    }

    /// Waits for an inbound stream and returns it without reading it.
    pub(super) async fn accept(&mut self) -> BoxedStream {
        tokio::time::timeout(DEADLINE, self.streams.recv()).await.expect("no stream was opened").unwrap()
    }

    /// Closes the current inbound stream.
    pub(super) fn hang_up(&mut self) {
        self.reader = None;
    }

    /// Opens a stream from this scripted peer to the `Bitswap` instance of peer `to`.
    pub(super) fn open(&self, to: PeerId) -> BoxedStream {
        self.network.open(self.me, to).unwrap().1
    }

    /// Sends a message on a new stream, as Go peers do with answers.
    pub(super) async fn send(&self, to: PeerId, message: &Message) {
        let mut stream = self.open(to);
        stream.write_all(&message.clone().encode(Dialect::Current)).await.unwrap();
        stream.close().await.unwrap();
    }

    pub(super) async fn send_blocks(&self, to: PeerId, blocks: &[(Cid, Vec<u8>)]) {
        self.send(to, &Message { blocks: blocks.to_vec(), ..Message::default() }).await;
    }

    pub(super) async fn send_presence(&self, to: PeerId, cid: Cid, have: bool) {
        self.send(to, &Message { presences: vec![(cid, have)], ..Message::default() }).await;
    }

    pub(super) async fn send_wants(&self, to: PeerId, cids: &[Cid], kind: WantKind) {
        let want = |cid: &Cid| Want { cid: *cid, kind, priority: 1, dont_have: true };
        self.send(to, &Message { wants: cids.iter().map(want).collect(), ..Message::default() }).await;
    }
}

/// Waits until a condition holds. Only for tests with a paused clock, where waiting takes no real time.
pub(super) async fn until(what: impl Fn() -> bool) {
    let holds = async {
        while !what() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(DEADLINE, holds).await.expect("the condition did not become true in time");
}
