use super::network::{Network, Store, block};
use crate::{
    bitswap::{
        fetches::MAX_FETCHES,
        message::{Message, WantKind},
    },
    open_streams::OpenError,
};
use cluster_core::{
    PeerId,
    ports::{
        Blocks,
        swarm::{FetchError, PeerEvent},
    },
};
use futures_util::future::join_all;
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

const LIMIT: Duration = Duration::from_secs(60);

#[tokio::test(start_paused = true)]
async fn a_block_is_fetched_from_the_named_peer() {
    let network = Network::new();
    let blocks = [block(&[], 1, 10), block(&[], 2, 100_000)];
    let (one, _) = network.start(&Store::of(&blocks));
    let (other, bystander) = network.start(&Store::of(&blocks));
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, one);
    network.connect(me, other);
    for (cid, data) in &blocks {
        assert_eq!(bitswap.fetch(*cid, Some(one), LIMIT).await.unwrap(), *data);
    }
    assert_eq!(bystander.counters().blocks_sent.get(), 0);
    assert_eq!(bitswap.counters().want_messages_sent.get(), 2);
    // All messages were sent over a single stream in each direction.
    assert_eq!((network.opened(one), network.opened(me)), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn a_block_is_fetched_from_another_peer_if_the_named_one_lacks_it() {
    for size in [10, 100_000] {
        let network = Network::new();
        let wanted = block(&[], 1, size);
        let (one, _) = network.start(&Store::of(&[]));
        let (other, _) = network.start(&Store::of(std::slice::from_ref(&wanted)));
        let (me, bitswap) = network.start(&Store::of(&[]));
        network.connect(me, one);
        network.connect(me, other);
        let began = tokio::time::Instant::now();
        assert_eq!(bitswap.fetch(wanted.0, Some(one), LIMIT).await.unwrap(), wanted.1);
        assert!(began.elapsed() < Duration::from_millis(500), "DONT_HAVE was ignored");
    }
}

#[tokio::test(start_paused = true)]
async fn if_the_named_peer_is_silent_another_one_is_asked_soon() {
    let network = Network::new();
    let wanted = block(&[], 1, 100_000);
    let mut silent = network.play();
    let (other, _) = network.start(&Store::of(std::slice::from_ref(&wanted)));
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, silent.me);
    network.connect(me, other);
    // Let the timer task go to sleep first, to check that starting a fetch wakes it.
    tokio::time::sleep(Duration::from_millis(1)).await;
    let fetched = bitswap.fetch(wanted.0, Some(silent.me), LIMIT).await.unwrap();
    assert_eq!(fetched, wanted.1);
    let want = silent.receive_want().await;
    assert_eq!((want.kind, want.priority, want.dont_have), (WantKind::Block, i32::MAX, true));
    assert_eq!(silent.receive_want().await.kind, WantKind::Cancel);
}

#[tokio::test(start_paused = true)]
async fn a_late_block_of_the_named_peer_is_still_accepted() {
    let network = Network::new();
    let wanted = block(&[], 1, 10);
    let mut slow = network.play();
    let (other, _) = network.start(&Store::of(&[]));
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, slow.me);
    network.connect(me, other);
    let fetch = bitswap.fetch(wanted.0, Some(slow.me), LIMIT);
    let plays = async {
        slow.receive_want().await;
        tokio::time::sleep(Duration::from_secs(8)).await;
        slow.send_blocks(me, std::slice::from_ref(&wanted)).await;
    };
    let (fetched, ()) = tokio::join!(fetch, plays);
    assert_eq!(fetched.unwrap(), wanted.1);
}

#[tokio::test(start_paused = true)]
async fn if_a_provider_disconnects_another_one_serves_the_block() {
    let network = Network::new();
    let wanted = block(&[], 1, 100_000);
    let mut vanishing = network.play();
    let mut staying = network.play();
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, vanishing.me);
    network.connect(me, staying.me);
    let plays = async {
        assert_eq!(vanishing.receive_want().await.kind, WantKind::Have);
        assert_eq!(staying.receive_want().await.kind, WantKind::Have);
        vanishing.send_presence(me, wanted.0, true).await;
        assert_eq!(vanishing.receive_want().await.kind, WantKind::Block);
        staying.send_presence(me, wanted.0, true).await;
        network.disconnect(me, vanishing.me);
        assert_eq!(staying.receive_want().await.kind, WantKind::Block);
        staying.send_blocks(me, std::slice::from_ref(&wanted)).await;
    };
    let (fetched, ()) = tokio::join!(bitswap.fetch(wanted.0, None, LIMIT), plays);
    assert_eq!(fetched.unwrap(), wanted.1);
}

