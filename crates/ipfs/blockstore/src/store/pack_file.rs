//! The bytes of a pack: one record after the other, each with a header, a multihash and a block
//! (reference/embedded-node.md#files).

use super::disk::{Disk, Io, is_shortage};
use super::{Result, file_failed, rows::Location};
use bytes::Bytes;
use rustix::{
    buffer::spare_capacity,
    io::{Errno, pread, retry_on_intr},
};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};
use std::{io::Write, os::unix::fs::MetadataExt, sync::Arc};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Length of the multihash (1 byte), length of the block (4 bytes), checksum of both (8 bytes).
pub(super) const HEADER: usize = 13;

/// Small records are written together, in pieces of this size.
const BUFFER: usize = 128 * 1024;

const SUFFIX: &str = ".pack";

pub(super) fn path(folder: &Path, pack: u64) -> PathBuf {
    folder.join(format!("{pack:08}{SUFFIX}"))
}

/// Returns the numbers of the packs in `folder`.
pub(super) fn numbers(folder: &Path) -> io::Result<Vec<u64>> {
    let number = |entry: fs::DirEntry| entry.file_name().to_str()?.strip_suffix(SUFFIX)?.parse().ok();
    fs::read_dir(folder)?.filter_map(|entry| entry.map(number).transpose()).collect()
}

/// Returns the lengths of those of the packs that exist. One whose length cannot be read counts as empty, so that it is verified.
pub(super) fn lengths(folder: &Path, numbers: Vec<u64>) -> BTreeMap<u64, u64> {
    let length = |number| match fs::metadata(path(folder, number)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        found => Some((number, found.map_or(0, |file| file.len()))),
    };
    numbers.into_iter().filter_map(length).collect()
}

/// Returns a number that changes when a file in `folder` is created or deleted, and when the folder is copied.
pub(super) fn folder_version(folder: &Path) -> io::Result<u64> {
    fs::metadata(folder)
        .map(|found| (found.ctime().cast_unsigned() << 30) | found.ctime_nsec().cast_unsigned())
}

/// Appends to a pack that is `length` bytes long, and syncs it. No file stays open, so that a disk can be unmounted.
pub(super) fn append(path: &Path, length: u64, pieces: &[Bytes]) -> io::Result<()> {
    let file = File::options().append(true).open(path)?;
    if file.metadata()?.len() != length {
        return Err(io::Error::other("something else has changed its length"));
    }
    let mut out = io::BufWriter::with_capacity(BUFFER, &file);
    pieces.iter().try_for_each(|piece| out.write_all(piece))?;
    out.flush().and_then(|()| file.sync_data())
}

/// Returns the length of the record of a block of `length` bytes.
pub(super) fn record_length(key: &[u8], length: u64) -> u64 {
    (HEADER + key.len()) as u64 + length
}

/// Returns the part of a record that comes before the block.
pub(super) fn head(key: &[u8], block: &[u8]) -> Vec<u8> {
    let checksum = xxh3_64_with_seed(block, xxh3_64(key));
    [&[key.len() as u8][..], &(block.len() as u32).to_le_bytes(), &checksum.to_le_bytes(), key].concat()
}

/// Reads a block; `None` if the pack is gone, or does not hold the block intact at `location`.
pub(super) fn read(
    disk: &Arc<Disk>,
    kind: Io,
    key: &[u8],
    Location { pack, offset, length, .. }: Location,
) -> Result<Option<Bytes>> {
    let length = record_length(key, length);
    let key = key.to_vec();
    let read = disk.run(kind, move |disk| {
        let file = File::open(path(&disk.packs, pack))?;
        let prefetch = disk.state.lock().prefetch.clone();
        let record = prefetch
            .around(&file, pack, offset..offset + length, || read_range(&file, offset, length as usize))?;
        block_in(record, &key).ok_or(io::ErrorKind::InvalidData.into())
    });
    match read {
        Err(error) if is_damage(&error) || disk.id().is_none() => Ok(None),
        // Such as a stale handle. A missing permission says nothing about the block, and the operator must see it.
        Err(error)
            if error.raw_os_error().is_some()
                && !is_shortage(&error)
                && error.kind() != io::ErrorKind::PermissionDenied =>
        {
            Ok(None)
        }
        read => read.map(Some).map_err(|error| file_failed(&path(&disk.packs, pack), &error)),
    }
}

/// Returns the block of a whole record, if that is intact and has this `key`.
pub(super) fn block_in(record: Vec<u8>, key: &[u8]) -> Option<Bytes> {
    let (stored_head, block) = record.split_at_checked(HEADER + key.len())?;
    (stored_head == head(key, block)).then(|| Bytes::from(record).slice(HEADER + key.len()..))
}

/// Unlike `read_exact_at`, this needs no buffer that was filled with zeros first.
fn read_range(file: &File, offset: u64, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(length);
    while bytes.len() < length {
        let at = offset + bytes.len() as u64;
        if retry_on_intr(|| pread(file, spare_capacity(&mut bytes), at))? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    bytes.truncate(length);
    Ok(bytes)
}

/// Tells lost data from failures that will pass, such as too many open files.
pub(super) fn is_damage(error: &io::Error) -> bool {
    // ext4 and XFS report damaged metadata so.
    #[cfg(target_os = "linux")]
    if Errno::from_io_error(error) == Some(Errno::UCLEAN) {
        return true;
    }
    matches!(
        error.kind(),
        io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData
    ) || matches!(Errno::from_io_error(error), Some(Errno::IO | Errno::BADMSG))
}

/// Reads the multihashes of the records at `offsets`, as far as they can be read. They are not checked.
pub(super) fn keys(folder: &Path, pack: u64, offsets: impl Iterator<Item = u64>) -> Vec<Vec<u8>> {
    let Ok(file) = File::open(path(folder, pack)) else { return Vec::new() };
    let mut head = [0; HEADER + u8::MAX as usize];
    let key = |offset| {
        let length = file.read_at(&mut head, offset).ok()?;
        head[..length].get(HEADER..HEADER + usize::from(head[0])).map(<[u8]>::to_vec)
    };
    offsets.filter_map(key).collect()
}
