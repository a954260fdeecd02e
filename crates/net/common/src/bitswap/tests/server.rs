use super::network::{Network, Store, block, until};
use crate::{
    bitswap::message::{Message, Want, WantKind},
    open_streams::OpenError,
};
use cluster_core::ports::Blocks;
use futures_util::io::AsyncReadExt;
use std::{sync::atomic::Ordering::SeqCst, time::Duration};

const LIMIT: Duration = Duration::from_secs(60);

#[tokio::test(start_paused = true)]
async fn every_kind_of_want_gets_its_answer() {
    let network = Network::new();
    let small = block(&[], 1, 1000);
    let large = block(&[], 2, 1100);
    let missing = block(&[], 3, 10);
    let (me, _) = network.start(&Store::of(&[small.clone(), large.clone()]));
    let mut peer = network.play();
    network.connect(me, peer.me);
    let want = |cid, kind, dont_have| Want { cid, kind, priority: 1, dont_have };
    let mut request = async |wants: &[Want]| {
        peer.send(me, &Message { wants: wants.to_vec(), ..Message::default() }).await;
        peer.receive().await.unwrap()
    };

    let answer = request(&[want(small.0, WantKind::Have, true), want(large.0, WantKind::Have, true)]).await;
    assert_eq!((answer.blocks, answer.presences), (vec![small.clone()], vec![(large.0, true)]));
    let answer =
        request(&[want(large.0, WantKind::Block, false), want(small.0, WantKind::Block, true)]).await;
    assert_eq!((answer.blocks, answer.presences), (vec![large, small.clone()], vec![]));
    // No DONT_HAVE is sent for a missing block unless the want sets `dont_have`.
    let answer =
        request(&[want(missing.0, WantKind::Block, false), want(small.0, WantKind::Have, false)]).await;
    assert_eq!((answer.blocks, answer.presences), (vec![small], vec![]));
    let answer = request(&[want(missing.0, WantKind::Have, true)]).await;
    assert_eq!((answer.blocks, answer.presences), (vec![], vec![(missing.0, false)]));
}

