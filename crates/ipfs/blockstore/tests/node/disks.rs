//! A node with several disks. Renaming a folder stands for unmounting it.

use super::{is_pinned, packs, set_mfs};
use cluster_blockstore::{Node, back_up};
use cluster_core::{
    PinDepth,
    disk::{DiskAction, DiskStatus, NodeDisk},
    ports::{
        ContentBlocks, IpfsConnector,
        ipfs_connector::{IpfsError, says_no_room, says_not_fetched},
    },
};
use cluster_testkit::{
    content::{FileBlocks, pin},
    embedded_node::{collect, file, is_whole, open, try_open},
    waiting::holds_within,
};
use futures_util::{StreamExt, stream};
use std::{fs, path::PathBuf, time::Duration};

struct Server(tempfile::TempDir);

impl Server {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn open(&self, disks: &str) -> Node {
        let disk = |name| self.path(name).to_str().unwrap().parse::<NodeDisk>().unwrap();
        try_open(&self.path("node"), |config| config.disks = disks.split_whitespace().map(disk).collect())
            .unwrap()
    }

    /// Returns a node with one file on each of two disks.
    async fn filled(&self) -> (Node, [FileBlocks; 2]) {
        let node = self.open("a b");
        let files = [1, 2].map(|seed| file(seed, 200));
        for file in &files {
            file.add(&node).await.unwrap();
        }
        (node, files)
    }

    fn unmount(&self, name: &str) {
        self.mount(name, "away");
        fs::create_dir(self.path(name)).unwrap();
    }

    /// Whoever opens the first pack waits for ever.
    fn hang(&self, name: &str) {
        let pack = packs(&self.path(name)).remove(0);
        fs::remove_file(&pack).unwrap();
        assert!(std::process::Command::new("mkfifo").arg(pack).status().unwrap().success());
    }

    /// Fails if anything was written below the mount point.
    fn mount(&self, from: &str, at: &str) {
        fs::rename(self.path(from), self.path(at)).unwrap();
    }
}

async fn until(node: &Node, holds: impl Fn(&[DiskStatus]) -> bool) {
    let round = async || {
        node.upkeep().await.is_ok()
            && holds(&Vec::from_iter(node.disks().iter().skip(1).map(|disk| disk.status)))
    };
    assert!(
        holds_within(Duration::from_secs(60), round).await,
        "{:?} {:?}",
        node.disks(),
        node.upkeep().await
    );
}

#[tokio::test]
async fn a_node_gains_disks_without_copying_and_a_pin_may_be_larger_than_each() {
    let server = Server::new();
    let old = file(1, 5);
    let large = FileBlocks::random(2, 100, 256 << 10).unwrap();
    old.add(&server.open("")).await.unwrap();
    let node = server.open("a=20MB b=20MB");
    let before = node.disks()[0].bytes;
    large.add(&node).await.unwrap();
    let refusal = FileBlocks::random(3, 60, 256 << 10).unwrap().add(&node).await.unwrap_err().to_string();
    assert!(refusal.contains("Unpin content"), "{refusal}");
    assert!(is_whole(&node, &old).await && is_whole(&node, &large).await);
    assert!(node.disks().iter().all(|disk| disk.bytes <= 20_000_000) && node.disks()[0].bytes == before);
    drop(node);
    let node = server.open("a b node");
    assert!(node.repo_stat().await.unwrap().storage_max < 2 * node.disks()[1].free);
}

#[tokio::test]
async fn a_missing_disk_costs_only_its_pins_and_brings_them_back_at_any_path() {
    let server = Server::new();
    let (node, [on_a, on_b]) = server.filled().await;
    server.unmount("a");
    file(3, 5).add(&node).await.unwrap();
    assert_eq!(on_a.count_in(&node).await.unwrap(), 0);
    assert_eq!(node.upkeep().await.unwrap(), [on_a.root]);
    assert!(!is_pinned(&node, &on_a).await && is_pinned(&node, &on_b).await);
    drop(node);

    server.mount("b", "a");
    fs::create_dir(server.path("b")).unwrap();
    let node = server.open("a b");
    collect(&node).await.unwrap_err();
    assert!(is_whole(&node, &on_b).await);
    server.mount("away", "b");
    until(&node, |all| all == [DiskStatus::Ok; 2]).await;
    assert_eq!((collect(&node).await.unwrap(), node.figures().damaged_blocks), (0, 0));
    pin(&node, on_a.root, PinDepth::RECURSIVE).await.unwrap();
    assert!(is_whole(&node, &on_a).await);
}

