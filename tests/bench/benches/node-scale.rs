//! Measures the embedded node with many blocks.
//!
//! Usage: `cargo xtask bench node-scale BLOCKS`. With `engines` in place of a number, it compares the node's packs with
//! fjall's separated values.

use anyhow::{Context as _, Result, bail, ensure};
use cluster_bench::procfs::{disk_bytes, passed_bytes, peak_mib};
use cluster_blockstore::{Node, NodeConfig};
use cluster_core::{
    PeerId,
    ports::{ContentBlocks, Datastore, IpfsConnector},
};
use cluster_datastore::{DEFAULT_MEMORY_BUDGET, FjallStore, OpenError};
use cluster_testkit::content::FileBlocks;
use cluster_unixfs::cid_format::lengthen;
use fjall::{Database, KeyspaceCreateOptions, KvSeparationOptions, PersistMode};
use futures_util::TryStreamExt;
use std::{
    cell::Cell,
    fs,
    path::Path,
    process,
    sync::Arc,
    time::{Duration, Instant},
};

const MIB: u64 = 1 << 20;

/// The allocator of `cluster-service`, so that the figures for memory are those of a peer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    rustix::thread::disable_transparent_huge_pages(true)?;
    let folder = tempfile::tempdir()?;
    match std::env::args().nth(1).as_deref() {
        Some("engines") => engines(folder.path()).await,
        Some(blocks) => many(folder.path(), blocks.parse()?).await,
        None => bail!("name a number of blocks, or `engines`"),
    }
}

