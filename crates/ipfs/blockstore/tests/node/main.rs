//! Tests the node through its ports, on a real disk.
#![allow(clippy::unwrap_used)]

mod disks;
mod garbage;
mod rebuilding;
mod small_puts;
mod unclaimed;

use cluster_blockstore::Node;
use cluster_core::{
    Cid, PinDepth,
    ports::{
        ContentBlocks, IpfsConnector, KeptBlocks,
        datastore::Durability,
        ipfs_connector::{IpfsError, IpfsPinRequest, IpfsPinStatus},
        kept_roots::{KeptRoot, KeptRoots},
    },
};
use cluster_testkit::{
    connector_conformance,
    content::{FileBlocks, pin, random_bytes},
    dice::Dice,
    embedded_node::{collect, file, fill_and_free, is_whole, open, try_open},
    waiting::holds_within,
};
use cluster_unixfs::cid_format::lengthen;
use futures_util::{FutureExt, StreamExt, future::join_all, stream};
use std::{
    fs,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

async fn is_pinned(node: &Node, file: &FileBlocks) -> bool {
    node.pin_status(file.root, PinDepth::RECURSIVE).await.unwrap() == IpfsPinStatus::Recursive
}

async fn set_mfs(node: &Node, file: &FileBlocks) {
    let staged = node.stage();
    let root = KeptRoot { cid: file.root, note: Vec::new() };
    staged.put(file.blocks.clone()).await.unwrap();
    staged.set("mfs".to_owned(), Some(root), Durability::Flushed).await.unwrap();
}

fn packs(folder: &Path) -> Vec<PathBuf> {
    let mut packs: Vec<_> =
        fs::read_dir(folder.join("packs")).unwrap().map(|entry| entry.unwrap().path()).collect();
    packs.retain(|path| !path.ends_with("stamp"));
    packs.sort();
    packs
}

/// Changes the byte that lies `shift` bytes after the start of a stored `block`.
fn damage(folder: &Path, block: &[u8], shift: i64) {
    for pack in packs(folder) {
        let bytes = fs::read(&pack).unwrap();
        if let Some(at) = bytes.windows(block.len()).position(|window| window == block) {
            let at = (at as u64).checked_add_signed(shift).unwrap();
            return fs::File::options()
                .write(true)
                .open(pack)
                .unwrap()
                .write_all_at(&[!bytes[at as usize]], at)
                .unwrap();
        }
    }
    panic!("the block is in no pack");
}

#[tokio::test]
async fn the_root_of_a_file_system_outlasts_the_index_unless_it_was_removed() {
    let folder = tempfile::tempdir().unwrap();
    let reopen_without_index = |node: Node| {
        node.close().unwrap();
        drop(node);
        fs::remove_dir_all(folder.path().join("index")).unwrap();
        open(folder.path())
    };
    let node = open(folder.path());
    let files = file(1, 3);
    set_mfs(&node, &files).await;
    let node = reopen_without_index(node);
    assert_eq!(
        node.all().await.unwrap(),
        [("mfs".to_owned(), KeptRoot { cid: files.root, note: Vec::new() })]
    );
    node.stage().set("mfs".to_owned(), None, Durability::Flushed).await.unwrap();
    assert!(reopen_without_index(node).all().await.unwrap().is_empty());
}

#[tokio::test]
async fn the_node_keeps_the_contract() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    connector_conformance::check(&node).await.unwrap();
    connector_conformance::check_collection(&node).await.unwrap();
}

