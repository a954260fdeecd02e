//! Tests what is garbage, and when it goes.

use super::{collect, file, is_pinned, is_whole, open, try_open};
use cluster_blockstore::Node;
use cluster_core::{
    Cid, PinDepth,
    ports::{
        ContentBlocks, IpfsConnector, KeptBlocks, content::UploadMessage, ipfs_connector::IpfsError,
        kept_roots::KeptRoots,
    },
};
use cluster_testkit::{
    content::{FileBlocks, pin, random_bytes},
    dice::Dice,
};
use cluster_unixfs::cid_format::lengthen;
use futures_util::{StreamExt, stream};
use std::{collections::BTreeMap, path::Path};

fn open_small(folder: &Path, mebibytes: u64) -> Node {
    try_open(folder, |config| config.storage_max = Some(mebibytes << 20)).unwrap()
}

fn large(seed: u64, mebibytes: usize) -> FileBlocks {
    FileBlocks::random(seed, mebibytes * 4, 256 << 10).unwrap()
}

async fn free_mebibytes(node: &Node) -> u64 {
    node.upkeep().await.unwrap();
    let space = node.repo_stat().await.unwrap();
    (space.storage_max - space.repo_size) >> 20
}

async fn release_all(node: &Node) {
    for upload in node.ended().await.unwrap() {
        node.release(&upload).await.unwrap();
    }
}

#[tokio::test]
async fn unpinned_content_goes_when_its_space_is_needed_and_the_oldest_first() {
    let folder = tempfile::tempdir().unwrap();
    let node = open_small(folder.path(), 25);
    let files: Vec<_> = (0..4).map(|seed| large(seed, 4)).collect();
    for file in &files {
        file.add(&node).await.unwrap();
    }
    assert_eq!(free_mebibytes(&node).await, 0);
    // Only its last unpin says how old garbage is.
    node.unpin(files[3].root).await.unwrap();
    node.upkeep().await.unwrap();
    pin(&node, files[3].root, PinDepth::RECURSIVE).await.unwrap();
    for file in [2, 0, 3] {
        node.unpin(files[file].root).await.unwrap();
    }
    drop(node);
    let node = open_small(folder.path(), 25);
    assert_eq!(free_mebibytes(&node).await, 12, "the space of garbage is offered");
    let whole = async || {
        let whole = stream::iter(&files).then(|file| is_whole(&node, file));
        whole.collect::<Vec<_>>().await
    };
    assert_eq!(whole().await, [true; 4]);
    large(4, 3).add(&node).await.unwrap();
    assert_eq!(whole().await, [true, true, false, true]);
    large(5, 4).add(&node).await.unwrap();
    assert_eq!(whole().await, [false, true, false, true]);
    assert!(matches!(large(6, 8).add(&node).await, Err(IpfsError::NoSpace { .. })));
    assert_eq!(whole().await, [false, true, false, false]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn uploads_that_take_each_others_room_are_not_refused_beside_garbage() {
    let folder = tempfile::tempdir().unwrap();
    let node = open_small(folder.path(), 60);
    let client = async |client: u64| {
        for round in 0..40 {
            let file = large(100 * client + round, 1 + client as usize % 3);
            file.add(&node).await.unwrap();
            node.unpin(file.root).await.unwrap();
        }
    };
    futures_util::future::join_all((0..6).map(client)).await;
}

#[tokio::test]
async fn a_little_garbage_in_each_pack_makes_room_too() {
    let folder = tempfile::tempdir().unwrap();
    let node = open_small(folder.path(), 20);
    let small = |seed| FileBlocks::random(seed, 1, 100_000).unwrap();
    let mut count = 0;
    while small(count).add(&node).await.is_ok() {
        count += 1;
    }
    for seed in (0..count).step_by(25) {
        node.unpin(small(seed).root).await.unwrap();
    }
    small(count).add(&node).await.unwrap();
    for seed in (0..count).filter(|seed| seed % 25 != 0) {
        assert!(is_whole(&node, &small(seed)).await);
    }
}

#[tokio::test]
async fn a_lowered_limit_takes_garbage() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let old = large(1, 8);
    let new = large(2, 2);
    for file in [&old, &new] {
        file.add(&node).await.unwrap();
        node.unpin(file.root).await.unwrap();
    }
    drop(node);
    let node = try_open(folder.path(), |config| config.storage_max = Some(18 << 20)).unwrap();
    node.upkeep().await.unwrap();
    assert!(!is_whole(&node, &old).await && is_whole(&node, &new).await);
}

#[tokio::test]
async fn a_partial_copy_is_neither_offered_nor_taken_until_it_is_unpinned() {
    let folder = tempfile::tempdir().unwrap();
    let node = open_small(folder.path(), 16);
    let mut partial = large(1, 6);
    partial.blocks.remove(0);
    partial.add(&node).await.unwrap_err();
    release_all(&node).await;
    for seed in 0..1100 {
        pin(&node, file(seed, 1).root, PinDepth::RECURSIVE).await.unwrap_err();
    }
    node.close().unwrap();
    drop(node);
    let node = open_small(folder.path(), 16);
    assert_eq!(free_mebibytes(&node).await, 2);
    assert!(matches!(large(2, 3).add(&node).await, Err(IpfsError::NoSpace { .. })));
    assert!(is_whole(&node, &partial).await && !is_pinned(&node, &partial).await);
    node.unpin(partial.root).await.unwrap();
    large(2, 3).add(&node).await.unwrap();
}

#[tokio::test]
async fn a_pin_that_fails_at_an_invalid_block_keeps_the_others() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let invalid = file(1, 1);
    let valid = file(2, 3);
    let links =
        [Cid::new_v1(0x71, *invalid.root.hash()), valid.root].map(|cid| format!(r#"{{"/":"{cid}"}}"#));
    let list = format!("[{}]", links.join(","));
    let root = Cid::new_v1(
        0x0129,
        cid::multihash::Multihash::wrap(0x12, &<sha2::Sha256 as sha2::Digest>::digest(&list)).unwrap(),
    );
    let top = cluster_core::ports::content::ContentBlock { cid: lengthen(&root), data: list.into() };
    node.put_blocks(stream::iter([invalid.blocks, valid.blocks, vec![top]].concat()).boxed()).await.unwrap();
    assert!(matches!(pin(&node, root, PinDepth::RECURSIVE).await, Err(IpfsError::BadContent { .. })));
    release_all(&node).await;
    assert_eq!(collect(&node).await.unwrap(), 0);
}

#[tokio::test]
async fn an_upload_that_a_crash_has_interrupted_is_garbage_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let file = file(1, 3);
    let unended = node.stage();
    unended.put(file.blocks.clone()).await.unwrap();
    node.close().unwrap();
    drop((unended, node));
    assert_eq!(collect(&open(folder.path())).await.unwrap(), file.blocks.len());
}

#[tokio::test]
async fn the_pieces_of_a_series_end_with_the_latest() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let label = lengthen(&"bafkqablbmrxxa5a".parse::<Cid>().unwrap());
    for seed in 0..3 {
        let blocks = file(seed, 2).blocks.into_iter().map(UploadMessage::Block);
        let root = UploadMessage::Root { cid: label, is_partial: true };
        node.upload(stream::iter(Vec::from_iter(blocks.chain([root]))).boxed()).await.unwrap();
    }
    let latest = node.ended_roots().await.unwrap().into_iter().map(|(_, ended)| ended).max().unwrap();
    assert_eq!(Vec::from_iter(node.ended().await.unwrap().iter().map(|piece| piece.ended)), [latest; 3]);
}

