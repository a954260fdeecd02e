//! The bytes of a pack: one record after the other, each with a header, a multihash and a block
//! (reference/embedded-node.md#files).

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
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Length of the multihash (1 byte), length of the block (4 bytes), checksum of both (8 bytes).
pub(super) const HEADER: usize = 13;

const SUFFIX: &str = ".pack";

pub(super) fn path(folder: &Path, pack: u64) -> PathBuf {
    folder.join(format!("{pack:08}{SUFFIX}"))
}

/// Returns the number and the length of each pack in `folder`.
pub(super) fn list(folder: &Path) -> Result<BTreeMap<u64, u64>> {
    let list = || {
        let mut packs = BTreeMap::new();
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            if let Some(number) =
                entry.file_name().to_str().and_then(|name| name.strip_suffix(SUFFIX)?.parse().ok())
            {
                match fs::metadata(entry.path()) {
                    Ok(metadata) => _ = packs.insert(number, metadata.len()),
                    // A backup lists the packs while the node deletes some.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(packs)
    };
    list().map_err(|error| file_failed(folder, &error))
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
pub(super) fn read(folder: &Path, key: &[u8], location: Location) -> Result<Option<Bytes>> {
    let path = path(folder, location.pack);
    let length = record_length(key, location.length) as usize;
    match File::open(&path).and_then(|file| read_range(&file, location.offset, length)) {
        Ok(record) => {
            let (stored_head, block) = record.split_at(HEADER + key.len());
            let is_intact = stored_head == head(key, block);
            Ok(is_intact.then(|| Bytes::from(record).slice(HEADER + key.len()..)))
        }
        Err(error) if is_damage(&error) => Ok(None),
        Err(error) => Err(file_failed(&path, &error)),
    }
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
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof)
        || matches!(Errno::from_io_error(error), Some(Errno::IO | Errno::UCLEAN | Errno::BADMSG))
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
