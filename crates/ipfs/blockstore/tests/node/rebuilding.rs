//! Tests folders whose index does not match the packs, and folders of earlier releases.

use super::{collect, damage, file, is_pinned, is_whole, open, packs, try_open};
use cluster_blockstore::Node;
use cluster_core::{
    PinDepth,
    ports::{IpfsConnector, KeptBlocks, ipfs_connector::IpfsPinStatus},
};
use cluster_testkit::content::{FileBlocks, pin};
use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering::SeqCst},
};

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

/// Replaces the folder `to`. Like object storage, it leaves out empty folders.
pub(super) fn copy(from: &Path, to: &Path) {
    _ = fs::remove_dir_all(to);
    for file in files_below(from) {
        let copy = to.join(file.strip_prefix(from).unwrap());
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        fs::copy(file, copy).unwrap();
    }
}

/// Opens the node, adds files, and closes it.
async fn add(folder: &Path, files: &[&FileBlocks]) {
    let node = open(folder);
    for file in files {
        file.add(&node).await.unwrap();
    }
    node.close().unwrap();
}

pub(super) async fn adopt(node: &Node, files: &[&FileBlocks]) {
    let mut roots = Some(files.iter().map(|file| (file.root, PinDepth::RECURSIVE)).collect());
    node.adopt_pins(move || Ok(roots.take())).await.unwrap();
}

async fn assert_collects_nothing(node: &Node) {
    let refused = collect(node).await.unwrap_err().to_string();
    assert!(refused.contains("its index was built again"), "{refused}");
}

#[tokio::test]
async fn a_lost_index_is_built_again_and_nothing_is_collected_until_the_pins_are_known() {
    let folder = tempfile::tempdir().unwrap();
    let kept = FileBlocks::random(1, 5, 1 << 18).unwrap();
    let garbage = FileBlocks::random(2, 16, 1 << 18).unwrap();
    add(folder.path(), &[&kept, &garbage]).await;
    fs::remove_dir_all(folder.path().join("index")).unwrap();
    drop(open(folder.path()));
    let node = try_open(folder.path(), |config| config.storage_max = Some(12 << 20)).unwrap();
    node.upkeep().await.unwrap();
    assert_collects_nothing(&node).await;
    file(3, 1).put(&node).await.unwrap_err();
    let space = node.repo_stat().await.unwrap();
    assert!(
        space.repo_size == space.storage_max
            && is_whole(&node, &kept).await
            && is_whole(&node, &garbage).await
    );

    adopt(&node, &[&kept, &file(4, 1)]).await;
    assert!(!is_pinned(&node, &kept).await);
    assert_eq!(collect(&node).await.unwrap(), 0);
    assert_eq!(node.discard_unclaimed().await.unwrap() >> 20, 4);
    assert_eq!(collect(&node).await.unwrap(), 17);
    pin(&node, kept.root, PinDepth::RECURSIVE).await.unwrap();
    node.unpin(kept.root).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), 6);
}

#[tokio::test]
async fn an_older_index_learns_the_rest_and_keeps_its_pins() {
    let folder = tempfile::tempdir().unwrap();
    let index = folder.path().join("index");
    let older = folder.path().join("older");
    let first = file(1, 5);
    let later = FileBlocks::random(2, 24, 1 << 18).unwrap();
    add(folder.path(), &[&first]).await;
    adopt(&open(folder.path()), &[]).await;
    copy(&index, &older);
    later.add(&try_open(folder.path(), |config| config.storage_max = Some(64 << 20)).unwrap()).await.unwrap();
    assert_eq!(packs(folder.path()).len(), 2);
    copy(&older, &index);
    let node = open(folder.path());
    assert_collects_nothing(&node).await;
    adopt(&node, &[&later]).await;
    assert_eq!(collect(&node).await.unwrap(), 0);
    assert!(is_pinned(&node, &first).await && is_whole(&node, &later).await);
}

#[tokio::test]
async fn index_and_packs_from_both_sides_of_a_compaction_lose_nothing() {
    for part in ["index", "packs"] {
        let folder = tempfile::tempdir().unwrap();
        let kept = file(1, 5);
        let garbage = file(2, 5);
        add(folder.path(), &[&kept, &garbage]).await;
        copy(&folder.path().join(part), &folder.path().join("older"));
        let node = open(folder.path());
        node.unpin(garbage.root).await.unwrap();
        collect(&node).await.unwrap();
        drop(node);
        copy(&folder.path().join("older"), &folder.path().join(part));
        let node = open(folder.path());
        assert_collects_nothing(&node).await;
        adopt(&node, &[&kept]).await;
        node.discard_unclaimed().await.unwrap();
        collect(&node).await.unwrap();
        assert!(is_whole(&node, &kept).await && !folder.path().join("index.old").exists(), "older {part}");
        assert_eq!((node.figures().blocks, node.figures().damaged_blocks), (6, 0));
    }
}