/// Files share chunks, and are pinned whole, directly and as raw blocks. The model is the list of each pin's blocks.
#[tokio::test]
async fn a_collection_keeps_exactly_the_blocks_of_the_pins() {
    compare_with_the_model(60).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_collection_keeps_exactly_the_blocks_of_the_pins_in_a_long_run() {
    compare_with_the_model(300).await;
}

async fn compare_with_the_model(steps: u32) {
    let folder = tempfile::tempdir().unwrap();
    let mut node = open(folder.path());
    let mut dice = Dice::new(11);
    let mut make = || {
        let bytes: Vec<u8> = (0..12).flat_map(|_| random_bytes(dice.below(60), 100)).collect();
        FileBlocks::of(&bytes, 100).unwrap()
    };
    let files: Vec<_> = (0..8).map(|_| make()).collect();
    let mut pins = BTreeMap::new();
    for step in 0..steps {
        let file = &files[dice.below(8) as usize];
        let root = if dice.below(4) == 0 { Cid::new_v1(0x55, *file.root.hash()) } else { file.root };
        match dice.below(20) {
            0..6 => {
                let depth = if dice.below(3) == 0 { PinDepth::DIRECT } else { PinDepth::RECURSIVE };
                file.put(&node).await.unwrap();
                pin(&node, root, depth).await.unwrap();
                let is_deep = depth == PinDepth::RECURSIVE && root == file.root;
                pins.insert(root, &file.blocks[if is_deep { 0 } else { file.blocks.len() - 1 }..]);
            }
            6..13 => {
                node.unpin(root).await.unwrap();
                pins.remove(&root);
            }
            13..15 => assert_eq!(node.upkeep().await.unwrap(), []),
            15 => {
                drop(node);
                node = open(folder.path());
            }
            _ => {
                release_all(&node).await;
                collect(&node).await.unwrap();
                for block in files.iter().flat_map(|file| &file.blocks) {
                    let is_needed = pins.values().any(|blocks| blocks.iter().any(|own| own.cid == block.cid));
                    assert_eq!(node.get_block(block.cid).await.unwrap().is_some(), is_needed, "step {step}");
                }
            }
        }
    }
}

#[tokio::test]
async fn a_collection_reads_no_pinned_block_and_a_repaired_block_stays_pinned() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let kept = file(1, 200);
    let garbage = file(2, 3);
    kept.add(&node).await.unwrap();
    garbage.add(&node).await.unwrap();
    node.unpin(garbage.root).await.unwrap();
    super::damage(folder.path(), &kept.blocks.last().unwrap().data, 3);
    assert_eq!((collect(&node).await.unwrap(), node.figures().damaged_blocks), (4, 0));
    // The block comes back at another place, before any upkeep has seen that it was lost.
    kept.add(&node).await.unwrap();
    assert_eq!((collect(&node).await.unwrap(), node.figures().damaged_blocks), (0, 1));
    assert!(is_whole(&node, &kept).await);
    node.unpin(kept.root).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), kept.blocks.len());
}