#[tokio::test(start_paused = true)]
async fn a_block_with_the_wrong_bytes_does_not_end_the_fetch() {
    let network = Network::new();
    let wanted = block(&[], 1, 10);
    let wrong = block(&[], 2, 10);
    let mut liar = network.play();
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, liar.me);
    let fetch = bitswap.fetch(wanted.0, Some(liar.me), LIMIT);
    let plays = async {
        liar.receive_want().await;
        liar.send_blocks(me, &[(wanted.0, wrong.1.clone())]).await;
        network.connect(me, network.start(&Store::of(std::slice::from_ref(&wanted))).0);
    };
    let (fetched, ()) = tokio::join!(fetch, plays);
    assert_eq!(fetched.unwrap(), wanted.1);
    assert_eq!(bitswap.counters().blocks_unwanted.get(), 1);
}

#[tokio::test(start_paused = true)]
async fn fetches_of_one_block_share_a_want_and_the_last_one_cancels_it() {
    let network = Network::new();
    let wanted = block(&[], 1, 10);
    let mut peer = network.play();
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, peer.me);
    let first = bitswap.fetch(wanted.0, Some(peer.me), LIMIT);
    let second = bitswap.fetch(wanted.0, Some(peer.me), LIMIT);
    let third = bitswap.fetch(wanted.0, Some(peer.me), Duration::from_millis(10));
    let plays = async {
        assert_eq!(peer.receive_want().await.kind, WantKind::Block);
        tokio::time::sleep(Duration::from_millis(500)).await;
        peer.send_blocks(me, std::slice::from_ref(&wanted)).await;
    };
    let (first, second, third, ()) = tokio::join!(first, second, third, plays);
    assert_eq!((first.unwrap(), second.unwrap()), (wanted.1.clone(), wanted.1));
    assert_eq!(third, Err(FetchError::NotServed { after: Duration::from_millis(10) }));

    let other = block(&[], 2, 10).0;
    let fetch = bitswap.fetch(other, Some(peer.me), LIMIT);
    tokio::select! {
        _ = fetch => panic!("nobody has it"),
        // The first block is no longer wanted, so only the want for `other` is sent.
        want = peer.receive_want() => assert_eq!((want.cid, want.kind), (other, WantKind::Block)),
    }
    let want = peer.receive_want().await;
    assert_eq!((want.cid, want.kind), (other, WantKind::Cancel));
}

#[tokio::test(start_paused = true)]
async fn a_fetch_ends_at_its_limit_and_repeats_its_want_until_then() {
    let network = Network::new();
    let wanted = block(&[], 1, 10).0;
    let mut peer = network.play();
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, peer.me);
    let limit = Duration::from_secs(35);
    let began = tokio::time::Instant::now();
    let fetched = bitswap.fetch(wanted, None, limit).await;
    assert_eq!(fetched, Err(FetchError::NotServed { after: limit }));
    assert!(began.elapsed() >= limit);
    let mut requested = Vec::new();
    for _ in 0..5 {
        requested.push(peer.receive_want().await.kind);
    }
    assert_eq!(requested, [WantKind::Have, WantKind::Have, WantKind::Have, WantKind::Have, WantKind::Cancel]);
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_connects_while_a_block_is_wanted_serves_it() {
    let network = Network::new();
    let wanted = block(&[], 1, 10);
    let (late, _) = network.start(&Store::of(std::slice::from_ref(&wanted)));
    let (me, bitswap) = network.start(&Store::of(&[]));
    let fetch = bitswap.fetch(wanted.0, Some(late), LIMIT);
    let connect = async { network.connect(me, late) };
    assert_eq!(tokio::join!(fetch, connect).0.unwrap(), wanted.1);
}

