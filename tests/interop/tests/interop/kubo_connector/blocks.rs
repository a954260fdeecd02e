//! Tests uploading blocks to a real daemon.

use super::*;
use blake2::{Blake2b, digest::consts::U32};
use cid::multihash::Multihash;
use cluster_core::ports::{ContentBlocks, ipfs_connector::ContentBlock};
use cluster_unixfs::cid_format::lengthen;
use cluster_unixfs::cid_format::shorten;
use futures_util::{StreamExt, stream};
use sha2::{Digest, Sha256};

fn block(data: Vec<u8>) -> ContentBlock {
    let hash = Multihash::wrap(0x12, &Sha256::digest(&data)).unwrap();
    ContentBlock { cid: lengthen(&Cid::new_v1(0x55, hash)), data: data.into() }
}

/// Returns a raw block of `length` bytes whose content is unique to `number`.
fn numbered(number: u64, length: usize) -> ContentBlock {
    let mut data = vec![0x5a; length];
    data[..8].copy_from_slice(&number.to_be_bytes());
    block(data)
}

async fn put(kubo: &Kubo, blocks: Vec<ContentBlock>) -> Result<(), IpfsError> {
    kubo.put_blocks(stream::iter(blocks).boxed()).await
}

fn stored(daemon: &Daemon) -> usize {
    daemon.ipfs(&["refs", "local"]).unwrap().lines().count()
}

#[tokio::test]
async fn blocks_are_stored_and_not_pinned() {
    let daemon = daemon();
    let kubo = connector(&daemon, |_| ());
    let before = stored(&daemon);
    // Send more data than any intermediate buffer holds, including a block above Kubo's default size limit.
    let blocks: Vec<ContentBlock> =
        (0..100).map(|n| numbered(n, 1 << 20)).chain([numbered(100, 3 << 20)]).collect();
    put(&kubo, blocks.clone()).await.unwrap();
    assert_eq!(stored(&daemon), before + 101);
    for block in [&blocks[0], &blocks[99], &blocks[100]] {
        let size = daemon.ipfs(&["block", "stat", &block.cid.to_string()]).unwrap();
        assert!(size.contains(&format!("Size: {}", block.data.len())), "{size}");
        let status = kubo.pin_status(shorten(&block.cid).unwrap(), PinDepth::RECURSIVE).await.unwrap();
        assert!(!status.satisfies(PinDepth::DIRECT));
    }
    // Blocks that are already stored, duplicates within a stream, and an empty block are all accepted.
    put(&kubo, [&blocks[..2], &blocks[..2], &[block(Vec::new())]].concat()).await.unwrap();
    assert_eq!(stored(&daemon), before + 102);
    assert!(matches!(put(&kubo, Vec::new()).await, Err(IpfsError::NoBlocks)));
}

#[tokio::test]
async fn codecs_and_hashes_may_differ_within_a_stream() {
    let daemon = daemon();
    let kubo = connector(&daemon, |_| ());
    // An empty folder, with a CID of version 0.
    let folder: Cid = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn".parse().unwrap();
    let folder = ContentBlock { cid: lengthen(&folder), data: vec![0x0a, 2, 8, 1].into() };
    let list = Multihash::wrap(0x13, &sha2::Sha512::digest([0x80])).unwrap();
    let list = Cid::new_v1(0x71, list);
    let empty = ContentBlock { cid: lengthen(&list), data: vec![0x80].into() };
    // Also upload blocks with unusual codecs and hash functions, including a codec unknown to the daemon.
    let data = b"anything".to_vec();
    let twice = Multihash::wrap(0x56, &Sha256::digest(Sha256::digest(&data))).unwrap();
    let blake = Multihash::wrap(0xb220, &<Blake2b<U32> as blake2::Digest>::digest(&data)).unwrap();
    let others = [Cid::new_v1(0x300_539, twice), Cid::new_v1(0x0129, blake)];
    let others = others.map(|cid| ContentBlock { cid: lengthen(&cid), data: data.clone().into() });
    put(&kubo, [&[folder.clone(), empty], &others[..]].concat()).await.unwrap();
    for ContentBlock { cid, .. } in others {
        assert_eq!(daemon.ipfs(&["block", "get", &cid.to_string()]).unwrap(), "anything");
    }
    assert_eq!(daemon.ipfs(&["dag", "get", &list.to_string()]).unwrap().trim(), "[]");
    assert_eq!(daemon.ipfs(&["ls", &folder.cid.to_string()]).unwrap(), "");
}

#[tokio::test]
async fn a_block_that_does_not_match_its_cid_is_an_error() {
    let daemon = daemon();
    let kubo = connector(&daemon, |_| ());
    let lie = ContentBlock { data: vec![1; 100].into(), ..numbered(2, 100) };
    let error = put(&kubo, vec![numbered(1, 100), lie, numbered(3, 100)]).await.unwrap_err();
    assert!(error.to_string().contains("mismatch in content integrity"), "{error}");
}

#[tokio::test]
async fn a_slow_sender_is_waited_for_but_a_slow_daemon_is_not() {
    let daemon = daemon();
    let kubo = connector(&daemon, |config| config.ipfs_request_timeout = Duration::from_secs(1));
    let slow = stream::iter(0..3).then(|number| async move {
        tokio::time::sleep(Duration::from_millis(1_500)).await;
        numbered(number, 1000)
    });
    kubo.put_blocks(slow.boxed()).await.unwrap();
    daemon.pause().unwrap();
    let endless = stream::iter(10..).map(|number| numbered(number, 1 << 20));
    let error = kubo.put_blocks(endless.boxed()).await.unwrap_err();
    daemon.resume().unwrap();
    assert!(matches!(error, IpfsError::Timeout { .. }), "{error}");
    assert!(error.to_string().contains("did not answer dag/import?"), "{error}");
}

#[tokio::test]
async fn the_guard_of_a_refused_batch_does_not_disturb_the_daemon() {
    let daemon = daemon();
    let folder = tempfile::tempdir().unwrap();
    let kubo = connector(&daemon, |_| ()).keeping_blocks(folder.path().join("kept"));
    let before = daemon.pins("recursive").unwrap().len();
    let weak = [(0xd5, 16), (0x12, 4)].map(|(code, length)| ContentBlock {
        cid: lengthen(&Cid::new_v1(0x55, Multihash::wrap(code, &vec![0; length]).unwrap())),
        data: vec![1].into(),
    });
    put(&kubo, [&weak[..], &[numbered(1, 100)]].concat()).await.unwrap_err();
    assert_eq!(daemon.pins("recursive").unwrap().len(), before + 1);
    daemon.ipfs(&["repo", "gc"]).unwrap();
    daemon.ipfs(&["pin", "ls"]).unwrap();
    assert_eq!(daemon.ipfs(&["pin", "verify"]).unwrap(), "");
}
