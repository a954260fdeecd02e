//! Bitswap on the public network.

use super::network::{Network, Store, block, until};
use crate::bitswap::{
    Answer, Bitswap, MAX_ASKED, WantKind,
    strangers::{MAX_DUE, MAX_UNASKED_STREAMS},
};
use cid::Cid;
use cluster_core::PeerId;
use cluster_unixfs::cid_format::multihash;
use futures_util::io::{AsyncReadExt, AsyncWriteExt};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};

fn cids(count: usize) -> Vec<Cid> {
    (0..count as u64).map(|salt| block(&[], salt, 8).0).collect()
}

async fn answers(asker: &Bitswap, peer: PeerId, cids: &[Cid], kind: WantKind) -> Vec<Answer> {
    let mut arriving = asker.ask(peer, cids, kind).await.unwrap();
    let mut all = vec![None; cids.len()];
    while let Some((place, answer)) = arriving.next().await {
        all[place] = Some(answer);
    }
    all.into_iter().map(Option::unwrap).collect()
}

#[tokio::test(start_paused = true)]
async fn blocks_of_every_version_codec_and_hash_are_exchanged() {
    let data = |salt| vec![salt; 2000];
    let blocks = [
        (Cid::new_v0(multihash(0x12, 32, &data(0)).unwrap()).unwrap(), data(0)),
        (Cid::new_v1(0x55, multihash(0x1e, 64, &data(1)).unwrap()), data(1)),
        (Cid::new_v1(0x0129, multihash(0x13, 20, &data(2)).unwrap()), data(2)),
    ];
    let network = Network::new();
    let (holder, _) = network.start_public(&Store::of(&blocks), 0);
    let (me, asker) = network.start_public(&Arc::default(), 0);
    network.connect(holder, me);
    let wanted = [blocks[0].0, blocks[1].0, blocks[2].0, cids(1)[0]];
    let has: fn(u8) -> Answer = |_| Answer::Has;
    let sent: fn(u8) -> Answer = |salt| Answer::Block(vec![salt; 2000].into());
    for (kind, answer) in [(WantKind::Have, has), (WantKind::Block, sent)] {
        assert_eq!(
            answers(&asker, holder, &wanted, kind).await,
            [answer(0), answer(1), answer(2), Answer::Lacks]
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_wrong_block_is_no_answer_and_a_dropped_request_is_cancelled() {
    let network = Network::new();
    let (me, asker) = network.start_public(&Arc::default(), 0);
    let mut liar = network.play();
    network.connect(me, liar.me);
    let cid = cids(1)[0];
    let mut arriving = asker.ask(liar.me, &[cid], WantKind::Block).await.unwrap();
    assert_eq!(liar.receive_want().await.kind, WantKind::Block);
    liar.send_blocks(me, &[(cid, b"something else".to_vec())]).await;
    assert!(timeout(Duration::from_secs(60), arriving.next()).await.is_err());
    assert_eq!(asker.counters().blocks_unwanted.get(), 1);
    drop(arriving);
    assert_eq!(liar.receive_want().await.kind, WantKind::Cancel);
}

#[tokio::test(start_paused = true)]
async fn a_provider_may_close_its_half_of_each_stream_at_once_as_helia_does() {
    let network = Network::new();
    let (me, asker) = network.start_public(&Arc::default(), 0);
    let mut helia = network.play();
    network.connect(me, helia.me);
    for (cid, data) in (0..2).map(|salt| block(&[], salt, 8)) {
        let mut arriving = asker.ask(helia.me, &[cid], WantKind::Block).await.unwrap();
        let mut stream = helia.accept().await;
        let mut wants = Vec::new();
        stream.close().await.unwrap();
        assert_ne!(stream.read_to_end(&mut wants).await.unwrap(), 0);
        helia.send_blocks(me, &[(cid, data.clone())]).await;
        assert_eq!(arriving.next().await, Some((0, Answer::Block(data.into()))));
    }
}

#[tokio::test(start_paused = true)]
async fn a_reader_may_open_the_fifty_streams_of_helia_but_not_any_number() {
    let network = Network::new();
    let (holder, server) = network.start_public(&Arc::default(), 0);
    let helia = network.play();
    network.connect(holder, helia.me);
    let mut streams = Vec::from_iter((0..50).map(|_| helia.open(holder)));
    assert_eq!(server.counters().streams_refused.get(), 0);
    streams.extend((50..=MAX_UNASKED_STREAMS).map(|_| helia.open(holder)));
    assert_eq!(server.counters().streams_refused.get(), 1);
}

#[tokio::test(start_paused = true)]
async fn one_request_brings_a_bounded_number_of_bytes() {
    let blocks: Vec<_> = (0..12).map(|salt| block(&[], salt, 1 << 20)).collect();
    let network = Network::new();
    let (holder, _) = network.start_public(&Store::of(&blocks), 0);
    let (me, asker) = network.start_public(&Arc::default(), 0);
    network.connect(holder, me);
    let wanted: Vec<_> = blocks.iter().map(|(cid, _)| *cid).collect();
    let answers = answers(&asker, holder, &wanted, WantKind::Block).await;
    assert_eq!(answers.iter().position(|answer| *answer == Answer::Has), Some(8));
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_wants_is_cut_and_gets_only_its_share_of_a_capped_upload() {
    let network = Network::new();
    let store = Store::with_every_block(64 << 10);
    let blocks: Vec<_> = (0..16).map(|salt| block(&[], 1 << 32 | salt, 64 << 10)).collect();
    blocks.iter().for_each(|block| store.put(block));
    let (holder, server) = network.start_public(&store, 1 << 20);
    let (me, asker) = network.start_public(&Arc::default(), 0);
    let mut greedy = network.play();
    let deaf = network.play();
    for peer in [me, greedy.me, deaf.me] {
        network.connect(holder, peer);
    }
    greedy.send_wants(holder, &cids(MAX_DUE + MAX_ASKED), WantKind::Block).await;
    deaf.send_wants(holder, &cids(MAX_DUE), WantKind::Block).await;
    until(|| server.counters().wants_dropped.get() >= MAX_ASKED as u64).await;
    let began = Instant::now();
    let mut taken = 0;
    let wanted: Vec<_> = blocks.iter().map(|(cid, _)| *cid).collect();
    tokio::select! {
        answers = answers(&asker, holder, &wanted, WantKind::Block) => assert!(!answers.contains(&Answer::Lacks)),
        _ = async { while let Some(message) = greedy.receive().await { taken += message.blocks.len() } } => panic!(),
    }
    // 1 MiB at half of the rate, in virtual time.
    assert!((1..4).contains(&began.elapsed().as_secs()) && taken <= 40, "{:?}, {taken}", began.elapsed());
}
