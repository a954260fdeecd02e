//! Writes files, folders and symlinks.
//!
//! Nothing can land outside the target: a name is one plain part of a path, each entry is created anew and never
//! opened, and a folder is entered only after it was made here. So no path leads through a symlink.

use super::{
    attributes::{RUNS_AS_OWNER, apply},
    blocks::{AT_ONCE, Blocks},
    cannot_write, failed,
    read_ahead::{ReadAhead, Window},
};
use crate::failure::Failure;
use bytes::Bytes;
use cluster_unixfs::{
    Attributes, Link, LongCid,
    read::{Content, FileReader, FolderReader, Inspected, Step, inspect},
};
use futures_util::future::try_join_all;
use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
    fs::{self, File},
    io::Write,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    sync::Arc,
};

/// The most bytes in one write. For longer ones, Linux takes large runs of unused memory, which a virtual machine must first
/// get from its host: that can make writing four times as slow.
const WRITE: usize = 64 << 10;

/// Something to fetch.
#[derive(Clone)]
pub(super) struct Entry {
    pub(super) cid: LongCid,
    /// Where it is written.
    pub(super) staged: PathBuf,
    /// Where it will be in the end.
    pub(super) path: PathBuf,
}

/// What is left to do or to say when all is written.
#[derive(Default)]
pub(super) struct Tree {
    /// Each before those in it. They get their permissions last, because those may forbid writing.
    folders: Vec<(PathBuf, Attributes)>,
    /// The first entry that has not got its attributes, and why.
    refused: Option<String>,
    /// The first file that has lost set-user-ID or set-group-ID.
    disarmed: Option<PathBuf>,
}

impl Tree {
    pub(super) async fn write(&mut self, blocks: &Arc<Blocks>, mut open: Vec<Entry>) -> Result<(), Failure> {
        let mut first_blocks = ReadAhead::new(blocks, Window::ENTRIES);
        while !open.is_empty() {
            let (mut next, mut firsts) = (Vec::new(), Vec::new());
            while next.len() < AT_ONCE
                && let Some(entry) = open.pop()
            {
                firsts.push(first_blocks.take(entry.cid, open.iter().rev().map(|later| later.cid)).await?);
                next.push(entry);
            }
            let window = if next.len() == 1 { Window::ALONE } else { Window::SHARED };
            let writing =
                next.iter().zip(firsts).map(|(entry, first)| write_entry(blocks, window, entry, first));
            let written = try_join_all(writing).await?;
            for (entry, (inspected, below)) in next.iter().zip(written) {
                self.on_written(entry, inspected);
                open.extend(below);
            }
        }
        Ok(())
    }

    fn on_written(&mut self, entry: &Entry, Inspected { content, attributes }: Inspected) {
        let Attributes { mode, mtime } = attributes;
        let for_now = match content {
            Content::Symlink(_) => Attributes { mode: None, mtime },
            Content::File(_) => {
                if mode.is_some_and(|mode| mode & RUNS_AS_OWNER != 0) {
                    self.disarmed.get_or_insert_with(|| entry.path.clone());
                }
                Attributes { mode: mode.map(|mode| mode & !RUNS_AS_OWNER), mtime }
            }
            Content::Folder => {
                self.folders.extend((!attributes.is_empty()).then(|| (entry.path.clone(), attributes)));
                Attributes { mode: mode.filter(|mode| *mode != 0).map(|mode| mode | 0o700), mtime: None }
            }
        };
        self.apply(for_now, &entry.staged, &entry.path);
    }

    /// Some file systems have no permissions, and a folder that existed may be somebody else's. The content is whole anyway.
    fn apply(&mut self, attributes: Attributes, at: &Path, shown: &Path) {
        if let Err(error) = apply(attributes, at) {
            self.refused.get_or_insert_with(|| format!("{}: {error}", shown.display()));
        }
    }