#[tokio::test]
async fn a_newer_index_reports_the_pins_that_the_packs_lack() {
    let folder = tempfile::tempdir().unwrap();
    let first = file(1, 5);
    let later = file(2, 5);
    add(folder.path(), &[&first]).await;
    let pack = packs(folder.path()).remove(0);
    let length = fs::metadata(&pack).unwrap().len();
    add(folder.path(), &[&later]).await;
    fs::File::options().write(true).open(&pack).unwrap().set_len(length + 1500).unwrap();
    for _ in 0..2 {
        assert_eq!(open(folder.path()).upkeep().await.unwrap(), [later.root]);
    }
    let node = open(folder.path());
    collect(&node).await.unwrap_err();
    node.abandon(later.root).await.unwrap();
    collect(&node).await.unwrap();
    assert!(is_whole(&node, &first).await && is_pinned(&node, &first).await);
}

#[tokio::test]
async fn a_torn_record_is_cut_off_and_holds_up_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let file = file(1, 5);
    add(folder.path(), &[&file]).await;
    let pack = packs(folder.path()).remove(0);
    let whole = fs::read(&pack).unwrap();
    for torn in [1, 13, 500] {
        fs::File::options().append(true).open(&pack).unwrap().write_all(&whole[..torn]).unwrap();
        assert_eq!(collect(&open(folder.path())).await.unwrap(), 0);
        assert!(fs::read(&pack).unwrap() == whole, "{torn} bytes");
    }
}

#[tokio::test]
async fn damage_inside_a_pack_costs_only_the_damaged_block() {
    // The block itself, its multihash, a byte of its length that points beyond the pack, and the multihash's length.
    for shift in [100, -5, -34 - 11, -34 - 13] {
        let folder = tempfile::tempdir().unwrap();
        let file = file(1, 20);
        add(folder.path(), &[&file]).await;
        damage(folder.path(), &file.blocks[10].data, shift);
        let before = fs::read(&packs(folder.path())[0]).unwrap();
        fs::remove_dir_all(folder.path().join("index")).unwrap();
        let node = open(folder.path());
        assert_eq!(file.count_in(&node).await.unwrap(), 20, "at {shift}");
        assert!(fs::read(&packs(folder.path())[0]).unwrap() == before);
        adopt(&node, &[&file]).await;
        // For all that the node knows, the lost block had links.
        assert!(collect(&node).await.unwrap_err().to_string().contains("has lost the block"));
        file.add(&node).await.unwrap();
        assert_eq!(collect(&node).await.unwrap(), 0);
        assert!(is_whole(&node, &file).await);
    }
}

#[tokio::test]
async fn blocks_below_a_root_that_a_rebuild_finds_damaged_are_kept() {
    let folder = tempfile::tempdir().unwrap();
    let later = file(2, 1);
    let file = file(1, 20);
    add(folder.path(), &[&file, &later]).await;
    damage(folder.path(), &file.blocks[20].data, 10);
    fs::remove_dir_all(folder.path().join("index")).unwrap();
    let node = open(folder.path());
    adopt(&node, &[&file, &later]).await;
    assert!(collect(&node).await.unwrap_err().to_string().contains("has lost the block"));
    assert_eq!(file.count_in(&node).await.unwrap(), 20);
    file.add(&node).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), 0);
    assert!(is_whole(&node, &file).await && is_whole(&node, &later).await);
}

#[tokio::test]
async fn a_rebuild_that_fails_half_way_goes_on_at_the_next_start() {
    let folder = tempfile::tempdir().unwrap();
    let file = FileBlocks::random(1, 24, 1 << 18).unwrap();
    file.add(&try_open(folder.path(), |config| config.storage_max = Some(64 << 20)).unwrap()).await.unwrap();
    fs::remove_dir_all(folder.path().join("index")).unwrap();
    let second = packs(folder.path()).remove(1);
    let aside = folder.path().join("aside");
    fs::rename(&second, &aside).unwrap();
    fs::create_dir_all(second.join("unreadable")).unwrap();
    try_open(folder.path(), |_| ()).unwrap_err();
    fs::remove_dir_all(&second).unwrap();
    fs::rename(&aside, &second).unwrap();
    let node = open(folder.path());
    assert_collects_nothing(&node).await;
    assert!(is_whole(&node, &file).await);
}