#[tokio::test]
async fn the_epoch_changes_when_a_block_is_collected_or_found_damaged() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let [kept, garbage] = [1, 2].map(|seed| file(seed, 3));
    let first = node.epoch().unwrap();
    kept.add(&node).await.unwrap();
    garbage.add(&node).await.unwrap();
    node.unpin(garbage.root).await.unwrap();
    assert_eq!(node.epoch(), Some(first));
    assert_eq!(collect(&node).await.unwrap(), 4);
    let second = node.epoch().unwrap();
    damage(folder.path(), &kept.blocks[0].data, 0);
    assert_eq!(node.get_block(kept.blocks[0].cid).await.unwrap(), None);
    assert!(first < second && second < node.epoch().unwrap());
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_second_read_needs_no_other_thread_and_still_notices_damage_and_collections() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let [kept, garbage] = [1, 2].map(|seed| file(seed, 3));
    kept.add(&node).await.unwrap();
    garbage.add(&node).await.unwrap();
    let has_cached_reads = {
        use rustix::{
            fs::{CWD, Mode, OFlags, ResolveFlags, openat2},
            io::{IoSliceMut, ReadWriteFlags, preadv2},
        };
        let pack =
            openat2(CWD, &packs(folder.path())[0], OFlags::RDONLY, Mode::empty(), ResolveFlags::CACHED);
        let read = |pack| preadv2(pack, &mut [IoSliceMut::new(&mut [0])], 0, ReadWriteFlags::NOWAIT);
        pack.and_then(read).is_ok()
    };
    let read_twice = async |block: &cluster_core::ports::content::ContentBlock| {
        assert_eq!(node.get_block(block.cid).await.unwrap().unwrap(), block.data);
        if has_cached_reads {
            // Outside a runtime, nothing can go to its threads.
            let again =
                std::thread::scope(|scope| scope.spawn(|| node.get_block(block.cid).now_or_never()).join());
            assert_eq!(again.unwrap().unwrap().unwrap().unwrap(), block.data);
        }
    };
    // Too little of its pack to have that compacted, so its bytes stay where they are.
    FileBlocks::random(3, 200, 1000).unwrap().add(&node).await.unwrap();
    read_twice(&garbage.blocks[0]).await;
    node.unpin(garbage.root).await.unwrap();
    collect(&node).await.unwrap();
    assert_eq!(node.get_block(garbage.blocks[0].cid).await.unwrap(), None);
    read_twice(&kept.blocks[0]).await;
    damage(folder.path(), &kept.blocks[0].data, 0);
    assert_eq!(node.get_block(kept.blocks[0].cid).await.unwrap(), None);
}

#[tokio::test]
async fn only_the_handle_for_verified_blocks_does_not_hash_them() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let mut block = file(1, 1).blocks.remove(0);
    block.data = "other bytes".into();
    let trusting = node.for_verified_blocks();
    let blocks = || stream::iter([block.clone()]).boxed();
    assert!(matches!(node.put_blocks(blocks()).await, Err(IpfsError::BadContent { .. })));
    trusting.put_blocks(blocks()).await.unwrap();
}

#[tokio::test]
async fn a_pin_needs_every_block_and_reports_their_size() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let mut file = file(1, 400);
    let bytes = file.blocks.iter().map(|block| block.data.len() as u64).sum();
    let withheld = file.blocks.remove(200);
    let refused = file.add(&node).await.unwrap_err();
    assert!(matches!(&refused, IpfsError::MissingBlock(cid) if **cid == withheld.cid), "{refused}");
    assert!(!is_pinned(&node, &file).await);
    assert_eq!(node.known_stored(&[file.blocks[0].cid, withheld.cid]).await.unwrap(), [true, false]);
    node.put_blocks(stream::iter([withheld]).boxed()).await.unwrap();
    let last = Arc::new(Mutex::new(None));
    let request = IpfsPinRequest {
        cid: file.root,
        depth: PinDepth::RECURSIVE,
        origins: Vec::new(),
        update_from: None,
        holders: Default::default(),
    };
    let seen = last.clone();
    node.pin(
        request,
        Arc::new(move |progress| *seen.lock().unwrap() = Some((progress.blocks, progress.bytes))),
    )
    .await
    .unwrap();
    assert_eq!(*last.lock().unwrap(), Some((404, Some(bytes))));
}

