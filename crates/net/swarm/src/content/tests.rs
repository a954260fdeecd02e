use super::{scheduler::Scheduler, *};
use crate::{BoxedStream, OpenError, OpenStreams, host::CONTENT_PROTOCOLS};
use bytes::Bytes;
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, ContentExchange, ContentSource,
        content::{
            BlockReply, BlockRequest, ContentBlock, DagScope, HolderWalk, LongCid, MAX_BLOCK, Priority,
            Selector, SourceError,
        },
    },
};
use futures_util::FutureExt;
use libp2p::StreamProtocol;
use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};
use tokio::time::{Instant, sleep};
use tokio_util::{compat::TokioAsyncReadCompatExt, sync::CancellationToken};

const BLOCK: usize = 100_000;

fn request(priority: Priority) -> BlockRequest {
    let cids = ["bafkqaaa", "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn"].map(|cid| cid.parse().unwrap());
    let selector = Selector { root: cids[1], path: b"a/b".to_vec(), scope: DagScope::Bytes(3..9) };
    BlockRequest { cids: cids.into(), priority, walk: HolderWalk { selectors: vec![selector], bytes: 2 } }
}

/// Has the first block of each request.
struct Holder;

impl std::fmt::Display for Holder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("holder")
    }
}

impl ContentSource for Holder {
    fn fetch<'a>(&'a self, _: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(async { Ok(vec![Some((0..BLOCK).map(|at| (at % 251) as u8).collect()), None]) })
    }
}

/// Connects to a server by one protocol, and counts the streams.
struct Pipes(Arc<ContentServer>, StreamProtocol, AtomicUsize);

impl OpenStreams for Pipes {
    fn open(
        &self,
        peer: PeerId,
        _: &'static [StreamProtocol],
    ) -> BoxFuture<'_, Result<(StreamProtocol, BoxedStream), OpenError>> {
        let (near, far) = tokio::io::duplex(4096);
        self.2.fetch_add(1, Relaxed);
        self.0.on_stream(peer, Box::pin(far.compat()));
        Box::pin(async { Ok((self.1.clone(), Box::pin(near.compat()) as _)) })
    }
}

fn connect(send_rate: usize) -> (Box<dyn ContentSource>, Arc<Pipes>) {
    connect_withholding(send_rate, false)
}

fn connect_withholding(send_rate: usize, withholds: bool) -> (Box<dyn ContentSource>, Arc<Pipes>) {
    let server = Arc::new(ContentServer::new(CancellationToken::new(), false));
    let readers = Readers { may_read: Arc::new(|_| true), withholds: Box::new(move |_, _| withholds) };
    server.serve(Arc::new(Holder), readers, send_rate as u64);
    let pipes = Arc::new(Pipes(server, CONTENT_PROTOCOLS[0].clone(), 0.into()));
    (ContentClient::new(pipes.clone()).source(PeerId::random()), pipes)
}

#[tokio::test(start_paused = true)]
async fn a_stream_is_reused_until_it_is_closed() {
    let (source, pipes) = connect(0);
    for idle in [0, 1, 3] {
        sleep(idle * IDLE_LIMIT).await;
        let reply = source.request(&request(Priority::Repair)).await.unwrap();
        assert!(reply.answers == Holder.fetch(&[]).await.unwrap());
    }
    assert_eq!(pipes.2.load(Relaxed), 2);
}

#[tokio::test]
async fn a_withheld_block_looks_like_a_missing_one() {
    let (source, _) = connect_withholding(0, true);
    assert_eq!(source.request(&request(Priority::Repair)).await.unwrap().answers, [None, None]);
}

#[tokio::test(start_paused = true)]
async fn a_capped_reply_outlasts_the_stall_limit_and_holds_up_no_person() {
    let (source, _) = connect(BLOCK / 100);
    let began = Instant::now();
    let seconds =
        async |priority| source.request(&request(priority)).await.map(|_| began.elapsed().as_secs());
    assert_eq!(tokio::join!(seconds(Priority::Repair), seconds(Priority::Interactive)), (Ok(100), Ok(0)));
}

#[tokio::test]
async fn urgent_requests_leave_one_slot_to_the_others() {
    let scheduler = Scheduler::default();
    let peer = PeerId::random();
    let all = |priority| {
        Vec::from_iter(std::iter::from_fn(|| {
            tokio::task::unconstrained(scheduler.admit(peer, Some(priority))).now_or_never()
        }))
    };
    assert_eq!(all(Priority::Maintenance).len(), 16);
    let at_risk = all(Priority::AtRisk);
    assert_eq!(
        [at_risk.len(), all(Priority::Maintenance).len(), all(Priority::Interactive).len()],
        [16, 1, 48]
    );
}

#[tokio::test]
async fn messages_read_back_and_replies_are_bounded() {
    let request = request(Priority::AtRisk);
    let read = frame::read_request(&mut &frame::request(&request, true)[..]).await;
    assert_eq!(read.unwrap(), (request.clone(), true));
    assert!(frame::read_request(&mut &[1, 0, 0, 0][..]).await.is_err());

    let block = |bytes| Bytes::from(vec![7; bytes]);
    for (answers, walked, is_valid) in [
        (vec![None, Some(block(2))], 2, true),
        (vec![None], 3, false),
        (vec![], 0, false),
        (vec![None; 3], 0, false),
        (vec![Some(block(MAX_BLOCK + 1))], 0, false),
    ] {
        let reply =
            BlockReply { answers, walked: vec![ContentBlock { cid: request.cids[1], data: block(walked) }] };
        let read = frame::read_reply(&mut &frame::reply(reply.clone()).concat()[..], &request).await;
        assert!(read.ok() == is_valid.then_some(reply));
    }
}
