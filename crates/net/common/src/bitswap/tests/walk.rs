use super::network::{Network, Store, block, chain, until};
use crate::bitswap::{
    Bitswap,
    dag_links::dag_links,
    message::WantKind,
    read_ahead::{MAX_STRIDE, MAX_STRIDE_BYTES},
};
use cid::Cid;
use cluster_core::{
    Metric, PeerId,
    ports::{
        Blocks, SwarmListener,
        swarm::{PeerEvent, Verdict},
    },
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::mpsc;

const LIMIT: Duration = Duration::from_secs(60);

/// Fetches a chain block by block and returns its length.
async fn walk(bitswap: &Bitswap, head: Cid, first: PeerId) -> usize {
    let mut next = Some(head);
    let mut count = 0;
    while let Some(cid) = next {
        let data = bitswap.fetch(cid, Some(first), LIMIT).await.unwrap();
        count += 1;
        next = dag_links(&data).first().copied();
    }
    count
}

#[tokio::test(start_paused = true)]
async fn a_chain_costs_one_want_for_each_block() {
    let network = Network::new();
    let blocks = chain(2000, 200);
    let (peer, _) = network.start(&Store::of(&blocks));
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, peer);
    let began = Instant::now();
    assert_eq!(walk(&bitswap, blocks[0].0, peer).await, 2000);
    println!("2,000 fetches, one after the other: {:?}", began.elapsed());
    let counters = bitswap.counters();
    assert_eq!(
        (counters.want_messages_sent.get(), counters.blocks_received.get(), counters.blocks_kept.get()),
        (2000, 2000, 0)
    );
}

#[tokio::test(start_paused = true)]
async fn between_rust_peers_one_want_fetches_many_blocks_of_a_chain() {
    let network = Network::new();
    let blocks = chain(2000, 200);
    let (peer, server) = network.start(&Store::of(&blocks));
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect_ours(me, peer);
    let began = Instant::now();
    assert_eq!(walk(&bitswap, blocks[0].0, peer).await, 2000);
    println!("2,000 fetches, one after the other, between ours: {:?}", began.elapsed());
    let counters = bitswap.counters();
    let most = (2000 / MAX_STRIDE + 8) as u64;
    assert!(counters.want_messages_sent.get() <= most, "{} wants", counters.want_messages_sent.get());
    assert_eq!(counters.blocks_received.get() + counters.blocks_kept_used.get(), 2000);
    assert_eq!(server.counters().blocks_sent.get() + server.counters().blocks_sent_ahead.get(), 2000);
}

#[tokio::test(start_paused = true)]
async fn blocks_are_sent_ahead_only_to_a_rust_peer_that_walks() {
    let network = Network::new();
    let blocks = chain(300, 200);
    let (me, server) = network.start(&Store::of(&blocks));
    let mut friend = network.play();
    let mut stranger = network.play();
    network.connect_ours(me, friend.me);
    network.connect(me, stranger.me);
    for (cid, _) in &blocks[..20] {
        stranger.send_wants(me, &[*cid], WantKind::Block).await;
        assert_eq!(stranger.receive().await.unwrap().blocks.len(), 1);
    }
    // Request the blocks oldest first, so that each looks like a new head rather than a step in a DAG traversal.
    for (cid, _) in blocks[..20].iter().rev() {
        friend.send_wants(me, &[*cid], WantKind::Block).await;
        assert_eq!(friend.receive().await.unwrap().blocks.len(), 1);
    }
    // Following a link of the block just received triggers read-ahead, which grows with each further request.
    let mut at = 20;
    for expected in [5, 9, 17, 33, 65, 65] {
        friend.send_wants(me, &[blocks[at].0], WantKind::Have).await;
        let got = friend.receive().await.unwrap().blocks;
        assert_eq!(got, blocks[at..at + expected], "from {at}");
        at += expected;
    }
    // A block that read-ahead has already pushed is sent again only on explicit request.
    friend.send_wants(me, &[blocks[30].0], WantKind::Block).await;
    assert_eq!(friend.receive().await.unwrap().blocks, [blocks[30].clone()]);
    assert_eq!(server.counters().blocks_sent_ahead.get(), 4 + 8 + 16 + 32 + 64 + 64);
}

