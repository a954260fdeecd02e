//! The contract of the ports `IpfsConnector` and `ContentBlocks`, as checks. The embedded node, Kubo and the mock pass the
//! same ones.

use crate::content::{FileBlocks, pin};
use anyhow::{Context as _, Result, ensure};
use cluster_core::{
    Cid, PinDepth,
    ports::{
        IpfsConnector,
        ipfs_connector::{ContentBlock, GcItem, IpfsError, IpfsPinStatus},
    },
};
use cluster_unixfs::cid_format::RAW;
use cluster_unixfs::cid_format::lengthen;
use futures_util::{StreamExt, TryStreamExt, stream};

/// Checks blocks and pins.
///
/// # Errors
/// Says which part of the contract is broken.
pub async fn check(ipfs: &dyn IpfsConnector) -> Result<()> {
    blocks(ipfs).await.context("blocks")?;
    pins(ipfs).await.context("pins")?;
    let id = ipfs.id().await?;
    let space = ipfs.repo_stat().await?;
    ensure!(id.id == ipfs.id().await?.id && space.repo_size < space.storage_max, "{id:?} {space:?}");
    Ok(())
}

async fn blocks(ipfs: &dyn IpfsConnector) -> Result<()> {
    let file = FileBlocks::random(1, 5, 1000)?;
    ensure!(
        !ipfs.has_block(lengthen(&file.root)).await? && ipfs.get_block(lengthen(&file.root)).await?.is_none(),
        "a block that nobody put"
    );
    for _ in 0..2 {
        file.put(ipfs).await?;
        ensure!(
            file.count_in(ipfs).await? == 6 && ipfs.has_block(lengthen(&file.root)).await?,
            "stored blocks"
        );
    }
    let as_raw = Cid::new_v1(RAW, *file.root.hash());
    ensure!(
        ipfs.get_block(lengthen(&as_raw)).await? == ipfs.get_block(lengthen(&file.root)).await?,
        "the codec must not matter"
    );
    let inlined: Cid = "bafkqabtimvwgy3yk".parse()?;
    ensure!(
        ipfs.has_block(lengthen(&inlined)).await?
            && ipfs.get_block(lengthen(&inlined)).await? == Some("hello\n".into()),
        "an identity CID"
    );

    let forged =
        ContentBlock { cid: lengthen(&FileBlocks::random(2, 1, 1000)?.root), data: "other bytes".into() };
    ensure!(
        ipfs.put_blocks(stream::iter([forged.clone()]).boxed()).await.is_err(),
        "a forged block was accepted"
    );
    ensure!(!ipfs.has_block(forged.cid).await?, "a forged block was stored");
    ensure!(
        matches!(ipfs.put_blocks(stream::empty().boxed()).await, Err(IpfsError::NoBlocks)),
        "an empty stream"
    );
    Ok(())
}

async fn pins(ipfs: &dyn IpfsConnector) -> Result<()> {
    let kinds = [(PinDepth::RECURSIVE, IpfsPinStatus::Recursive), (PinDepth::DIRECT, IpfsPinStatus::Direct)];
    for (seed, (depth, status)) in (3..).zip(kinds) {
        let file = FileBlocks::random(seed, 3, 1000)?;
        file.put(ipfs).await?;
        for is_pinned in [false, true, true, false] {
            if is_pinned {
                pin(ipfs, file.root, depth).await?
            } else {
                ipfs.unpin(file.root).await?
            }
            for (asked_depth, asked) in kinds {
                let expected = if is_pinned && asked == status { status } else { IpfsPinStatus::Unpinned };
                ensure!(
                    ipfs.pin_status(file.root, asked_depth).await? == expected,
                    "the status of a {status:?} pin"
                );
                let listed: Vec<Cid> = ipfs.pin_ls(asked).map_ok(|pin| pin.cid).try_collect().await?;
                ensure!(listed.contains(&file.root) == (expected == status), "the list of {asked:?} pins");
            }
        }
    }
    Ok(())
}

/// Checks garbage collection, which the mock only pretends to do.
///
/// # Errors
/// Says which part of the contract is broken.
pub async fn check_collection(ipfs: &dyn IpfsConnector) -> Result<()> {
    let kept = ipfs.kept_blocks().context("uploads are not protected")?;
    let whole = FileBlocks::random(5, 3, 1000)?;
    let top = FileBlocks::random(6, 3, 1000)?;
    let garbage = FileBlocks::random(7, 3, 1000)?;
    whole.add(ipfs).await?;
    top.put(ipfs).await?;
    pin(ipfs, top.root, PinDepth::DIRECT).await?;
    garbage.put(ipfs).await?;
    let collect = async || {
        let removed: Vec<GcItem> = ipfs.collect_garbage().try_collect().await?;
        anyhow::Ok((
            removed,
            [whole.count_in(ipfs).await?, top.count_in(ipfs).await?, garbage.count_in(ipfs).await?],
        ))
    };
    ensure!(collect().await?.1 == [4, 4, 4], "an upload was collected before its release");
    for upload in kept.ended().await? {
        kept.release(&upload).await?;
    }
    let (removed, left) = collect().await?;
    ensure!(left == [4, 1, 0] && kept.ended().await?.is_empty(), "blocks left: {left:?}");
    ensure!(
        removed.contains(&GcItem::Removed(lengthen(&Cid::new_v1(RAW, *garbage.root.hash())))),
        "a removed block is not reported"
    );
    Ok(())
}