fn open(folder: &Path) -> Result<Node> {
    let id = PeerId::random();
    let folder = folder.to_owned();
    let config = NodeConfig {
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
    let index = |folder: &Path| {
        Ok::<Arc<dyn Datastore>, OpenError>(Arc::new(FjallStore::open_with_whole_keys(
            folder,
            DEFAULT_MEMORY_BUDGET,
        )?))
    };
    Ok(Node::open(config, index)?)
}

async fn collect(node: &Node) -> Result<u64> {
    Ok(node.collect_garbage().try_fold(0, async |count, _| Ok(count + 1)).await?)
}

/// Stores files of 10,000 small chunks, and opens the node again. Then collects one file, and a tenth of all while it adds
/// and reads.
async fn many(folder: &Path, blocks: u64) -> Result<()> {
    let file = |seed| FileBlocks::random(seed, 10_000, 64);
    let mut node = open(folder)?;
    let began = Instant::now();
    let mut roots = Vec::new();
    // The second file must stay pinned, and the last is unpinned.
    while node.figures().blocks < blocks || roots.len() < 3 {
        let file = file(roots.len() as u64 * 0x1234_5678_9abc)?;
        file.add(&node).await?;
        roots.push(file.root);
    }
    println!(
        "stored and pinned {:?} in {:.1?}; peak memory {:.0} MiB",
        node.figures(),
        began.elapsed(),
        peak_mib(process::id())?
    );
    for how in ["without closing", "after closing"] {
        drop(node);
        let began = Instant::now();
        node = open(folder)?;
        ensure!(node.has_block(lengthen(&roots[0])).await?, "a root is lost");
        println!("opened {how}, and looked up a block, in {:.2?}", began.elapsed());
        node.close()?;
    }
    println!(
        "the index takes {} bytes for each block",
        disk_bytes(&folder.join("index"))? / node.figures().blocks
    );
    drop(node);
    let node = open(folder)?;
    node.unpin(*roots.last().context("no files")?).await?;
    let began = Instant::now();
    println!("collected {} blocks, one file, in {:.2?}", collect(&node).await?, began.elapsed());

    for root in roots[..roots.len() / 5].iter().step_by(2) {
        node.unpin(*root).await?;
    }
    let kept = file(0x1234_5678_9abc)?;
    let began = Instant::now();
    let is_collected = Cell::new(false);
    let collecting = async {
        let removed = collect(&node).await;
        is_collected.set(true);
        removed.map(|removed| (removed, began.elapsed()))
    };
    let ((removed, took), (count, longest)) =
        tokio::try_join!(collecting, add_and_read(&node, &is_collected))?;
    println!(
        "collected {removed} blocks in {took:.2?}; meanwhile {count} files were added and read, the slowest in {longest:.0?}"
    );
    ensure!(kept.count_in(&node).await? == kept.blocks.len(), "a pinned block is lost");

    let began = Instant::now();
    for seed in 0..2000 {
        FileBlocks::random((1 << 62) + seed, 1, 8192)?.add(&node).await?;
    }
    println!(
        "added 2000 files of 8 KiB in {:.2?}; peak memory of the whole run {:.0} MiB",
        began.elapsed(),
        peak_mib(process::id())?
    );

    let blocks = node.figures().blocks;
    drop(node);
    fs::remove_dir_all(folder.join("index"))?;
    let began = Instant::now();
    ensure!(open(folder)?.figures().blocks >= blocks, "the new index lacks blocks");
    println!("built the index again in {:.1?}", began.elapsed());
    Ok(())
}

/// Adds and reads small files until `is_done`. Returns how many, and the longest time that one took.
async fn add_and_read(node: &Node, is_done: &Cell<bool>) -> Result<(u64, Duration)> {
    let mut count = 0;
    let mut longest = Duration::ZERO;
    while !is_done.get() {
        let file = FileBlocks::random((1 << 63) + count, 1, 8192)?;
        let began = Instant::now();
        file.add(node).await?;
        ensure!(file.count_in(node).await? == 1, "an added block is lost");
        count += 1;
        longest = longest.max(began.elapsed());
    }
    Ok((count, longest))
}

/// Stores 2 GiB as files of 16 MiB, each synced, and removes every other file. The node also verifies each block.
async fn engines(folder: &Path) -> Result<()> {
    let files =
        (0..128).map(|seed| FileBlocks::random(seed << 40, 64, 256 << 10)).collect::<Result<Vec<_>>>()?;
    let packs = folder.join("packs");
    let blobs = folder.join("blobs");

    let node = open(&packs)?;
    let mut report = reporter(&packs)?;
    for file in &files {
        file.add(&node).await?;
    }
    report("packs: stored")?;
    for file in files.iter().step_by(2) {
        node.unpin(file.root).await?;
    }
    collect(&node).await?;
    report("packs: half removed")?;

    let database = Database::builder(&blobs).open()?;
    let mut report = reporter(&blobs)?;
    let options =
        || KeyspaceCreateOptions::default().with_kv_separation(Some(KvSeparationOptions::default()));
    let space = database.keyspace("blocks", options)?;
    for file in &files {
        file.blocks
            .iter()
            .try_for_each(|block| space.insert(block.cid.hash().to_bytes(), &block.data[..]))?;
        database.persist(PersistMode::SyncData)?;
    }
    space.rotate_memtable_and_wait()?;
    report("fjall: stored")?;
    files
        .iter()
        .step_by(2)
        .flat_map(|file| &file.blocks)
        .try_for_each(|block| space.remove(block.cid.hash().to_bytes()))?;
    space.rotate_memtable_and_wait()?;
    report("fjall: half removed")?;
    for _ in 0..2 {
        space.major_compact()?;
        report("fjall: after a major compaction")?;
    }
    Ok(())
}

/// Returns a function that prints the time and the bytes written since its last call, and the size of `folder`.
fn reporter(folder: &Path) -> Result<impl FnMut(&str) -> Result<()>> {
    let mut last = (Instant::now(), passed_bytes(process::id())?);
    Ok(move |what: &str| {
        let (began, written) = std::mem::replace(&mut last, (Instant::now(), passed_bytes(process::id())?));
        println!(
            "{what}: {:.1?}, {} MiB written, {} MiB on disk",
            last.0 - began,
            (last.1 - written) / MIB,
            disk_bytes(folder)? / MIB
        );
        Ok(())
    })
}
