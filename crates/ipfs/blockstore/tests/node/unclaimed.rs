//! Tests which of the blocks that a node finds in packs may be collected.

use super::{
    collect, file, is_whole, open,
    rebuilding::{adopt, copy},
    try_open,
};
use cluster_blockstore::Node;
use cluster_core::{
    PinDepth,
    garbage::store_runs::{self, StoreRuns},
    ports::{Datastore, IpfsConnector},
};
use cluster_datastore::MemoryStore;
use cluster_testkit::content::{FileBlocks, pin, random_bytes};
use std::{fs, path::Path, sync::Arc};
use tempfile::TempDir;

/// The ID of the store that the index in `node-format-4/known` has served.
const STORE_OF_FORMAT_4: u32 = 1_933_513_900;

fn new_store() -> Arc<dyn Datastore> {
    Arc::new(MemoryStore::new())
}

fn runs_of(store: &Arc<dyn Datastore>) -> StoreRuns {
    StoreRuns::read(&*store.snapshot().unwrap()).unwrap()
}

/// Opens the node without its index, beside a store that has `runs` and the pins of `files`.
async fn rebuild(folder: &Path, runs: StoreRuns, files: &[&FileBlocks]) -> Node {
    fs::remove_dir_all(folder.join("index")).unwrap();
    let node = try_open(folder, |config| config.store_runs = runs).unwrap();
    adopt(&node, files).await;
    node
}

/// Returns a file of 8 chunks, and one that is its first half.
fn file_and_half() -> [FileBlocks; 2] {
    let bytes = random_bytes(1, 8000);
    [&bytes[..], &bytes[..4000]].map(|bytes| FileBlocks::of(bytes, 1000).unwrap())
}

#[tokio::test]
async fn found_blocks_are_garbage_only_beside_a_store_that_has_seen_them() {
    let folder = tempfile::tempdir().unwrap();
    let store = new_store();
    let node = open(folder.path());
    let later = file(1, 3);
    node.stamp_disks(store.clone()).await.unwrap();
    let older = runs_of(&store);
    later.add(&node).await.unwrap();
    node.stamp_disks(store.clone()).await.unwrap();
    drop(node);
    for runs in [StoreRuns::default(), older] {
        let node = rebuild(folder.path(), runs, &[]).await;
        assert_eq!(collect(&node).await.unwrap(), 0);
        assert_eq!(node.unclaimed_bytes(), node.disks()[0].bytes);
    }
    let restarted = store_runs::advance(&*store, 1).unwrap();
    let node = rebuild(folder.path(), restarted, &[]).await;
    assert_eq!(node.unclaimed_bytes(), 0);
    assert_eq!(collect(&node).await.unwrap(), later.blocks.len());
}

#[tokio::test]
async fn the_garbage_of_an_older_index_is_unclaimed_beside_an_older_store() {
    let folder = tempfile::tempdir().unwrap();
    let store = new_store();
    let again = file(1, 3);
    let [index, older_index] = ["index", "older"].map(|name| folder.path().join(name));
    let node = open(folder.path());
    again.add(&node).await.unwrap();
    node.upkeep().await.unwrap();
    node.unpin(again.root).await.unwrap();
    node.stamp_disks(store.clone()).await.unwrap();
    node.close().unwrap();
    drop(node);
    copy(&index, &older_index);
    let older_runs = runs_of(&store);

    let node = open(folder.path());
    pin(&node, again.root, PinDepth::RECURSIVE).await.unwrap();
    node.stamp_disks(store.clone()).await.unwrap();
    node.close().unwrap();
    drop(node);
    copy(&older_index, &index);
    let node = try_open(folder.path(), |config| config.store_runs = older_runs).unwrap();
    assert_eq!(collect(&node).await.unwrap(), 0);
    assert!(is_whole(&node, &again).await);

    node.discard_unclaimed().await.unwrap();
    node.close().unwrap();
    drop(node);
    assert_eq!(collect(&open(folder.path())).await.unwrap(), again.blocks.len());
}

#[tokio::test]
async fn a_new_store_does_not_come_to_own_old_content_by_stamping_it() {
    for loses_index_too in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let store = new_store();
        let old = file(1, 3);
        old.add(&open(folder.path())).await.unwrap();
        let node = match loses_index_too {
            true => rebuild(folder.path(), runs_of(&store), &[]).await,
            false => open(folder.path()),
        };
        node.upkeep().await.unwrap();
        node.stamp_disks(store.clone()).await.unwrap();
        drop(node);
        let node = rebuild(folder.path(), runs_of(&store), &[]).await;
        assert_eq!(collect(&node).await.unwrap(), 0);
    }
}