#[tokio::test]
async fn a_replaced_disk_is_listed_until_its_pins_are_back() {
    let server = Server::new();
    let (node, [on_a, _]) = server.filled().await;
    node.change_disk(DiskAction::Replace, server.path("a")).await.unwrap_err();
    server.unmount("a");
    until(&node, |all| all[0] == DiskStatus::Failed).await;
    assert!(
        back_up(&server.path("node"), &server.path("backup"))
            .unwrap_err()
            .to_string()
            .contains("lacks what cannot be read of")
    );
    node.change_disk(DiskAction::Replace, server.path("a")).await.unwrap();
    until(&node, |_| node.disks()[3].drain_problems.concat().contains(&on_a.root.to_string())).await;
    on_a.add(&node).await.unwrap();
    until(&node, |all| all == [DiskStatus::Ok; 2]).await;
    assert_eq!(collect(&node).await.unwrap(), 0);
    assert!(is_whole(&node, &on_a).await);
}

#[tokio::test]
async fn a_drain_outlasts_a_crash_and_takes_unpinned_uploads_along() {
    let server = Server::new();
    let unpinned = file(3, 5);
    let (node, [on_a, on_b]) = server.filled().await;
    unpinned.put(&node).await.unwrap();
    node.change_disk(DiskAction::Drain, server.path("a")).await.unwrap();
    node.change_disk(DiskAction::Drain, server.path("b")).await.unwrap_err();
    drop(node);
    let node = server.open("a b");
    until(&node, |all| all[0] == DiskStatus::Drained).await;
    assert!(packs(&server.path("a")).is_empty());
    drop(node);
    let node = server.open("b");
    until(&node, |all| all == [DiskStatus::Ok]).await;
    assert_eq!(collect(&node).await.unwrap(), 0);
    for file in [on_a, on_b, unpinned] {
        assert!(is_whole(&node, &file).await);
    }
}

#[tokio::test]
async fn a_backup_and_a_new_index_cover_all_disks_also_one_that_comes_late() {
    let server = Server::new();
    let (_, files) = server.filled().await;
    back_up(&server.path("node"), &server.path("backup")).unwrap();
    fs::remove_dir_all(server.path("node/index")).unwrap();
    server.unmount("b");
    let node = server.open("a b");
    let copy = open(&server.path("backup"));
    let mut pins = Some(Vec::from_iter(files.iter().map(|file| (file.root, PinDepth::RECURSIVE))));
    node.adopt_pins(move || Ok(pins.take())).await.unwrap();
    server.mount("away", "b");
    until(&node, |all| all == [DiskStatus::Ok; 2]).await;
    assert_eq!(collect(&node).await.unwrap(), 0);
    for file in &files {
        assert!(is_whole(&node, file).await && is_whole(&copy, file).await);
    }
}

#[tokio::test]
async fn packs_may_be_moved_or_copied_by_hand_but_the_disk_of_another_peer_is_refused() {
    let server = Server::new();
    let (_, files) = server.filled().await;
    server.mount("a/packs/00000001.pack", "b/packs/00000001.pack");
    fs::copy(server.path("b/packs/00000002.pack"), server.path("a/packs/00000002.pack")).unwrap();
    let node = server.open("a b");
    assert_eq!((node.upkeep().await.unwrap(), collect(&node).await.unwrap()), (Vec::new(), 0));
    assert!(
        is_whole(&node, &files[0]).await
            && is_whole(&node, &files[1]).await
            && packs(&server.path("a")).is_empty()
    );
    let other = Server::new();
    assert!(other.open(server.path("b").to_str().unwrap()).disks()[1].fault.contains("belongs to the peer"));
}

#[tokio::test]
async fn a_node_that_is_full_of_garbage_makes_room_for_what_a_dead_disk_had() {
    for is_aborted in [false, true] {
        let server = Server::new();
        let large = |seed, chunks| FileBlocks::random(seed, chunks, 256 << 10).unwrap();
        let node = server.open("a=30MB b=30MB");
        let on_a = large(1, 48);
        on_a.add(&node).await.unwrap();
        let garbage = large(2, if is_aborted { 200 } else { 48 });
        assert_eq!(garbage.add(&node).await.is_err(), is_aborted);
        node.unpin(garbage.root).await.unwrap();
        node.upkeep().await.unwrap();
        server.unmount("a");
        until(&node, |all| all[0] == DiskStatus::Failed).await;
        node.upkeep().await.unwrap();
        on_a.add(&node).await.unwrap();
        assert!(is_whole(&node, &on_a).await && !is_whole(&node, &garbage).await);
    }
}

