//! The file by which a disk says which store its packs belong to (reference/embedded-node.md#files). It lies among the packs, so
//! that it is copied and replaced with them.

use cluster_core::garbage::store_runs::Revision;
use std::{fs, io, os::unix::fs::FileExt, path::Path};
use xxhash_rust::xxh3::xxh3_64;

pub(super) const NAME: &str = "stamp";

/// A stamp is a moment behind a running node, but no node fills so many packs in that time.
const NEW_PACKS: u64 = 64;

/// What was true of a disk when it was last stamped.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stamp {
    pub(super) revision: Revision,
    /// The [ID of the foreign content](super::stamping::Stamping::foreign) that the node had then; 0 if it had none.
    pub(super) foreign: u64,
    /// The lowest number that a new pack could get.
    pub(super) next_pack: u64,
    /// The size of the disk's packs, if the node was closed.
    pub(super) final_bytes: Option<u64>,
}

impl Stamp {
    /// Returns false if packs were put beside the stamp by hand. `bytes` and `last_pack` describe what is there now.
    pub(super) fn fits(self, bytes: u64, last_pack: u64) -> bool {
        match self.final_bytes {
            Some(final_bytes) => bytes == final_bytes,
            None => last_pack < self.next_pack.saturating_add(NEW_PACKS),
        }
    }

    /// Reads the stamp among the packs in `folder`. One that is damaged proves nothing, like none.
    pub(super) fn read(folder: &Path) -> Option<Self> {
        let file = fs::read(folder.join(NAME)).ok()?;
        let (fields, checksum) = file.split_last_chunk::<8>()?;
        if xxh3_64(fields) != u64::from_le_bytes(*checksum) {
            return None;
        }
        let numbers = Vec::from_iter(fields.as_chunks::<8>().0.iter().copied().map(u64::from_le_bytes));
        let [run, changes, foreign, next_pack, final_bytes] = numbers[..] else { return None };
        let final_bytes = (final_bytes != u64::MAX).then_some(final_bytes);
        Some(Self { revision: Revision { run, changes }, foreign, next_pack, final_bytes })
    }

    /// Overwrites the file in place, which needs no room and leaves the version of the folder as it is.
    pub(super) fn write(self, folder: &Path) -> io::Result<()> {
        let Revision { run, changes } = self.revision;
        let numbers = [run, changes, self.foreign, self.next_pack, self.final_bytes.unwrap_or(u64::MAX)];
        let mut bytes = numbers.map(u64::to_le_bytes).concat();
        let checksum = xxh3_64(&bytes);
        bytes.extend(checksum.to_le_bytes());
        let file = fs::File::options().write(true).create(true).truncate(false).open(folder.join(NAME))?;
        file.write_all_at(&bytes, 0)?;
        file.sync_data()
    }
}
