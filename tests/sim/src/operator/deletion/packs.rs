//! Finds out which blocks are on which disk. It reads the packs by their documented format
//! (reference/embedded-node.md#files), and not with the node's code.

use crate::operator::model::World;
use anyhow::{Context, Result};
use cluster_core::ports::ContentBlocks;
use cluster_unixfs::{LongCid, cid_format::RAW};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

/// A multihash.
pub(super) type Block = Vec<u8>;

/// The lengths of the multihash and the block, and a checksum.
const HEADER: usize = 1 + 4 + 8;

pub(super) struct Disk {
    pub(super) blocks: BTreeSet<Block>,
    /// The number of the machine that serves it now.
    pub(super) served_by: Option<usize>,
}

pub(super) type Disks = BTreeMap<PathBuf, Disk>;

/// Looks at all disks, also those of stopped and dead machines. A collection may leave a removed block in its pack, so a block
/// also counts as gone if its node no longer serves it, or did not `before` it stopped.
pub(super) async fn survey(world: &World, before: &Disks) -> Result<Disks> {
    let mut disks = Disks::new();
    // The disk of a dead machine may have a new owner, which must come later.
    let mut machines = world.all();
    machines.sort_by_key(|machine| machine.is_member());
    for machine in machines {
        let folder = machine.node_folder()?;
        let node = machine.running().and_then(|running| running.node.clone());
        for path in [folder.home()].into_iter().chain(folder.disks) {
            let in_packs = Vec::from_iter(read_packs(&path)?);
            let is_served = match &node {
                Some(node) => {
                    let cids = in_packs.iter().map(raw_cid).collect::<Result<Vec<_>>>()?;
                    node.known_stored(&cids).await.context("a node cannot say what it has")?
                }
                None => {
                    let was_served =
                        |block| before.get(&path).is_some_and(|disk| disk.blocks.contains(block));
                    in_packs.iter().map(was_served).collect()
                }
            };
            let blocks = in_packs.into_iter().zip(is_served).filter_map(|(block, is)| is.then_some(block));
            let served_by = node.is_some().then_some(machine.number);
            disks.insert(path, Disk { blocks: blocks.collect(), served_by });
        }
    }
    Ok(disks)
}

fn raw_cid(block: &Block) -> Result<LongCid> {
    Ok(LongCid::try_from([&[1, RAW as u8], &block[..]].concat())?)
}

fn read_packs(disk: &Path) -> Result<BTreeSet<Block>> {
    let mut blocks = BTreeSet::new();
    for entry in fs::read_dir(disk.join("packs")).into_iter().flatten() {
        let bytes = fs::read(entry?.path())?;
        let mut rest = &bytes[..];
        while let Some((block, next)) = first_record(rest) {
            blocks.insert(block.to_vec());
            rest = next;
        }
    }
    Ok(blocks)
}

/// Returns the multihash of the first record, and what follows that record.
fn first_record(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (header, rest) = bytes.split_first_chunk::<HEADER>()?;
    let block_length = u32::from_le_bytes(*header[1..].first_chunk()?);
    let (multihash, rest) = rest.split_at_checked(header[0].into())?;
    (!multihash.is_empty()).then_some((multihash, rest.get(block_length as usize..)?))
}