#[tokio::test]
async fn small_pins_of_one_group_end_each_in_its_own_way() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let [whole, other, incomplete, cancelled] = [1, 2, 3, 4].map(|seed| file(seed, 3));
    let pin = |file: &FileBlocks, withheld: usize| {
        let request = IpfsPinRequest {
            cid: file.root,
            depth: PinDepth::RECURSIVE,
            origins: Vec::new(),
            update_from: None,
            holders: Default::default(),
        };
        node.pin_with(request, file.blocks[withheld..].to_vec(), Arc::new(drop))
    };
    assert!(pin(&cancelled, 0).now_or_never().is_none());
    let ended = join_all([pin(&whole, 0), pin(&incomplete, 1), pin(&other, 0)]).await;
    assert!(matches!(ended[..], [Ok(()), Err(IpfsError::MissingBlock(_)), Ok(())]), "{ended:?}");
    node.unpin(other.root).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), other.blocks.len());
    assert_eq!(node.ended().await.unwrap(), []);
    node.close().unwrap();
    drop(node);

    let node = open(folder.path());
    assert!(is_pinned(&node, &whole).await && is_whole(&node, &whole).await);
    assert_eq!(incomplete.count_in(&node).await.unwrap(), incomplete.blocks.len() - 1);
    for file in [&other, &incomplete, &cancelled] {
        assert!(!is_pinned(&node, file).await);
    }
}

#[tokio::test]
async fn a_collection_frees_the_disk_and_keeps_shared_blocks() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let bytes = random_bytes(1, 400_000);
    let long = FileBlocks::of(&bytes, 1000).unwrap();
    let start = FileBlocks::of(&bytes[..100_000], 1000).unwrap();
    long.add(&node).await.unwrap();
    start.add(&node).await.unwrap();
    // The same bytes as a raw block have no links, which must not hide those of the file's root.
    pin(&node, Cid::new_v1(0x55, *start.root.hash()), PinDepth::RECURSIVE).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), 0);
    node.unpin(long.root).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), 304);
    let size: u64 = packs(folder.path()).iter().map(|pack| fs::metadata(pack).unwrap().len()).sum();
    assert!(size < 120_000, "{size}");
    node.close().unwrap();
    drop(node);
    let node = open(folder.path());
    assert!(
        is_whole(&node, &start).await && is_pinned(&node, &start).await && !is_pinned(&node, &long).await
    );
    assert_eq!(node.figures().blocks, 101);
}

#[tokio::test]
async fn an_upload_is_kept_until_pins_hold_all_of_it_also_across_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let first = file(1, 3);
    let last = file(2, 3);
    let node = open(folder.path());
    node.put_blocks(stream::iter([first.blocks.clone(), last.blocks.clone()].concat()).boxed())
        .await
        .unwrap();
    pin(&node, last.root, PinDepth::RECURSIVE).await.unwrap();
    drop(node);
    let node = open(folder.path());
    assert_eq!((collect(&node).await.unwrap(), node.ended().await.unwrap().len()), (0, 1));

    // An upload that is still running is not offered for release, and keeps blocks that were there before it.
    node.release(&node.ended().await.unwrap()[0]).await.unwrap();
    let marker = file(3, 1);
    let running = node.put_blocks(
        stream::iter([first.blocks.clone(), marker.blocks.clone()].concat()).chain(stream::pending()).boxed(),
    );
    let checks = async {
        assert!(holds_within(Duration::from_secs(60), async || is_whole(&node, &marker).await).await);
        assert_eq!((node.ended().await.unwrap(), collect(&node).await.unwrap()), (Vec::new(), 0));
    };
    tokio::select! { ended = running => panic!("{ended:?}"), () = checks => {} }
    assert!(is_whole(&node, &first).await);
}

