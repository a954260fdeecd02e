//! Tests blocks that are put one at a time. A node that is dropped without `close` stands for a crash.

use super::{collect, damage, file, is_whole, open, rebuilding::adopt, try_open};
use cluster_blockstore::back_up;
use cluster_core::{
    PinDepth,
    ports::{ContentBlocks, IpfsConnector, KeptBlocks, content::ContentBlock, ipfs_connector::IpfsError},
};
use cluster_testkit::{
    content::{FileBlocks, pin},
    embedded_node::put,
};
use futures_util::future::join_all;

#[tokio::test]
async fn they_survive_crashes_and_collections_until_they_are_released() {
    let folder = tempfile::tempdir().unwrap();
    // The last one fills the log.
    let files = [file(1, 3), file(2, 3), file(3, 300)];
    for file in &files {
        put(&open(folder.path()), &file.blocks).await.unwrap();
    }
    let node = open(folder.path());
    for _before_and_after_a_collection in 0..2 {
        assert_eq!(join_all(files.iter().map(|file| is_whole(&node, file))).await, [true; 3]);
        assert_eq!(collect(&node).await.unwrap(), 0);
    }
    for upload in node.ended().await.unwrap() {
        node.release(&upload).await.unwrap();
    }
    collect(&node).await.unwrap();
    drop(node);
    assert_eq!(files[2].count_in(&open(folder.path())).await.unwrap(), 0);
}

#[tokio::test]
async fn a_pin_finds_them_at_once_and_takes_over_its_root() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let single = file(1, 1);
    let linked = file(2, 3);
    put(&node, &single.blocks).await.unwrap();
    pin(&node, single.root, PinDepth::RECURSIVE).await.unwrap();
    node.unpin(single.root).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), 1);

    put(&node, &linked.blocks[..3]).await.unwrap();
    FileBlocks { root: linked.root, blocks: linked.blocks[3..].to_vec() }.add(&node).await.unwrap();
}

#[tokio::test]
async fn a_backup_has_them_and_a_closed_node_has_them_in_its_packs() {
    let [folder, backup] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let node = open(folder.path());
    let file = file(1, 3);
    put(&node, &file.blocks).await.unwrap();
    back_up(folder.path(), backup.path()).unwrap();
    let restored = open(backup.path());
    adopt(&restored, &[&file]).await;
    pin(&restored, file.root, PinDepth::RECURSIVE).await.unwrap();

    node.close().unwrap();
    drop(node);
    assert!(!folder.path().join("packs/latest-puts").exists());
    assert!(is_whole(&open(folder.path()), &file).await);
}

#[tokio::test]
async fn damage_costs_one_block_and_putting_it_again_repairs_it() {
    let folder = tempfile::tempdir().unwrap();
    let file = file(1, 3);
    put(&open(folder.path()), &file.blocks).await.unwrap();
    damage(folder.path(), &file.blocks[1].data, 5);
    let node = open(folder.path());
    assert_eq!(file.count_in(&node).await.unwrap(), 3);

    node.upkeep().await.unwrap();
    damage(folder.path(), &file.blocks[2].data, 5);
    put(&node, &file.blocks).await.unwrap();
    node.upkeep().await.unwrap();
    assert!(is_whole(&node, &file).await);
}

#[tokio::test]
async fn wrong_bytes_are_refused_and_so_is_what_does_not_fit() {
    let folder = tempfile::tempdir().unwrap();
    let node = try_open(folder.path(), |config| config.storage_max = Some(10 << 20)).unwrap();
    let blocks = FileBlocks::random(1, 100, 30_000).unwrap().blocks;
    let wrong = ContentBlock { cid: blocks[0].cid, data: blocks[1].data.clone() };
    assert!(matches!(put(&node, &[wrong]).await, Err(IpfsError::BadContent { .. })));
    assert!(matches!(put(&node, &blocks).await, Err(IpfsError::NoSpace { .. })));
    assert!(node.has_block(blocks[10].cid).await.unwrap());
}

#[tokio::test]
async fn a_deleted_log_is_made_again() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let files = [file(1, 1), file(2, 1)];
    put(&node, &files[0].blocks).await.unwrap();
    std::fs::remove_file(folder.path().join("packs/latest-puts")).unwrap();
    put(&node, &files[1].blocks).await.unwrap();
    drop(node);
    let node = open(folder.path());
    assert!(is_whole(&node, &files[0]).await && is_whole(&node, &files[1]).await);
}