#[tokio::test(start_paused = true)]
async fn if_the_peer_closes_the_stream_wants_are_sent_again_on_a_new_one() {
    let network = Network::new();
    let wanted = block(&[], 1, 10);
    let mut peer = network.play();
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, peer.me);
    let fetch = bitswap.fetch(wanted.0, Some(peer.me), LIMIT);
    let plays = async {
        assert_eq!(peer.receive_want().await.kind, WantKind::Block);
        peer.hang_up();
        assert_eq!(peer.receive_want().await.kind, WantKind::Block);
        peer.send_blocks(me, std::slice::from_ref(&wanted)).await;
    };
    let (fetched, ()) = tokio::join!(fetch, plays);
    assert_eq!(fetched.unwrap(), wanted.1);
    assert_eq!(network.opened(peer.me), 2);
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_reconnects_gets_wants_on_a_fresh_stream() {
    let network = Network::new();
    let blocks = [block(&[], 1, 10), block(&[], 2, 10)];
    let (peer, _) = network.start(&Store::of(&blocks));
    let (me, bitswap) = network.start(&Store::of(&[]));
    for (cid, data) in &blocks {
        network.connect(me, peer);
        assert_eq!(bitswap.fetch(*cid, Some(peer), LIMIT).await.unwrap(), *data);
        network.disconnect(me, peer);
    }
    assert_eq!(network.opened(peer), 2);
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_peer_is_tried_again_but_not_one_without_bitswap() {
    let network = Network::new();
    let wanted = block(&[], 1, 10);
    let (peer, _) = network.start(&Store::of(std::slice::from_ref(&wanted)));
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, peer);
    network.refuse(peer, Some(OpenError::Refused("full".into())));
    let allow = async {
        tokio::time::sleep(Duration::from_secs(5)).await;
        network.refuse(peer, None);
    };
    let (fetched, ()) = tokio::join!(bitswap.fetch(wanted.0, Some(peer), LIMIT), allow);
    assert_eq!(fetched.unwrap(), wanted.1);

    let without_bitswap = network.play();
    network.connect(me, without_bitswap.me);
    network.disconnect(me, peer);
    network.refuse(without_bitswap.me, Some(OpenError::Unsupported("bitswap")));
    assert!(bitswap.fetch(wanted.0, Some(without_bitswap.me), Duration::from_secs(1)).await.is_err());
    network.refuse(without_bitswap.me, None);
    assert!(bitswap.fetch(wanted.0, Some(without_bitswap.me), LIMIT).await.is_err());
    assert_eq!(network.opened(without_bitswap.me), 0);
}

#[tokio::test(start_paused = true)]
async fn only_blocks_are_requested_from_peers_of_old_versions() {
    for protocol in 1..4 {
        let network = Network::new();
        let wanted = block(&[], 1, 10);
        let mut old = network.play();
        network.set_protocol(old.me, protocol);
        let (me, bitswap) = network.start(&Store::of(&[]));
        network.connect(me, old.me);
        let plays = async {
            let want = old.receive_want().await;
            assert_eq!((want.kind, want.dont_have), (WantKind::Block, false));
            old.send_blocks(me, std::slice::from_ref(&wanted)).await;
        };
        let (fetched, ()) = tokio::join!(bitswap.fetch(wanted.0, None, LIMIT), plays);
        assert_eq!(fetched.unwrap(), wanted.1);
    }
}

#[tokio::test(start_paused = true)]
async fn fetches_end_when_the_exchange_stops() {
    let network = Network::new();
    let stop = CancellationToken::new();
    let (me, bitswap) = network.start_until(&Store::of(&[]), stop.clone());
    let mut peer = network.play();
    network.connect(me, peer.me);
    let cid = block(&[], 1, 10).0;
    let fetch = bitswap.fetch(cid, Some(peer.me), LIMIT);
    let plays = async {
        peer.receive_want().await;
        stop.cancel();
        // The peer's streams end too.
        assert_eq!(peer.receive().await, None);
    };
    let (fetched, ()) = tokio::join!(fetch, plays);
    assert_eq!(fetched, Err(FetchError::Stopping));
    assert_eq!(bitswap.fetch(cid, None, LIMIT).await, Err(FetchError::Stopping));
}

#[tokio::test(start_paused = true)]
async fn too_many_fetches_are_refused_until_others_end() {
    let network = Network::new();
    let (_, bitswap) = network.start(&Store::of(&[]));
    let cid = |number| block(&[], number, 10).0;
    let all = join_all((0..MAX_FETCHES as u64).map(|number| bitswap.fetch(cid(number), None, LIMIT)));
    let one_more = async { bitswap.fetch(cid(1_000_000), None, LIMIT).await };
    let (all, one_more) = tokio::join!(all, one_more);
    assert_eq!(one_more, Err(FetchError::Full));
    assert!(all.iter().all(|fetched| *fetched == Err(FetchError::NotServed { after: LIMIT })));
    let again = bitswap.fetch(cid(0), None, Duration::from_secs(1)).await;
    assert!(matches!(again, Err(FetchError::NotServed { .. })));
}

#[tokio::test(start_paused = true)]
async fn thousands_of_parallel_fetches_go_out_in_few_messages() {
    let network = Network::new();
    let blocks: Vec<_> = (0..5000).map(|salt| block(&[], salt, 200)).collect();
    let (peer, server) = network.start(&Store::of(&blocks));
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, peer);
    let fetched = join_all(blocks.iter().map(|(cid, _)| bitswap.fetch(*cid, Some(peer), LIMIT))).await;
    for ((_, data), fetched) in blocks.iter().zip(fetched) {
        assert_eq!(fetched.unwrap(), *data);
    }
    let sent = bitswap.counters().want_messages_sent.get();
    let answered = server.counters().answer_messages_sent.get();
    assert!(sent < 200 && answered < 200, "{sent} messages of wants, {answered} of answers");
    assert_eq!(server.counters().wants_dropped.get(), 0);
}

