//! Copies the packs of a node that may be running (`docs/guides/backup.md`). The index is left out: it is built again from them.
//!
//! Packs only grow, until one is deleted. By then its blocks are in another pack, which a plain copy of the folder may have
//! passed or never listed. So the copy is complete only after a round in which no listed pack has vanished.

use super::{
    FoundDisks, PACKS_FOLDER, Result, disk_list::unless_hanging, file_failed, find_disks, pack_file, put_log,
    stamp_file,
};
use cluster_core::{ports::ipfs_connector::IpfsError, rate_limit::OncePer};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, ErrorKind, Read, Seek, SeekFrom},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::mpsc::{self, RecvTimeoutError},
    time::{Duration, Instant},
};

/// The name of the copy until it is complete.
const PARTIAL: &str = "packs.partial";

/// The file beside the packs of a copy that has the name and the length of each, one on a line. A pack that is missing or cut
/// short shows no damage by itself.
pub(super) const LENGTHS: &str = "pack-lengths";

const LOG_EVERY: Duration = Duration::from_secs(5);

/// How often a copy that has not ended is checked for a hanging source, and how much is read for that.
const PROBE_EVERY: Duration = Duration::from_secs(2);
const PROBE_BYTES: u64 = 4 << 20;

const SALVAGE_BYTES: usize = 16 << 10;

/// So many lengths are read within one time limit. Each may cost a seek.
const LENGTHS_AT_ONCE: usize = 128;

/// Copies the content of the node in the folder `from` to the new or empty folder `to`, which a node can then open. The
/// copy has every block that was stored at the start and is not collected meanwhile. Returns its size in bytes. Blocks.
///
/// # Errors
/// When `to` is not empty, or a disk fails. If that is one of the node, all that can be read is copied first.
pub fn back_up(from: &Path, to: &Path) -> Result<u64> {
    let node = from;
    let from = from.join(PACKS_FOLDER);
    let partial = to.join(PARTIAL);
    // Nothing is created if there is no node.
    fs::read_dir(&from).map_err(|error| file_failed(&from, &error))?;
    let mut disks = find_disks(node)?;
    if fs::read_dir(to).is_ok_and(|mut entries| entries.next().is_some()) {
        let cause = format!("{} is not empty: name a new folder for each backup", to.display());
        return Err(IpfsError::Storage { cause });
    }
    cluster_runtime::make_private_folder(&partial).map_err(|error| file_failed(&partial, &error))?;
    // An empty stamp proves nothing, and replaces that of any folder which the copy is restored into.
    let stamp = partial.join(stamp_file::NAME);
    File::create(&stamp).map_err(|error| file_failed(&stamp, &error))?;
    // First, because its blocks move to the packs.
    let log = disks.copy(&from.join(put_log::NAME), &partial.join(put_log::NAME))?;
    let mut copied = BTreeMap::new();
    let mut logged = OncePer::after(LOG_EVERY, Instant::now());
    loop {
        let listed = disks.list_until_stable();
        let mut has_vanished = false;
        for (done, (&number, (path, length))) in listed.iter().enumerate() {
            if copied.get(&number) != Some(length) {
                match disks.copy(path, &pack_file::path(&partial, number))? {
                    Some(length) => _ = copied.insert(number, length),
                    None => has_vanished = true,
                }
            }
            if logged.due(Instant::now()).is_some() {
                tracing::info!(target: "node", done = done + 1, of = listed.len(), "copying the packs");
            }
        }
        if !has_vanished {
            break;
        }
    }
    let lengths = to.join(LENGTHS);
    note_lengths(&partial, &lengths).map_err(|error| file_failed(&lengths, &error))?;
    let finished = File::open(&partial)
        .and_then(|folder| folder.sync_all())
        .and_then(|()| fs::rename(&partial, to.join(PACKS_FOLDER)))
        .and_then(|()| cluster_runtime::sync_parent(&partial));
    finished.map_err(|error| file_failed(&partial, &error))?;
    let left =
        Vec::from_iter(disks.missing.iter().map(|(disk, cause)| format!("{} ({cause})", disk.display())))
            .join(", ");
    if !left.is_empty() {
        return Err(IpfsError::Storage {
            cause: format!("the backup has everything else, but lacks what cannot be read of {left}"),
        });
    }
    Ok(copied.values().chain(&log).sum())
}

/// Writes the [`LENGTHS`] of the files in `folder` to `list`.
fn note_lengths(folder: &Path, list: &Path) -> io::Result<()> {
    let mut lines = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        lines.push(format!("{} {}\n", entry.file_name().to_string_lossy(), entry.metadata()?.len()));
    }
    lines.sort_unstable();
    cluster_runtime::replace_file(list, cluster_runtime::READABLE, lines.concat().as_bytes())
}