    /// Gives the new folders, and then those that were `filled`, their attributes. Returns warnings.
    pub(super) fn finish(mut self, filled: &[(PathBuf, Attributes)]) -> Vec<String> {
        for (path, attributes) in filled.iter().chain(&std::mem::take(&mut self.folders)).rev() {
            self.apply(*attributes, path, path);
        }
        let refused = self
            .refused
            .map(|first| format!("warning: not all permissions and times could be set, such as of {first}"));
        let disarmed = self.disarmed.map(|first| {
            format!("warning: files do not get set-user-ID or set-group-ID back, such as {}", first.display())
        });
        refused.into_iter().chain(disarmed).collect()
    }
}

/// Writes the bytes of a file.
pub(super) async fn write_content(
    blocks: &Arc<Blocks>,
    cid: LongCid,
    out: &mut dyn Write,
) -> Result<(), Failure> {
    copy_file(ReadAhead::new(blocks, Window::ALONE), &cid, blocks.get(cid).await?, out).await
}

/// Fetches the first block of an entry.
pub(super) async fn open(blocks: &Arc<Blocks>, cid: &LongCid) -> Result<(Inspected, Bytes), Failure> {
    let block = blocks.get(*cid).await?;
    Ok((as_entry(cid, &block)?, block))
}

fn as_entry(cid: &LongCid, block: &Bytes) -> Result<Inspected, Failure> {
    inspect(cid, block).map_err(|error| failed(format!("{error}. --car takes any content")))
}

/// Writes one entry. Also returns what is in it, if it is a folder.
async fn write_entry(
    blocks: &Arc<Blocks>,
    window: Window,
    Entry { cid, staged, path }: &Entry,
    block: Bytes,
) -> Result<(Inspected, Vec<Entry>), Failure> {
    let (inspected, mut below) = (as_entry(cid, &block)?, Vec::new());
    match &inspected.content {
        Content::Symlink(target) => {
            std::os::unix::fs::symlink(OsStr::from_bytes(target), staged).map_err(cannot_write(path))?;
        }
        Content::File(_) => {
            let mut file = File::create_new(staged).map_err(cannot_write(path))?;
            copy_file(ReadAhead::new(blocks, window), cid, block, &mut file).await.map_err(|failure| {
                match failure {
                    Failure::Output(error) => cannot_write(path)(error),
                    other => other,
                }
            })?;
        }
        Content::Folder => {
            fs::create_dir(staged).map_err(cannot_write(path))?;
            let entries = list(blocks, cid, block).await?.into_iter();
            below.extend(entries.map(|(name, link)| Entry {
                cid: link.cid,
                staged: staged.join(&name),
                path: path.join(name),
            }));
        }
    }
    Ok((inspected, below))
}

pub(super) async fn list(
    blocks: &Arc<Blocks>,
    cid: &LongCid,
    block: Bytes,
) -> Result<BTreeMap<OsString, Link>, Failure> {
    let (mut reader, mut entries) = (FolderReader::new(cid), BTreeMap::new());
    reader.supply(block).map_err(failed)?;
    loop {
        match reader.step().map_err(failed)? {
            Step::Need(cid) => reader.supply(blocks.get(cid).await?).map_err(failed)?,
            Step::Ready(entry) => {
                let name = OsStr::from_bytes(&entry.name);
                let problem = if matches!(&entry.name[..], b"" | b"." | b"..") || entry.name.contains(&b'/') {
                    "which is no file name"
                } else if entries.insert(name.to_owned(), entry.link).is_some() {
                    "which exists twice"
                } else {
                    continue;
                };
                return Err(failed(format!(
                    "the folder {cid} has an entry {name:?}, {problem}. --car takes any content"
                )));
            }
            Step::End => return Ok(entries),
        }
    }
}

async fn copy_file(
    mut blocks: ReadAhead,
    cid: &LongCid,
    root: Bytes,
    out: &mut dyn Write,
) -> Result<(), Failure> {
    let mut reader = FileReader::new(cid, ..);
    reader.supply(root).map_err(failed)?;
    loop {
        match reader.step().map_err(failed)? {
            Step::Need(cid) => {
                let block = blocks.take(cid, reader.ahead().skip(1)).await?;
                reader.supply(block).map_err(failed)?;
            }
            Step::Ready(bytes) => bytes.chunks(WRITE).try_for_each(|piece| out.write_all(piece))?,
            Step::End => return Ok(()),
        }
    }
}
