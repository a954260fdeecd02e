//! A disk may refuse writes although its file system reports room: over a quota, or out of inodes. It then counts as full at its
//! present size, until a test write succeeds (reference/disks.md#failures).

use super::{
    BlockStore,
    disk::{Disk, Io, Quota},
    disks::DISK_RESERVE,
};
use std::{
    fs::{self, File},
    io::{self, BufWriter, Write},
    time::{Duration, Instant},
};
use xxhash_rust::xxh3::xxh3_64;

const PROBE_EVERY: Duration = Duration::from_secs(15);

/// More than a batch of an upload, so that it does not fit where that has failed.
const PROBE_BYTES: u64 = 8 << 20;

impl Disk {
    pub(super) fn on_full(&self, cause: &dyn std::fmt::Display) {
        // If the file system admits it, its figures also show when there is room again.
        let shows_room = rustix::fs::statvfs(&self.packs).is_ok_and(|found| {
            found.f_bavail.saturating_mul(found.f_frsize) > DISK_RESERVE
                && !found.f_flag.contains(rustix::fs::StatVfsMountFlags::RDONLY)
        });
        let quota = Quota { bytes: None, cause: cause.to_string(), probed: Instant::now() };
        if shows_room && self.state.lock().quota.replace(quota).is_none() {
            tracing::warn!(target: "node", disk = %self.config.folder.display(), %cause, "a disk is full, although its file system reports room");
        }
    }

    fn write_probe(&self) -> io::Result<()> {
        self.probe()?;
        let path = self.config.folder.join("write-probe");
        let mut file = BufWriter::with_capacity(1 << 17, File::create(&path)?);
        fs::remove_file(path)?;
        // Zeros would take no room on a file system that compresses.
        (0..PROBE_BYTES / 8)
            .try_for_each(|word| file.write_all(&xxh3_64(&word.to_le_bytes()).to_le_bytes()))?;
        file.into_inner()?.sync_data()
    }
}

impl BlockStore {
    pub(super) fn probe_quotas(&self) {
        for (_, disk) in self.disks.in_service() {
            match &mut disk.state.lock().quota {
                Some(quota) if quota.probed.elapsed() >= PROBE_EVERY => quota.probed = Instant::now(),
                _ => continue,
            }
            if disk.queue(Io::Write, Disk::write_probe).is_ok() {
                disk.state.lock().quota = None;
                tracing::info!(target: "node", disk = %disk.config.folder.display(), "a disk takes blocks again");
            }
        }
    }
}