#[tokio::test]
async fn a_copy_of_the_node_gets_no_disk_and_a_lost_folder_makes_no_mount_point_a_new_disk() {
    let server = Server::new();
    let id = cluster_core::PeerId::random();
    let kept = file(1, 5);
    let disks = ["a", "b"].map(|name| NodeDisk { folder: server.path(name), capacity: None });
    let open = |name| {
        try_open(&server.path(name), |config| (config.id, config.disks) = (id, disks.to_vec())).unwrap()
    };
    kept.add(&open("node")).await.unwrap();
    assert!(open("copy").disks()[1].fault.contains("belongs to the node in"));
    fs::remove_dir_all(server.path("node")).unwrap();
    server.unmount("a");
    drop(open("node"));
    let node = open("node");
    assert!(node.has_unknown_pins().await.unwrap());
    server.mount("away", "a");
    until(&node, |all| all[0] == DiskStatus::Ok).await;
    assert!(is_whole(&node, &kept).await);
}

#[tokio::test]
async fn a_crash_between_the_first_marker_and_its_entry_leaves_the_other_disks_new() {
    let server = Server::new();
    let id = cluster_core::PeerId::random();
    let disks = ["a", "b"].map(|name| NodeDisk { folder: server.path(name), capacity: None });
    let open = |disks: &[NodeDisk]| {
        try_open(&server.path("node"), |config| (config.id, config.disks) = (id, disks.to_vec())).unwrap()
    };
    let marker = server.path("a/cluster-disk");
    let list = server.path("node/known-disks");
    // A folder in the place of the marker keeps the list as it is while the marker is written.
    fs::create_dir_all(&marker).unwrap();
    assert_eq!(open(&disks[..1]).disks()[1].status, DiskStatus::Failed);
    let list_before_marker = fs::read(&list).unwrap();
    fs::remove_dir(&marker).unwrap();
    assert_eq!(open(&disks[..1]).disks()[1].status, DiskStatus::Ok);
    fs::write(&list, list_before_marker).unwrap();

    let node = open(&disks);
    assert_eq!(Vec::from_iter(node.disks().iter().map(|disk| disk.status)), [DiskStatus::Ok; 3]);
    assert!(!node.has_unknown_pins().await.unwrap());
}

#[tokio::test]
#[ignore = "slow"]
async fn a_backup_goes_on_past_a_disk_that_hangs_and_an_unreadable_pack() {
    let server = Server::new();
    let (_, [_, on_b]) = server.filled().await;
    server.hang("a");
    fs::create_dir_all(server.path("b/packs/00000000.pack/folder")).unwrap();
    let error = back_up(&server.path("node"), &server.path("backup")).unwrap_err().to_string();
    assert!(error.contains("/a (it does not answer)") && error.contains("00000000.pack ("), "{error}");
    assert!(is_whole(&open(&server.path("backup")), &on_b).await);
}

/// Returns a node with an unpinned file, whose root is on `a` and whose leaves are old garbage on `b`.
async fn with_split_garbage(server: &Server) -> (Node, FileBlocks) {
    let node = server.open("a=20MB b=20MB");
    let split = FileBlocks::random(1, 8, 256 << 10).unwrap();
    node.put_blocks(stream::iter(split.blocks.last().cloned()).boxed()).await.unwrap();
    split.add(&node).await.unwrap();
    node.unpin(split.root).await.unwrap();
    node.upkeep().await.unwrap();
    (node, split)
}

/// Restarts without `a`, fills `b`, and mounts `a` again.
async fn outlasts_a_full_disk(server: &Server, file: &FileBlocks) {
    let node = server.open("a=20MB b=20MB");
    node.upkeep().await.unwrap();
    let refusal = FileBlocks::random(2, 60, 256 << 10).unwrap().add(&node).await.unwrap_err().to_string();
    assert!(says_no_room(&refusal) && refusal.contains("a disk has failed"), "{refusal}");
    server.mount("away", "a");
    until(&node, |all| all == [DiskStatus::Ok; 2]).await;
    assert!(is_whole(&node, file).await);
}

#[tokio::test]
async fn a_pin_that_is_removed_and_restored_during_an_outage_keeps_its_blocks() {
    let server = Server::new();
    let (node, split) = with_split_garbage(&server).await;
    pin(&node, split.root, PinDepth::RECURSIVE).await.unwrap();
    server.unmount("a");
    until(&node, |all| all[0] == DiskStatus::Failed).await;
    node.unpin(split.root).await.unwrap();
    node.upkeep().await.unwrap();
    pin(&node, split.root, PinDepth::RECURSIVE).await.unwrap_err();
    drop(node);
    outlasts_a_full_disk(&server, &split).await;
}