#[tokio::test(start_paused = true)]
async fn peers_of_old_versions_get_blocks_only() {
    for protocol in 1..4 {
        let network = Network::new();
        let large = block(&[], 1, 5000);
        let missing = block(&[], 2, 10);
        let (me, _) = network.start(&Store::of(std::slice::from_ref(&large)));
        let mut old = network.play();
        network.set_protocol(old.me, protocol);
        network.connect(me, old.me);
        old.send_wants(me, &[missing.0, large.0], WantKind::Block).await;
        let answer = old.receive().await.unwrap();
        assert_eq!((answer.blocks, answer.presences), (vec![large], vec![]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_want_is_remembered_until_the_block_is_announced() {
    let network = Network::new();
    let wanted = block(&[], 1, 100_000);
    let store = Store::of(&[]);
    let (peer, server) = network.start(&store);
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, peer);
    let began = tokio::time::Instant::now();
    let arrive = async {
        until(|| server.counters().answer_messages_sent.get() == 2).await;
        store.put(&wanted);
        server.announce(wanted.0);
    };
    // The client sends WANT_BLOCK, then WANT_HAVE in the next round. Both are answered with DONT_HAVE.
    let (fetched, ()) = tokio::join!(bitswap.fetch(wanted.0, Some(peer), LIMIT), arrive);
    assert_eq!(fetched.unwrap(), wanted.1);
    assert!(began.elapsed() < Duration::from_secs(15), "the block came only after another request");
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_want_is_forgotten() {
    let network = Network::new();
    let dropped = block(&[], 1, 10);
    let kept = block(&[], 2, 10);
    let store = Store::of(&[]);
    let (me, server) = network.start(&store);
    let mut peer = network.play();
    network.connect(me, peer.me);
    peer.send_wants(me, &[dropped.0, kept.0], WantKind::Block).await;
    assert_eq!(peer.receive().await.unwrap().presences.len(), 2);
    peer.send_wants(me, &[dropped.0], WantKind::Cancel).await;
    // The cancel and the wants use different streams and may be reordered, so wait until the server has processed the
    // cancel.
    until(|| server.is_forgotten(&peer.me, &dropped.0)).await;
    for block in [&dropped, &kept] {
        store.put(block);
        server.announce(block.0);
    }
    assert_eq!(peer.receive().await.unwrap().blocks, [kept]);
}

#[tokio::test(start_paused = true)]
async fn an_answer_uses_a_new_stream_if_the_old_one_was_closed() {
    let network = Network::new();
    let blocks = [block(&[], 1, 10), block(&[], 2, 10)];
    let (me, _) = network.start(&Store::of(&blocks));
    let mut peer = network.play();
    network.connect(me, peer.me);
    for block in blocks {
        peer.send_wants(me, &[block.0], WantKind::Block).await;
        assert_eq!(peer.receive().await.unwrap().blocks, [block]);
        peer.hang_up();
    }
}

#[tokio::test(start_paused = true)]
async fn an_answer_is_sent_again_if_its_stream_breaks_halfway() {
    let network = Network::new();
    let large = block(&[], 1, 400_000);
    let (me, _) = network.start(&Store::of(std::slice::from_ref(&large)));
    let mut peer = network.play();
    network.connect(me, peer.me);
    peer.send_wants(me, &[large.0], WantKind::Block).await;
    // The answer is larger than the stream's buffer, so it is still being written when the stream is dropped.
    let mut stream = peer.accept().await;
    stream.read_exact(&mut [0]).await.unwrap();
    drop(stream);
    assert_eq!(peer.receive().await.unwrap().blocks, [large]);
}

#[tokio::test(start_paused = true)]
async fn answers_wait_for_a_stream_only_for_a_while() {
    let network = Network::new();
    let wanted = block(&[], 1, 10);
    let (me, server) = network.start(&Store::of(std::slice::from_ref(&wanted)));
    let mut peer = network.play();
    network.connect(me, peer.me);
    network.refuse(peer.me, Some(OpenError::Refused("full".into())));
    peer.send_wants(me, &[wanted.0], WantKind::Block).await;
    tokio::time::sleep(Duration::from_millis(250)).await;
    network.refuse(peer.me, None);
    assert_eq!(peer.receive().await.unwrap().blocks, std::slice::from_ref(&wanted));

    peer.hang_up();
    network.refuse(peer.me, Some(OpenError::Unsupported("bitswap")));
    peer.send_wants(me, &[wanted.0], WantKind::Block).await;
    until(|| server.counters().wants_dropped.get() == 1).await;
}

#[tokio::test(start_paused = true)]
async fn large_answers_are_split_into_messages() {
    let network = Network::new();
    let mut blocks: Vec<_> = (0..9).map(|salt| block(&[], salt, 100_000)).collect();
    blocks.push(block(&[], 9, 3_900_000));
    let too_large = block(&[], 10, 4 * 1024 * 1024);
    let store = Store::of(&blocks);
    store.put(&too_large);
    let (me, _) = network.start(&store);
    let mut peer = network.play();
    network.connect(me, peer.me);
    let mut cids: Vec<_> = blocks.iter().map(|(cid, _)| *cid).collect();
    cids.push(too_large.0);
    peer.send_wants(me, &cids, WantKind::Block).await;
    let mut got = Vec::new();
    let mut most = 0;
    let mut lacks = 0;
    while got.len() < blocks.len() || lacks == 0 {
        let message = peer.receive().await.unwrap();
        most = most.max(message.blocks.len());
        lacks += message.presences.iter().filter(|presence| **presence == (too_large.0, false)).count();
        got.extend(message.blocks);
    }
    assert_eq!(got, blocks);
    assert_eq!(most, 5);
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_wants_from_a_peer_that_reads_nothing_stays_bounded() {
    let network = Network::new();
    let store = Store::with_every_block(100_000);
    let (me, server) = network.start(&store);
    let mut peer = network.play();
    network.connect(me, peer.me);
    let cids: Vec<_> = (0..20_000).map(|salt| block(&[], salt, 8).0).collect();
    let total = cids.len() as u64;
    for some in cids.chunks(4000) {
        peer.send_wants(me, some, WantKind::Block).await;
    }
    let unread = peer.accept().await;
    // Wants over the queue limit are dropped immediately. The rest are dropped when the write to the stalled peer times
    // out.
    until(|| server.counters().wants_dropped.get() > total / 2).await;
    assert!(store.reads.load(SeqCst) <= 8, "{} blocks were read ahead", store.reads.load(SeqCst));
    let read = |reads| total - server.counters().wants_dropped.get() <= reads;
    until(|| read(store.reads.load(SeqCst) as u64)).await;
    assert!(store.reads.load(SeqCst) <= 8);

    // Once the peer reads again, it is served.
    drop(unread);
    while tokio::time::timeout(Duration::from_secs(1), peer.accept()).await.is_ok() {}
    peer.send_wants(me, &[cids[0]], WantKind::Have).await;
    assert_eq!(peer.receive().await.unwrap().presences, [(cids[0], true)]);
}

#[tokio::test(start_paused = true)]
async fn blocks_read_only_to_answer_have_are_bounded_too() {
    let network = Network::new();
    let store = Store::with_every_block(1_000_000);
    let (me, _) = network.start(&store);
    let mut peer = network.play();
    network.connect(me, peer.me);
    let cids: Vec<_> = (0..12).map(|salt| block(&[], salt, 8).0).collect();
    peer.send_wants(me, &cids, WantKind::Have).await;
    let mut got = Vec::new();
    while got.len() < cids.len() {
        let presences = peer.receive().await.unwrap().presences;
        assert!(presences.len() <= 5);
        got.extend(presences);
    }
    assert_eq!(got, cids.iter().map(|cid| (*cid, true)).collect::<Vec<_>>());
}

#[tokio::test(start_paused = true)]
async fn a_late_read_of_an_ended_session_does_not_change_the_next_one() {
    let network = Network::new();
    let wanted = block(&[], 1, 10);
    let store = Store::of(&[]);
    let (me, server) = network.start(&store);
    let mut peer = network.play();
    network.connect(me, peer.me);
    let release = store.hold(&wanted.1);
    peer.send_wants(me, &[wanted.0], WantKind::Block).await;
    until_now(|| store.reads.load(SeqCst) == 1).await;

    network.disconnect(me, peer.me);
    network.connect(me, peer.me);
    // The stream of the first session ends without a message.
    assert_eq!(peer.receive().await, None);
    peer.send_wants(me, &[wanted.0], WantKind::Block).await;
    assert_eq!(peer.receive().await.unwrap().presences, [(wanted.0, false)]);
    drop(release);
    // Tokio does not advance the paused clock while a blocking task runs, so this sleep waits for the store read.
    tokio::time::sleep(Duration::from_millis(1)).await;
    store.put(&wanted);
    server.announce(wanted.0);
    assert_eq!(peer.receive().await.unwrap().blocks, [wanted]);
}

/// Waits for a condition without sleeping, for tests in which the paused clock cannot advance.
async fn until_now(what: impl Fn() -> bool) {
    while !what() {
        tokio::task::yield_now().await;
    }
}