#[tokio::test(start_paused = true)]
async fn wants_of_the_same_moment_share_a_message() {
    let network = Network::new();
    let mut peer = network.play();
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, peer.me);
    let blocks: Vec<_> = (0..100).map(|salt| block(&[], salt, 10)).collect();
    let fetches = join_all(blocks.iter().map(|(cid, _)| bitswap.fetch(*cid, Some(peer.me), LIMIT)));
    let plays = async {
        let Message { wants, .. } = peer.receive().await.unwrap();
        let order: Vec<_> = wants.iter().map(|want| (want.cid, want.priority)).collect();
        let expected = blocks.iter().zip((0..=i32::MAX).rev()).map(|((cid, _), priority)| (*cid, priority));
        assert_eq!(order, expected.collect::<Vec<_>>());
        peer.send_blocks(me, &blocks).await;
    };
    assert!(tokio::join!(fetches, plays).0.iter().all(Result::is_ok));
}

#[tokio::test(start_paused = true)]
async fn unrequested_blocks_are_kept_only_from_rust_peers_and_up_to_a_limit() {
    use crate::bitswap::block_cache::MAX_CACHE;
    let network = Network::new();
    let stranger = network.play();
    let friend = network.play();
    let (me, bitswap) = network.start(&Store::of(&[]));
    network.connect(me, stranger.me);
    network.notify(me, stranger.me, |peer| PeerEvent::Identified { peer, is_rust_peer: false });
    network.connect_ours(me, friend.me);
    let blocks: Vec<_> = (0..40).map(|salt| block(&[], salt, 200_000)).collect();
    let fits = MAX_CACHE / 200_300;

    for chunk in blocks.chunks(10) {
        stranger.send_blocks(me, chunk).await;
    }
    super::network::until(|| bitswap.counters().blocks_unwanted.get() == 40).await;
    assert_eq!((bitswap.cached_bytes(), bitswap.counters().blocks_kept.get()), (0, 0));

    for (index, chunk) in blocks.chunks(10).enumerate() {
        friend.send_blocks(me, chunk).await;
        super::network::until(|| bitswap.counters().blocks_kept.get() == 10 * (index as u64 + 1)).await;
        assert!(bitswap.cached_bytes() <= MAX_CACHE);
    }
    let in_no_time = Duration::ZERO;
    for (number, (cid, data)) in blocks.iter().enumerate() {
        let fetched = bitswap.fetch(*cid, None, in_no_time).await;
        assert_eq!(fetched.ok().as_ref(), (number >= 40 - fits).then_some(data), "{number}");
    }
    assert_eq!(bitswap.cached_bytes(), 0);
}

#[tokio::test(start_paused = true)]
async fn streams_of_peers_that_are_not_connected_are_refused() {
    let network = Network::new();
    let (me, bitswap) = network.start(&Arc::default());
    let peer = network.play();
    drop(peer.open(me));
    assert_eq!(bitswap.counters().streams_refused.get(), 1);
    bitswap.on_peer(&PeerEvent::Disconnected(PeerId::random()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_block_is_fetched_while_peers_reconnect_and_the_wrong_peer_is_named() {
    let network = Network::new();
    let blocks: Vec<_> = (0..3000).map(|salt| block(&[], salt, 200 + salt as usize)).collect();
    let peers: Vec<_> = blocks.chunks(1000).map(|some| network.start(&Store::of(some)).0).collect();
    let (me, bitswap) = network.start(&Store::of(&[]));
    peers.iter().for_each(|peer| network.connect(me, *peer));
    let fetches = blocks.iter().enumerate().map(|(number, (cid, data))| {
        let bitswap = bitswap.clone();
        let cid = *cid;
        let data = data.clone();
        let first = peers[number % 3];
        tokio::spawn(async move { bitswap.fetch(cid, Some(first), LIMIT).await.as_ref() == Ok(&data) })
    });
    let fetches = join_all(fetches.collect::<Vec<_>>());
    let reconnects = async {
        for round in 0..15 {
            network.disconnect(me, peers[round % 3]);
            tokio::task::yield_now().await;
            network.connect(me, peers[round % 3]);
            tokio::task::yield_now().await;
        }
    };
    let (fetched, ()) = tokio::join!(fetches, reconnects);
    assert!(fetched.into_iter().all(|got| got.unwrap()));
}