#[tokio::test]
async fn old_garbage_that_is_pinned_again_during_an_outage_keeps_its_blocks() {
    let server = Server::new();
    let (node, split) = with_split_garbage(&server).await;
    server.unmount("a");
    until(&node, |all| all[0] == DiskStatus::Failed).await;
    pin(&node, split.root, PinDepth::RECURSIVE).await.unwrap_err();
    drop(node);
    outlasts_a_full_disk(&server, &split).await;
}

#[tokio::test]
async fn an_mfs_keeps_blocks_that_were_unpinned_before_an_outage() {
    for is_unpinned_again in [false, true] {
        let server = Server::new();
        let (node, split) = with_split_garbage(&server).await;
        set_mfs(&node, &split).await;
        drop(node);
        if is_unpinned_again {
            let node = server.open("a=20MB b=20MB");
            pin(&node, split.root, PinDepth::RECURSIVE).await.unwrap();
            node.unpin(split.root).await.unwrap();
            node.upkeep().await.unwrap();
        }
        server.unmount("a");
        outlasts_a_full_disk(&server, &split).await;
    }
}

#[tokio::test]
async fn a_pack_that_cannot_be_opened_costs_its_pins_but_not_the_disk() {
    let server = Server::new();
    let (node, [on_a, _]) = server.filled().await;
    let pack = packs(&server.path("a")).remove(0);
    fs::remove_file(&pack).and_then(|()| std::os::unix::fs::symlink(&pack, &pack)).unwrap();
    drop(node);
    let node = server.open("a b");
    assert_eq!(node.upkeep().await.unwrap(), [on_a.root]);
    assert_eq!(node.disks()[1].status, DiskStatus::Ok);
    on_a.add(&node).await.unwrap();
    node.change_disk(DiskAction::Drain, server.path("a")).await.unwrap();
    until(&node, |all| all[0] == DiskStatus::Drained).await;
    assert!(is_whole(&node, &on_a).await);
}

#[tokio::test]
#[ignore = "slow"]
async fn a_disk_is_replaced_while_a_thread_is_stuck_on_it() {
    let server = Server::new();
    let disks = vec![NodeDisk { folder: server.path("a"), capacity: None }];
    let node = try_open(&server.path("node"), |config| {
        (config.disks, config.disk_timeout) = (disks, Duration::from_secs(5))
    })
    .unwrap();
    let kept = file(1, 5);
    kept.add(&node).await.unwrap();
    server.hang("a");
    assert!(!is_whole(&node, &kept).await);
    assert!(node.change_disk(DiskAction::Replace, server.path("a")).await.unwrap_err().contains("hangs"));
    server.unmount("a");
    node.change_disk(DiskAction::Replace, server.path("a")).await.unwrap();
    kept.add(&node).await.unwrap();
    assert!(is_whole(&node, &kept).await && node.disks()[1].errors == 0);
}

#[test]
fn planners_of_all_releases_move_a_pin_off_a_full_disk_but_not_off_a_late_one() {
    for errno in [rustix::io::Errno::NOSPC, rustix::io::Errno::DQUOT] {
        let cause = std::io::Error::from(errno);
        let of_kubo = IpfsError::from_daemon("pin/add".to_owned(), 500, cause.to_string().to_lowercase());
        for error in [IpfsError::Storage { cause: String::new() }.unless_full(&cause), of_kubo] {
            assert!(
                error.is_no_room() && error.to_string().starts_with("no space for more content"),
                "{error}"
            );
        }
    }
    assert!(!says_not_fetched(&IpfsError::DiskLate.to_string()));
}

#[tokio::test]
async fn the_disks_together_promise_no_more_than_the_limit() {
    let server = Server::new();
    let limit = 500_000_000;
    let disks = ["a", "b"].map(|name| NodeDisk { folder: server.path(name), capacity: None });
    let node = try_open(&server.path("node"), |config| {
        (config.disks, config.storage_max) = (disks.to_vec(), Some(limit))
    })
    .unwrap();
    file(1, 200).add(&node).await.unwrap();
    let stat = node.repo_stat().await.unwrap();
    let disks = node.disks();
    let free = disks.iter().map(|disk| disk.free).sum::<u64>();
    assert!(free.abs_diff(stat.storage_max - stat.repo_size) < 1 << 20, "{stat:?} {disks:?}");
    assert!(disks.iter().all(|disk| disk.capacity <= limit), "{disks:?}");
}
