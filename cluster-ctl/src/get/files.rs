//! Writes files, folders and symlinks.
//!
//! Nothing can land outside the target: a name is one plain part of a path, each entry is created anew and never
//! opened, and a folder is entered only after it was made here. So no path leads through a symlink.

use super::{
    blocks::{AT_ONCE, Blocks},
    cannot_write, failed,
};
use crate::failure::Failure;
use bytes::Bytes;
use cluster_unixfs::{
    Attributes, LongCid,
    read::{Content, FileReader, FolderReader, Inspected, Step, inspect},
};
use futures_util::future::try_join_all;
use std::{
    collections::HashMap,
    ffi::OsStr,
    fs::{self, File, Permissions},
    io::{self, Write},
    os::unix::{ffi::OsStrExt, fs::PermissionsExt},
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

type Entry = (LongCid, PathBuf);

pub(super) async fn write_tree(blocks: &Blocks<'_>, root: LongCid, path: &Path) -> Result<(), Failure> {
    let mut open = vec![(root, path.to_owned())];
    while !open.is_empty() {
        let next = open.split_off(open.len().saturating_sub(AT_ONCE));
        open.extend(
            try_join_all(next.iter().map(|entry| write_entry(blocks, entry))).await?.into_iter().flatten(),
        );
    }
    Ok(())
}

/// Writes the bytes of a file.
pub(super) async fn write_content(
    blocks: &Blocks<'_>,
    cid: LongCid,
    out: &mut dyn Write,
) -> Result<(), Failure> {
    copy_file(blocks, &cid, blocks.get(cid).await?, out).await
}

/// Writes one entry. Returns what is in it, if it is a folder.
async fn write_entry(blocks: &Blocks<'_>, (cid, path): &Entry) -> Result<Vec<Entry>, Failure> {
    let block = blocks.get(*cid).await?;
    let Inspected { content, attributes } =
        inspect(cid, &block).map_err(|error| failed(format!("{error}. --car takes any content")))?;
    match content {
        Content::Symlink(target) => {
            std::os::unix::fs::symlink(OsStr::from_bytes(&target), path).map_err(cannot_write(path))?;
        }
        Content::File(_) => {
            let mut file = File::create_new(path).map_err(cannot_write(path))?;
            copy_file(blocks, cid, block, &mut file).await?;
            apply(attributes, &file).map_err(cannot_write(path))?;
        }
        Content::Folder => {
            fs::create_dir(path).map_err(cannot_write(path))?;
            return list(blocks, cid, block, path).await;
        }
    }
    Ok(Vec::new())
}

async fn list(blocks: &Blocks<'_>, cid: &LongCid, block: Bytes, path: &Path) -> Result<Vec<Entry>, Failure> {
    let (mut reader, mut entries) = (FolderReader::new(cid), Vec::new());
    reader.supply(block).map_err(failed)?;
    loop {
        match reader.step().map_err(failed)? {
            Step::Need(cid) => reader.supply(blocks.get(cid).await?).map_err(failed)?,
            Step::Ready(entry)
                if matches!(&entry.name[..], b"" | b"." | b"..") || entry.name.contains(&b'/') =>
            {
                let name = String::from_utf8_lossy(&entry.name);
                return Err(failed(format!(
                    "the folder {cid} has an entry {name:?}, which is no file name. --car takes any content"
                )));
            }
            Step::Ready(entry) => entries.push((entry.link.cid, path.join(OsStr::from_bytes(&entry.name)))),
            Step::End => return Ok(entries),
        }
    }
}

async fn copy_file(
    blocks: &Blocks<'_>,
    cid: &LongCid,
    root: Bytes,
    out: &mut dyn Write,
) -> Result<(), Failure> {
    let mut fetched = HashMap::from([(*cid, root)]);
    let mut reader = FileReader::new(cid, ..);
    loop {
        match reader.step().map_err(failed)? {
            Step::Need(cid) => {
                let block = blocks.take(cid, reader.ahead(), &mut fetched).await?;
                reader.supply(block).map_err(failed)?;
            }
            Step::Ready(bytes) => out.write_all(&bytes)?,
            Step::End => return Ok(()),
        }
    }
}

/// Sets the stored time and permissions, but never set-user-ID or the like.
fn apply(Attributes { mode, mtime }: Attributes, file: &File) -> io::Result<()> {
    let seconds = mtime.and_then(|time| u64::try_from(time.seconds).ok());
    let time = seconds.and_then(|seconds| UNIX_EPOCH.checked_add(Duration::from_secs(seconds)));
    time.map_or(Ok(()), |time| file.set_modified(time))?;
    mode.filter(|mode| *mode != 0)
        .map_or(Ok(()), |mode| file.set_permissions(Permissions::from_mode(mode & 0o777)))
}
