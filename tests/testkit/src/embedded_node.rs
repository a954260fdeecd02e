//! Drives an embedded IPFS node directly, without a peer around it. Panics on unexpected errors.
#![allow(clippy::unwrap_used)]

use crate::content::FileBlocks;
use cluster_blockstore::{Node, NodeConfig};
use cluster_core::{
    PeerId,
    ports::{
        ContentBlocks, Datastore, IpfsConnector,
        content::{ContentBlock, UploadMessage},
        ipfs_connector::{GcItem, IpfsError},
    },
};
use cluster_datastore::{FjallStore, OpenError};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{fs, os::unix::fs::MetadataExt, path::Path, sync::Arc};

/// Opens the node in `folder`, with a configuration that `change` has edited.
pub fn try_open(folder: &Path, change: impl FnOnce(&mut NodeConfig)) -> Result<Node, IpfsError> {
    let id = PeerId::random();
    let folder = folder.to_owned();
    let mut config = NodeConfig {
        id,
        folder,
        disks: Vec::new(),
        disk_grace_period: std::time::Duration::ZERO,
        disk_timeout: std::time::Duration::from_secs(60),
        storage_max: None,
        verify_interval: None,
        unpin_disable: false,
        store_runs: Default::default(),
        store_id: None,
    };
    change(&mut config);
    Node::open(config, |folder| {
        Ok::<Arc<dyn Datastore>, OpenError>(Arc::new(FjallStore::open_with_whole_keys(folder, 16 << 20)?))
    })
}

/// Opens the node in `folder`, without a limit on space.
pub fn open(folder: &Path) -> Node {
    try_open(folder, |_| ()).unwrap()
}

/// Makes a file of random chunks with 1,000 bytes each.
pub fn file(seed: u64, chunks: usize) -> FileBlocks {
    FileBlocks::random(seed, chunks, 1000).unwrap()
}

/// Stores the blocks one at a time, without a pin.
pub async fn put(node: &Node, blocks: &[ContentBlock]) -> Result<(), IpfsError> {
    for block in blocks {
        node.upload_unpinned(stream::iter([UploadMessage::Block(block.clone())]).boxed()).await?;
    }
    Ok(())
}

/// Collects garbage, and returns the number of removed blocks.
pub async fn collect(node: &Node) -> Result<usize, IpfsError> {
    Ok(node.collect_garbage().try_collect::<Vec<GcItem>>().await?.len())
}

/// Returns whether the node has every block of `file`.
pub async fn is_whole(node: &Node, file: &FileBlocks) -> bool {
    file.count_in(node).await.unwrap() == file.blocks.len()
}

/// Adds files until the node is full, and checks that it makes room by itself after an unpin.
pub async fn fill_and_free(node: &Node, folder: &Path, limit: u64) {
    let mut added = Vec::new();
    let (refused, next) = loop {
        let file = FileBlocks::random(added.len() as u64, 12, 256 << 10).unwrap();
        match file.add(node).await {
            Ok(()) => added.push(file),
            Err(error) => break (error, file),
        }
    };
    assert!(matches!(refused, IpfsError::NoSpace { .. }), "{refused}");
    let used = bytes_on_disk(folder);
    assert!(used <= limit && used > limit / 2, "{used}");
    // Every other file, so that all packs must be copied.
    for file in added.iter().step_by(2) {
        node.unpin(file.root).await.unwrap();
    }
    next.add(node).await.unwrap();
    for file in added.iter().skip(1).step_by(2) {
        assert!(is_whole(node, file).await);
    }
}

fn bytes_on_disk(path: &Path) -> u64 {
    // The index deletes files in the background.
    let inside = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| bytes_on_disk(&entry.path()));
    inside.sum::<u64>() + fs::metadata(path).map_or(0, |metadata| metadata.blocks() * 512)
}
