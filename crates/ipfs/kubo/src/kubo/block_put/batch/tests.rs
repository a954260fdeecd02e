use super::*;
use cluster_unixfs::car::CarReader;
use futures_util::stream;

fn block(content: Vec<u8>, codec: u64) -> ContentBlock {
    let hash = Multihash::wrap(SHA2_256, &Sha256::digest(&content)).unwrap();
    ContentBlock { cid: LongCid::new_v1(codec, hash), data: content.into() }
}

#[tokio::test]
async fn batches_hold_every_block_in_order_and_a_guard_that_links_to_them() {
    let sizes = [3, 0, 70_000, 5, 5 << 20, 5 << 20, 9];
    let blocks: Vec<ContentBlock> =
        sizes.iter().enumerate().map(|(number, size)| block(vec![number as u8; *size], 0x70)).collect();
    let inlined = ContentBlock { cid: "bafkqaaa".parse().unwrap(), data: Bytes::new() };
    let mut stream = stream::iter(blocks.clone().into_iter().chain([inlined]));
    let mut found = Vec::new();
    while let Some(batch) = next_batch(&mut stream).await {
        let guard = batch.guard().unwrap();
        let mut car = CarReader::new(8 << 20);
        batch.into_car().unwrap().iter().for_each(|piece| car.push(piece));
        let (_, _, links): (String, String, Vec<LongCid>) =
            serde_ipld_dagcbor::from_slice(&guard.data).unwrap();
        let mut linked = Vec::new();
        while let Some(Block { cid, data }) = car.next_block().unwrap() {
            linked.push(cid);
            found.push((*cid.hash(), data));
        }
        car.finish().unwrap();
        assert_eq!(links, linked);
        assert!(links.iter().all(|link| link.codec() == RAW));
    }
    let sent: Vec<_> = blocks.into_iter().map(|block| (*block.cid.hash(), block.data)).collect();
    assert!(found == sent, "a block is missing, or at another place");
}

#[tokio::test(start_paused = true)]
async fn a_slow_upload_is_sent_in_small_batches() {
    for (interval, count) in [(MAX_AGE / 10, 10), (MAX_IDLE * 2, 1)] {
        let mut blocks = Box::pin(stream::iter(0..100).then(async |number| {
            tokio::time::sleep(interval).await;
            block(vec![number], RAW)
        }));
        assert_eq!(next_batch(&mut blocks).await.unwrap().size(), (count, count));
        assert_eq!(next_batch(&mut blocks).await.unwrap().blocks[0].data[..], [count as u8]);
    }
}