#[tokio::test]
async fn a_node_that_is_full_of_unclaimed_blocks_says_what_frees_them() {
    let folder = tempfile::tempdir().unwrap();
    let found = file(1, 5);
    let other = file(2, 5);
    found.add(&open(folder.path())).await.unwrap();
    drop(rebuild(folder.path(), StoreRuns::default(), &[]).await);
    let node = try_open(folder.path(), |config| config.storage_max = Some(8 << 20)).unwrap();
    let refusal = other.put(&node).await.unwrap_err().to_string();
    assert!(refusal.contains("ipfs gc --unclaimed"), "{refusal}");
    assert!(is_whole(&node, &found).await);
}

#[tokio::test]
async fn a_pack_that_is_copied_beside_a_stamp_is_unclaimed() {
    let [own, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let node = open(own.path());
    let store = new_store();
    let foreign = file(1, 3);
    node.stamp_disks(store.clone()).await.unwrap();
    node.close().unwrap();
    drop(node);
    foreign.add(&open(other.path())).await.unwrap();
    let pack = "packs/00000001.pack";
    fs::copy(other.path().join(pack), own.path().join(pack)).unwrap();
    let node = try_open(own.path(), |config| config.store_runs = runs_of(&store)).unwrap();
    adopt(&node, &[]).await;
    assert_eq!(collect(&node).await.unwrap(), 0);
    assert!(is_whole(&node, &foreign).await);
}

#[tokio::test]
async fn a_later_pin_only_borrows_found_blocks() {
    let [whole, half] = file_and_half();
    for (found, later) in [(&whole, &half), (&half, &whole)] {
        let folder = tempfile::tempdir().unwrap();
        found.add(&open(folder.path())).await.unwrap();
        let node = rebuild(folder.path(), StoreRuns::default(), &[]).await;
        let unclaimed = node.unclaimed_bytes();
        later.add(&node).await.unwrap();
        node.unpin(later.root).await.unwrap();
        // The compaction moves the found blocks.
        assert_eq!(collect(&node).await.unwrap(), later.blocks.len() - 4);
        assert_eq!(collect(&node).await.unwrap(), 0);
        assert!(is_whole(&node, found).await);
        assert_eq!(node.unclaimed_bytes(), unclaimed);
    }
}

#[tokio::test]
async fn the_end_of_a_found_pin_frees_what_no_unclaimed_content_shares() {
    let folder = tempfile::tempdir().unwrap();
    let [whole, half] = file_and_half();
    for file in [&whole, &half] {
        file.add(&open(folder.path())).await.unwrap();
    }
    let node = rebuild(folder.path(), StoreRuns::default(), &[&whole]).await;
    node.unpin(whole.root).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), 5);
    assert!(is_whole(&node, &half).await);

    pin(&node, half.root, PinDepth::RECURSIVE).await.unwrap();
    assert_eq!(node.unclaimed_bytes(), 0);
    node.unpin(half.root).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), 5);
}

/// `tests/fixtures/stores/README.md` describes the folders.
fn node_of_format_4(name: &str) -> TempDir {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/fixtures/stores/node-format-4");
    let folder = tempfile::tempdir().unwrap();
    copy(&fixtures.join(name), folder.path());
    folder
}

#[tokio::test]
async fn what_a_crash_has_left_in_format_4_is_garbage_beside_the_same_store() {
    let other = tempfile::tempdir().unwrap();
    file(1, 3).add(&open(other.path())).await.unwrap();
    for (store_id, is_garbage) in [(STORE_OF_FORMAT_4, true), (STORE_OF_FORMAT_4 + 1, false)] {
        let folder = node_of_format_4("known");
        fs::copy(other.path().join("packs/00000001.pack"), folder.path().join("packs/00000002.pack"))
            .unwrap();
        let node = try_open(folder.path(), |config| config.store_id = Some(store_id)).unwrap();
        adopt(&node, &[]).await;
        assert_eq!(node.unclaimed_bytes() == 0, is_garbage);
    }
}

#[tokio::test]
async fn format_4_keeps_its_garbage_and_what_it_has_guarded_is_unclaimed() {
    let [pinned, unpinned] = ["pinned", "unpinned"].map(|word| {
        let text: String = (1..=30).map(|number| format!("{word} {number}\n")).collect();
        FileBlocks::of(text.as_bytes(), 100).unwrap()
    });
    for (name, garbage) in [("known", unpinned.blocks.len()), ("rebuilt", 0)] {
        let folder = node_of_format_4(name);
        let node = open(folder.path());
        adopt(&node, &[]).await;
        assert_eq!(collect(&node).await.unwrap(), garbage, "{name}");
        assert_eq!(node.unclaimed_bytes() > 0, name == "rebuilt");
        assert!(is_whole(&node, &pinned).await);
    }
}