/// Files are made of few different chunks, so that uploads and pins keep finding blocks that a collection is about to take.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn collections_take_nothing_from_concurrent_adds_and_pins() {
    collect_during_adds(6).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn collections_take_nothing_in_many_rounds() {
    collect_during_adds(40).await;
}

async fn collect_during_adds(rounds: u64) {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let client = async |client: u64| {
        let mut dice = Dice::part(7, client);
        for round in 0..rounds {
            let chunks = (0..20).map(|_| random_bytes(dice.below(300), 500));
            let bytes: Vec<u8> =
                chunks.chain([random_bytes(1000 + client * 100 + round, 500)]).flatten().collect();
            let file = FileBlocks::of(&bytes, 500).unwrap();
            file.add(&node).await.unwrap();
            assert!(is_whole(&node, &file).await, "client {client}, round {round}");
            node.unpin(file.root).await.unwrap();
            // Now it is a race: the pin may fail, but if it succeeds, it must hold.
            if pin(&node, file.root, PinDepth::RECURSIVE).await.is_ok() {
                assert!(is_whole(&node, &file).await, "client {client}, round {round}, pinned again");
            }
            node.unpin(file.root).await.unwrap();
        }
    };
    let mut removed = 0;
    let collecting = async {
        loop {
            removed += collect(&node).await.unwrap();
        }
    };
    tokio::select! { _ = join_all((0..4).map(client)) => {}, () = collecting => {} }
    assert!(removed > 0);
    collect(&node).await.unwrap();
    assert_eq!((node.figures().blocks, node.figures().damaged_blocks, packs(folder.path()).len()), (0, 0, 0));
}

#[tokio::test]
async fn a_damaged_block_is_never_returned_and_breaks_every_pin_that_needs_it() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let bytes = random_bytes(1, 400_000);
    // These two share the node above their first 174 chunks.
    let one = FileBlocks::of(&bytes, 1000).unwrap();
    let other = FileBlocks::of(&bytes[..300_000], 1000).unwrap();
    let apart = file(2, 3);
    for file in [&one, &other, &apart] {
        file.add(&node).await.unwrap();
    }
    damage(folder.path(), &one.blocks[0].data, 100);
    assert_eq!(node.get_block(one.blocks[0].cid).await.unwrap(), None);
    let mut broken = node.upkeep().await.unwrap();
    broken.sort_by_key(|cid| *cid != one.root);
    assert_eq!(broken, [one.root, other.root]);
    assert!(!is_pinned(&node, &one).await && is_pinned(&node, &apart).await);
    assert_eq!(collect(&node).await.unwrap(), 0, "a broken pin keeps its other blocks");
    one.add(&node).await.unwrap();
    assert!(is_whole(&node, &one).await && is_pinned(&node, &one).await);
}

#[tokio::test]
async fn nothing_is_collected_while_the_links_of_a_pinned_block_are_unknown() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let file = file(1, 5);
    file.add(&node).await.unwrap();
    damage(folder.path(), &file.blocks[5].data, 3);
    assert_eq!(node.get_block(lengthen(&file.root)).await.unwrap(), None);
    let refused = collect(&node).await.unwrap_err().to_string();
    assert!(
        refused.contains("no garbage was collected") && refused.contains(&file.root.to_string()),
        "{refused}"
    );
    assert_eq!(file.count_in(&node).await.unwrap(), 5);
    node.unpin(file.root).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), 5);
}

#[tokio::test]
async fn an_mfs_that_has_lost_its_root_keeps_its_other_blocks() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let file = file(1, 5);
    set_mfs(&node, &file).await;
    damage(folder.path(), &file.blocks[5].data, 3);
    assert!(collect(&node).await.unwrap_err().to_string().contains("the file system"));
    assert_eq!(file.count_in(&node).await.unwrap(), 5);
    set_mfs(&node, &self::file(2, 1)).await;
    assert_eq!(collect(&node).await.unwrap(), 5);
}

