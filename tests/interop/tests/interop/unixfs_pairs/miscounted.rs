//! Detects folders that Kubo may leave unsharded although they exceed the sharding threshold.
//!
//! When a subfolder of a sharded folder changes, Kubo replaces its entry and recomputes the parent's size, but omits
//! the name of the new entry. If this underestimate is below the threshold, Kubo converts the parent back to a single
//! block.

use crate::unixfs_pairs::{
    Imported,
    pair::{Content, Daemon, Pair},
};
use cluster_unixfs::LongCid;

/// Kubo may underestimate a folder's size by the length of an entry's name plus this many bytes.
const BESIDE_NAME: usize = 8;

/// Returns whether any folder is so little above the sharding threshold that Kubo may or may not shard it, depending on
/// the order in which Kubo updates its entries.
pub(crate) fn may_be_miscounted(pair: &Pair, imported: &Imported) -> bool {
    let (estimate, threshold) = pair.daemon.settings();
    let folders = pair.entries.iter().filter(|entry| matches!(entry.content, Content::Folder));
    let mut folders: Vec<&str> = folders.map(|entry| entry.path.as_str()).collect();
    folders.extend(pair.wrap.then_some(""));
    let is_near = |folder: &&str| {
        let mut size = 6;
        let mut longest = 0;
        for (path, cid, cumulative_size) in &imported.lines {
            let (above, name) = path.rsplit_once('/').unwrap_or(("", path));
            if above != *folder || path.is_empty() || (above.is_empty() && !pair.wrap) {
                continue;
            }
            let cid = cid.parse::<LongCid>().unwrap().encoded_len();
            size += if estimate == "block" {
                link_len(name.len(), cid, *cumulative_size)
            } else {
                name.len() + cid
            };
            longest = longest.max(if folders.contains(&path.as_str()) { name.len() } else { 0 });
        }
        longest > 0 && size > threshold && size <= threshold + longest + BESIDE_NAME
    };
    pair.daemon != Daemon::FoldersByCount && folders.iter().any(is_near)
}

/// Returns the encoded size in bytes of one link in a UnixFS directory node.
fn link_len(name: usize, cid: usize, cumulative_size: u64) -> usize {
    let varint = |number: u64| (64 - (number | 1).leading_zeros()).div_ceil(7) as usize;
    let bytes = |length: usize| 1 + varint(length as u64) + length;
    bytes(bytes(cid) + bytes(name) + 1 + varint(cumulative_size))
}