impl FoundDisks {
    /// One listing can miss both a pack that is deleted meanwhile and the new pack that has its blocks.
    fn list_until_stable(&mut self) -> BTreeMap<u64, (PathBuf, u64)> {
        let mut before = None;
        loop {
            let mut now = BTreeMap::new();
            self.present.retain(|disk| {
                let listed = list(&disk.join(PACKS_FOLDER), &mut now);
                listed.map_err(|error| self.missing.push((disk.clone(), error.to_string()))).is_ok()
            });
            if before.is_some_and(|before: BTreeMap<_, _>| now.keys().eq(before.keys())) {
                return now;
            }
            before = Some(now);
        }
    }

    /// Copies a file and returns its length; `None` if it is gone. One that cannot be read in full is noted as missing, or
    /// its whole disk if that hangs.
    fn copy(&mut self, from: &Path, to: &Path) -> Result<Option<u64>> {
        let disk = from.ancestors().nth(2).unwrap_or(from);
        if !self.present.iter().any(|other| other == disk)
            || self.missing.iter().any(|(file, _)| file == from)
        {
            return Ok(Some(0));
        }
        let paths = [from, to].map(Path::to_owned);
        let (sender, result) = mpsc::channel();
        std::thread::spawn(move || sender.send(copy(&paths[0], &paths[1])));
        loop {
            match result.recv_timeout(PROBE_EVERY) {
                Ok(Ok(Copied::Whole(length))) => return Ok(Some(length)),
                Ok(Ok(Copied::Gone)) => return Ok(None),
                Ok(Ok(Copied::InPart(error))) => {
                    break self.missing.push((from.to_owned(), error.to_string()));
                }
                Ok(Err(error)) => {
                    let cause = format!("cannot copy {} to {}: {error}", from.display(), to.display());
                    return Err(IpfsError::Storage { cause });
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(error) => return Err(super::failed(error)),
            }
            // The target may be the slow one.
            let source = from.to_owned();
            let done = to.metadata().map_or(0, |file| file.len());
            if let Err(error) = unless_hanging(move || Ok(probe(&source, done))) {
                self.present.retain(|other| other != disk);
                break self.missing.push((disk.to_owned(), error.to_string()));
            }
        }
        Ok(Some(0))
    }
}

/// Adds the path and the length of each pack in `folder` to `packs`.
fn list(folder: &Path, packs: &mut BTreeMap<u64, (PathBuf, u64)>) -> io::Result<()> {
    let path = folder.to_owned();
    for numbers in unless_hanging(move || pack_file::numbers(&path))?.chunks(LENGTHS_AT_ONCE) {
        let path = folder.to_owned();
        let numbers = numbers.to_vec();
        let lengths = unless_hanging(move || Ok(pack_file::lengths(&path, numbers)))?;
        packs.extend(
            lengths.into_iter().map(|(number, length)| (number, (pack_file::path(folder, number), length))),
        );
    }
    Ok(())
}

fn probe(path: &Path, offset: u64) -> io::Result<u64> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(offset))?;
    io::copy(&mut file.take(PROBE_BYTES), &mut io::sink())
}

enum Copied {
    Whole(u64),
    InPart(io::Error),
    Gone,
}

/// Fails only for the target.
fn copy(from: &Path, to: &Path) -> io::Result<Copied> {
    let (found, mut source) = match File::open(from).and_then(|file| Ok((file.metadata()?, file))) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Copied::Gone),
        Err(error) => return Ok(Copied::InPart(error)),
        Ok(opened) => opened,
    };
    let mut copy = File::create(to)?;
    let copied = io::copy(&mut source, &mut copy)
        .map(Copied::Whole)
        .or_else(|_| salvage(&source, &copy, found.len()))?;
    copy.sync_all().map(|()| copied)
}

/// Goes on with a copy that has failed, and leaves out the bad sectors. The blocks after them are found again.
fn salvage(source: &File, copy: &File, length: u64) -> io::Result<Copied> {
    let mut buffer = vec![0; SALVAGE_BYTES];
    let mut copied = Copied::Whole(length);
    for offset in (copy.metadata()?.len()..length).step_by(SALVAGE_BYTES) {
        let piece = &mut buffer[..(length - offset).min(SALVAGE_BYTES as u64) as usize];
        match source.read_exact_at(piece, offset) {
            Ok(()) => copy.write_all_at(piece, offset)?,
            Err(error) => {
                copy.set_len(offset + piece.len() as u64)?;
                copied = Copied::InPart(error);
            }
        }
    }
    Ok(copied)
}