#[tokio::test]
async fn verifying_finds_damage_that_nobody_reads_and_a_damaged_header_costs_one_block() {
    let folder = tempfile::tempdir().unwrap();
    let node =
        try_open(folder.path(), |config| config.verify_interval = Some(Duration::from_nanos(1))).unwrap();
    let garbage = file(2, 50);
    let file = file(1, 50);
    garbage.add(&node).await.unwrap();
    file.add(&node).await.unwrap();
    // The block's length, which a reader of the whole pack needs to find the next block.
    damage(folder.path(), &file.blocks[10].data, -34 - 11);
    assert_eq!(node.upkeep().await.unwrap(), [file.root]);
    node.unpin(garbage.root).await.unwrap();
    let before = packs(folder.path());
    assert_eq!(collect(&node).await.unwrap(), 51, "a lost leaf hides no other blocks");
    assert_eq!(packs(folder.path()), before, "the pack may become readable again");
    assert_eq!(file.count_in(&node).await.unwrap(), 50);
    file.add(&node).await.unwrap();
    collect(&node).await.unwrap();
    assert!(packs(folder.path()) != before && is_whole(&node, &file).await);
}

#[tokio::test]
async fn blocks_return_with_a_pack_that_was_away() {
    let folder = tempfile::tempdir().unwrap();
    let file = file(1, 5);
    file.add(&open(folder.path())).await.unwrap();
    let pack = packs(folder.path()).remove(0);
    let aside = folder.path().join("aside");
    fs::rename(&pack, &aside).unwrap();
    let node = open(folder.path());
    assert_eq!(node.upkeep().await.unwrap(), [file.root]);
    collect(&node).await.unwrap_err();
    drop(node);
    fs::rename(&aside, &pack).unwrap();
    let node = open(folder.path());
    node.upkeep().await.unwrap();
    pin(&node, file.root, PinDepth::RECURSIVE).await.unwrap();
    collect(&node).await.unwrap();
    assert!(is_whole(&node, &file).await);
}

#[tokio::test]
async fn a_full_node_takes_back_a_lost_block() {
    let folder = tempfile::tempdir().unwrap();
    let lost = file(1, 5);
    let other = file(2, 5);
    lost.add(&open(folder.path())).await.unwrap();
    let node = try_open(folder.path(), |config| config.storage_max = Some(8 << 20)).unwrap();
    assert!(matches!(other.put(&node).await, Err(IpfsError::NoSpace { .. })));
    damage(folder.path(), &lost.blocks[5].data, 3);
    lost.add(&node).await.unwrap();
    assert!(is_whole(&node, &lost).await);
}

#[tokio::test]
async fn an_unfinished_pin_keeps_the_garbage_that_it_needs_until_it_is_removed() {
    let folder = tempfile::tempdir().unwrap();
    let node = open(folder.path());
    let mut file = file(1, 5);
    file.blocks.remove(0);
    file.add(&node).await.unwrap_err();
    node.release(&node.ended().await.unwrap()[0]).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), 0);
    node.unpin(file.root).await.unwrap();
    assert_eq!(collect(&node).await.unwrap(), 5);
}

#[tokio::test]
async fn a_lost_pack_is_noticed_at_the_start() {
    let folder = tempfile::tempdir().unwrap();
    let file = file(1, 5);
    file.add(&open(folder.path())).await.unwrap();
    fs::remove_file(&packs(folder.path())[0]).unwrap();
    let node = open(folder.path());
    assert_eq!(node.upkeep().await.unwrap(), [file.root]);
    file.add(&node).await.unwrap();
    assert!(is_whole(&node, &file).await);
}

#[tokio::test]
async fn the_limit_on_space_holds() {
    let folder = tempfile::tempdir().unwrap();
    let limit = 40 << 20;
    fill_and_free(
        &try_open(folder.path(), |config| config.storage_max = Some(limit)).unwrap(),
        folder.path(),
        limit,
    )
    .await;
}
