//! Copies the packs of a node that may be running (`docs/backup.md`). The index is left out: it is built again from them.
//!
//! Packs only grow, until one is deleted. By then its blocks are in another pack, which a plain copy of the folder may have
//! passed or never listed. So the copy is complete only after a round in which no listed pack has vanished.

use super::{FoundDisks, find_disks};
use super::{Result, file_failed, open::PACKS_FOLDER, pack_file, put_log};
use cluster_core::{UnixMillis, ports::ipfs_connector::IpfsError};
use std::path::PathBuf;
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    path::Path,
    time::{Duration, Instant, UNIX_EPOCH},
};

/// The name of the copy until it is complete.
const PARTIAL: &str = "packs.partial";

const LOG_EVERY: Duration = Duration::from_secs(5);

/// Copies the content of the node in the folder `from` to the new or empty folder `to`, which a node can then open. The
/// copy has every block that was stored at the start and is not collected meanwhile. Returns its size in bytes. Blocks.
///
/// # Errors
/// When `to` is not empty, or a disk fails. If one is missing from the start, the others are copied first.
pub fn back_up(from: &Path, to: &Path) -> Result<u64> {
    let (node, from, partial) = (from, from.join(PACKS_FOLDER), to.join(PARTIAL));
    // Nothing is created if there is no node.
    fs::read_dir(&from).map_err(|error| file_failed(&from, &error))?;
    let FoundDisks { present, missing } = find_disks(node)?;
    if fs::read_dir(to).is_ok_and(|mut entries| entries.next().is_some()) {
        let cause = format!("{} is not empty: name a new folder for each backup", to.display());
        return Err(IpfsError::Storage { cause });
    }
    cluster_runtime::make_private_folder(&partial).map_err(|error| file_failed(&partial, &error))?;
    // First, because its blocks move to the packs.
    let log = copy(&from.join(put_log::NAME), &partial.join(put_log::NAME))?;
    let mut listed = list_until_stable(&present)?;
    let (mut copied, mut logged) = (BTreeMap::new(), Instant::now());
    loop {
        let mut has_vanished = false;
        for (done, (&number, (path, length))) in listed.iter().enumerate() {
            if copied.get(&number) != Some(length) {
                match copy(path, &pack_file::path(&partial, number))? {
                    Some(length) => _ = copied.insert(number, length),
                    None => has_vanished = true,
                }
            }
            if logged.elapsed() >= LOG_EVERY {
                logged = Instant::now();
                tracing::info!(target: "node", done = done + 1, of = listed.len(), "copying the packs");
            }
        }
        if !has_vanished {
            break;
        }
        listed = list_until_stable(&present)?;
    }
    let finished = File::open(&partial)
        .and_then(|folder| folder.sync_all())
        .and_then(|()| fs::rename(&partial, to.join(PACKS_FOLDER)))
        .and_then(|()| cluster_runtime::sync_parent(&partial));
    finished.map_err(|error| file_failed(&partial, &error))?;
    let left = Vec::from_iter(missing.iter().map(|(disk, cause)| format!("{} ({cause})", disk.display())))
        .join(", ");
    if !left.is_empty() {
        return Err(IpfsError::Storage {
            cause: format!("the backup has the other disks, but lacks what is only on {left}"),
        });
    }
    Ok(copied.values().chain(&log).sum())
}

/// Returns when the node or the copy in `folder` last stored a block, at the latest; `None` if it has none. Blocks.
/// One of its `disks` that cannot be read may have done so just now.
pub fn last_written(folder: &Path, disks: &[PathBuf]) -> Option<UnixMillis> {
    let list = |disk: &Path| fs::read_dir(disk.join(PACKS_FOLDER));
    let Ok(listed) = disks.iter().map(|disk| list(disk)).collect::<io::Result<Vec<_>>>() else {
        return Some(cluster_runtime::now());
    };
    let files = listed.into_iter().chain(list(folder)).flatten();
    let newest = files.filter_map(|file| fs::metadata(file.ok()?.path()).ok()?.modified().ok()).max()?;
    Some(UnixMillis(newest.duration_since(UNIX_EPOCH).ok()?.as_millis() as u64))
}

/// One listing can miss both a pack that is deleted meanwhile and the new pack that has its blocks.
fn list_until_stable(disks: &[PathBuf]) -> Result<BTreeMap<u64, (PathBuf, u64)>> {
    let list = || {
        let mut all = BTreeMap::new();
        for folder in disks.iter().map(|disk| disk.join(PACKS_FOLDER)) {
            let found = pack_file::numbers(&folder)
                .map(|numbers| pack_file::lengths(&folder, numbers))
                .map_err(|error| file_failed(&folder, &error))?;
            all.extend(
                found
                    .into_iter()
                    .map(|(number, length)| (number, (pack_file::path(&folder, number), length))),
            );
        }
        Result::Ok(all)
    };
    let mut before = list()?;
    loop {
        let now = list()?;
        if now.keys().eq(before.keys()) {
            return Ok(now);
        }
        before = now;
    }
}

/// Copies a file and returns its length; `None` if it is gone.
fn copy(from: &Path, to: &Path) -> Result<Option<u64>> {
    let mut source = match File::open(from) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        other => other.map_err(|error| file_failed(from, &error))?,
    };
    let copied = File::create(to).and_then(|mut copy| {
        let length = io::copy(&mut source, &mut copy)?;
        // For `last_written`. A file system that refuses this makes the content look newer, which is the safe side.
        _ = source.metadata().and_then(|found| copy.set_modified(found.modified()?));
        copy.sync_all().map(|()| Some(length))
    });
    copied.map_err(|error| IpfsError::Storage {
        cause: format!("cannot copy {} to {}: {error}", from.display(), to.display()),
    })
}