#[tokio::test(start_paused = true)]
async fn blocks_sent_ahead_are_bounded_in_bytes() {
    let network = Network::new();
    let blocks = chain(100, 60_000);
    let (me, _) = network.start(&Store::of(&blocks));
    let mut friend = network.play();
    network.connect_ours(me, friend.me);
    let mut at = 0;
    for _ in 0..12 {
        friend.send_wants(me, &[blocks[at].0], WantKind::Block).await;
        let got = friend.receive().await.unwrap().blocks;
        assert_eq!(got, blocks[at..at + got.len()]);
        let ahead: usize = got[1..].iter().map(|(_, data)| data.len()).sum();
        assert!(ahead <= MAX_STRIDE_BYTES, "{ahead} bytes");
        at += got.len();
    }
    assert!(at > 36, "only {at} blocks came");
}

#[tokio::test(start_paused = true)]
async fn a_wide_dag_is_fetched_completely() {
    let network = Network::new();
    let mut levels: Vec<Vec<(Cid, Vec<u8>)>> = vec![(0..8).map(|salt| block(&[], salt, 50)).collect()];
    for level in 1..30u64 {
        let links: Vec<_> = levels[levels.len() - 1].iter().map(|(cid, _)| *cid).collect();
        levels.push((0..8).map(|salt| block(&links, level * 100 + salt, 50)).collect());
    }
    let all: Vec<_> = levels.iter().flatten().cloned().collect();
    let (peer, server) = network.start(&Store::of(&all));
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect_ours(me, peer);
    let mut fetched = std::collections::HashSet::new();
    let mut frontier: Vec<_> = levels[29].iter().map(|(cid, _)| *cid).collect();
    while !frontier.is_empty() {
        let blocks = frontier.iter().map(|cid| bitswap.fetch(*cid, Some(peer), LIMIT));
        let blocks = futures_util::future::join_all(blocks).await;
        fetched.extend(frontier.drain(..));
        let links = blocks.into_iter().flat_map(|data| dag_links(&data.unwrap()));
        frontier = links.filter(|cid| !fetched.contains(cid)).collect();
        frontier.sort_unstable();
        frontier.dedup();
    }
    assert_eq!(fetched.len(), all.len());
    until(|| {
        let counters = server.counters();
        counters.blocks_sent.get() + counters.blocks_sent_ahead.get() >= all.len() as u64
    })
    .await;
    assert!(bitswap.counters().want_messages_sent.get() < 30, "{:?}", bitswap.counters());
}

/// Passes on the announcements that arrive with blocks.
struct Announcements(mpsc::Sender<(PeerId, Vec<u8>)>);

impl SwarmListener for Announcements {
    fn on_direct_heads(&self, from: PeerId, announcement: &[u8]) {
        self.0.try_send((from, announcement.to_vec())).unwrap();
    }

    fn on_heads(&self, _: PeerId, _: &[u8]) -> Verdict {
        Verdict::Ignore
    }

    fn on_metric(&self, _: Metric) -> Verdict {
        Verdict::Ignore
    }

    fn on_peer(&self, _: PeerEvent) {}
}

#[tokio::test(start_paused = true)]
async fn an_offer_is_announced_and_only_blocks_that_do_not_fit_must_be_requested() {
    let network = Network::new();
    let blocks = [200, 5000, super::super::exchange::MAX_OFFERED].map(|size| chain(1, size).remove(0));
    let (peer, server) = network.start(&Store::of(&blocks));
    let (me, bitswap) = network.start(&Store::of(&[]));
    let (sender, mut announced) = mpsc::channel(1);
    let bitswap = bitswap.with_listener(Arc::new(Announcements(sender)));
    network.connect_ours(me, peer);
    server.offer(&blocks.each_ref().map(|(cid, _)| *cid), b"heads");
    assert_eq!(announced.recv().await, Some((peer, b"heads".to_vec())));
    for (wants, (cid, data)) in [0, 0, 1].into_iter().zip(blocks) {
        assert_eq!(bitswap.fetch(cid, Some(peer), LIMIT).await, Ok(data));
        assert_eq!(bitswap.counters().blocks_received.get(), wants);
    }
}
