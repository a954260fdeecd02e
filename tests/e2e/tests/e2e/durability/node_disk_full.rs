//! Tests the embedded node on a small disk that fills up.

use cluster_core::{PinDepth, ports::IpfsConnector};
use cluster_testkit::{
    content::pin,
    embedded_node::{collect, file, fill_and_free, is_whole, open, put},
    small_disk::SmallDisk,
};

#[tokio::test]
#[ignore = "needs root"]
async fn without_a_limit_the_node_leaves_room_on_the_disk() {
    let disk = SmallDisk::mount(104).unwrap();
    fill_and_free(&open(disk.folder()), disk.folder(), 40 << 20).await;
}

#[tokio::test]
#[ignore = "needs root"]
async fn the_node_goes_on_after_somebody_else_has_filled_the_disk() {
    let disk = SmallDisk::mount(104).unwrap();
    let node = open(disk.folder());
    let kept = file(1, 500);
    let garbage = file(2, 500);
    kept.add(&node).await.unwrap();
    garbage.add(&node).await.unwrap();
    node.unpin(garbage.root).await.unwrap();
    disk.fill(64 << 10).unwrap();
    collect(&node).await.unwrap_err();
    assert!(is_whole(&node, &kept).await);
    disk.free().unwrap();
    collect(&node).await.unwrap();
    file(3, 5).add(&node).await.unwrap();
    assert!(is_whole(&node, &kept).await);
    assert_eq!((node.figures().blocks, node.figures().damaged_blocks), (kept.blocks.len() as u64 + 6, 0));
}

#[tokio::test]
#[ignore = "needs root"]
async fn small_puts_wait_in_the_log_also_across_a_restart() {
    let disk = SmallDisk::mount(104).unwrap();
    let node = open(disk.folder());
    let file = file(1, 9);
    put(&node, &file.blocks).await.unwrap();
    disk.fill(0).unwrap();
    pin(&node, file.root, PinDepth::RECURSIVE).await.unwrap_err();
    node.close().unwrap();
    drop(node);
    let node = open(disk.folder());
    assert!(is_whole(&node, &file).await);
    disk.free().unwrap();
    pin(&node, file.root, PinDepth::RECURSIVE).await.unwrap();
}