async fn spoil_each_file_of_the_index(spoil: fn(&Path)) {
    let whole = tempfile::tempdir().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let file = file(1, 5);
    add(whole.path(), &[&file]).await;
    // The keyspaces without rows are all alike.
    let is_alike =
        |path: &PathBuf| ["3", "5", "6"].iter().any(|number| path.parent().unwrap().ends_with(number));
    for path in files_below(&whole.path().join("index")).into_iter().filter(|path| !is_alike(path)) {
        copy(whole.path(), folder.path());
        spoil(&folder.path().join(path.strip_prefix(whole.path()).unwrap()));
        let node = try_open(folder.path(), |_| ()).unwrap_or_else(|error| panic!("{path:?}: {error}"));
        _ = collect(&node).await;
        assert!(is_whole(&node, &file).await, "{path:?}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn no_missing_file_of_the_index_costs_content() {
    spoil_each_file_of_the_index(|path| fs::remove_file(path).unwrap()).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn no_damaged_file_of_the_index_costs_content() {
    spoil_each_file_of_the_index(|path| {
        let mut bytes = fs::read(path).unwrap();
        bytes.iter_mut().take(40).for_each(|byte| *byte = !*byte);
        fs::write(path, bytes).unwrap();
    })
    .await;
}

/// Each round of the churn compacts the packs, so that the pinned blocks keep moving.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_has_all_pinned_blocks_while_collections_move_them() {
    static IS_DONE: AtomicBool = AtomicBool::new(false);
    let folder = tempfile::tempdir().unwrap();
    let backups = tempfile::tempdir().unwrap();
    let node = try_open(folder.path(), |config| config.storage_max = Some(64 << 20)).unwrap();
    let kept = file(1, 50);
    kept.add(&node).await.unwrap();
    let churn = async {
        for seed in (2..).take_while(|_| !IS_DONE.load(SeqCst)) {
            let garbage = file(seed, 10);
            garbage.add(&node).await.unwrap();
            node.unpin(garbage.root).await.unwrap();
            collect(&node).await.unwrap();
        }
    };
    let from = folder.path().to_owned();
    let to = backups.path().to_owned();
    let backing_up = tokio::task::spawn_blocking(move || {
        let done: Result<Vec<_>, _> =
            (0..15).map(|number| cluster_blockstore::back_up(&from, &to.join(number.to_string()))).collect();
        IS_DONE.store(true, SeqCst);
        done
    });
    tokio::join!(churn, backing_up).1.unwrap().unwrap();
    for number in 0..15 {
        assert!(is_whole(&open(&backups.path().join(number.to_string())), &kept).await, "backup {number}");
    }
    let refused = cluster_blockstore::back_up(folder.path(), backups.path()).unwrap_err().to_string();
    assert!(refused.contains("is not empty"), "{refused}");
}

/// `tests/fixtures/stores/README.md` describes the folder.
#[tokio::test]
async fn a_folder_of_format_1_opens_whole() {
    let folder = tempfile::tempdir().unwrap();
    copy(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/fixtures/stores/node-format-1"),
        folder.path(),
    );
    let lines = |word: &str, count: u32| {
        let text: String = (1..=count).map(|number| format!("{word} {number}\n")).collect();
        FileBlocks::of(text.as_bytes(), 100).unwrap()
    };
    let long = lines("pinned", 800);
    let short = lines("pinned", 400);
    let direct = lines("direct", 30);
    let unpinned = lines("unpinned", 30);
    let uploaded = lines("uploaded", 30);
    let node = open(folder.path());
    for file in [&long, &short, &direct, &unpinned, &uploaded] {
        assert!(is_whole(&node, file).await);
    }
    assert!(
        is_pinned(&node, &long).await && is_pinned(&node, &short).await && !is_pinned(&node, &unpinned).await
    );
    assert_eq!(node.pin_status(direct.root, PinDepth::DIRECT).await.unwrap(), IpfsPinStatus::Direct);
    drop(node);

    let node = open(folder.path());
    assert_eq!(collect(&node).await.unwrap(), unpinned.blocks.len());
    for upload in node.ended().await.unwrap() {
        node.release(&upload).await.unwrap();
    }
    node.unpin(long.root).await.unwrap();
    collect(&node).await.unwrap();
    assert!(is_whole(&node, &short).await);
    assert_eq!(
        (direct.count_in(&node).await.unwrap(), node.figures().blocks),
        (1, short.blocks.len() as u64 + 1)
    );
}
