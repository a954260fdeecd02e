//! Writes files, folders and symlinks.
//!
//! Nothing can land outside the target: a name is one plain part of a path, each entry is created anew and never
//! opened, and a folder is entered only after it was made here. So no path leads through a symlink.

use super::{
    blocks::{Blocks, InOrder},
    cannot_write, failed,
};
use crate::{failure::Failure, platform};
use bytes::Bytes;
use cluster_fetch::DagScope;
use cluster_unixfs::{
    Attributes, Link, LongCid,
    read::{Content, FileReader, FolderReader, Inspected, Step, inspect},
};
use std::collections::HashSet;
use std::{
    ffi::OsString,
    fs::{self, File},
    io::Write,
    path::{Path, PathBuf},
};

/// The most bytes in one write. For longer ones, Linux takes large runs of unused memory, which a virtual machine must first
/// get from its host: that can make writing four times as slow.
const WRITE: usize = 64 << 10;

/// Set-user-ID and set-group-ID. A file that anybody may have added must not run with the rights of who fetched it.
const RUNS_AS_OWNER: u32 = 0o6000;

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
    pub(super) async fn write(&mut self, blocks: &Blocks, roots: Vec<Entry>) -> Result<(), Failure> {
        let blocks = &mut blocks.of_files(&Vec::from_iter(roots.iter().map(|entry| entry.cid))).await;
        for root in roots {
            // The open folders, the innermost last.
            let mut open = Vec::from_iter(self.write_entry(blocks, root).await?);
            while let Some((folder, listing)) = open.last_mut() {
                let Some((name, link)) = listing.next(blocks).await? else {
                    open.pop();
                    continue;
                };
                let entry =
                    Entry { cid: link.cid, staged: folder.staged.join(&name), path: folder.path.join(name) };
                open.extend(self.write_entry(blocks, entry).await?);
            }
        }
        Ok(())
    }

    /// Writes one entry. Returns it with what is in it, if it is a folder.
    async fn write_entry(
        &mut self,
        blocks: &mut InOrder<'_>,
        entry: Entry,
    ) -> Result<Option<(Entry, Listing)>, Failure> {
        let Entry { cid, staged, path } = &entry;
        let block = blocks.get(*cid).await?;
        let (inspected, mut listing) = (as_entry(cid, &block)?, None);
        match &inspected.content {
            Content::Symlink(target) => {
                platform::symlink(target, staged).map_err(cannot_write(path))?;
            }
            Content::File(_) => {
                let mut file = File::create_new(staged).map_err(cannot_write(path))?;
                copy_file(blocks, cid, block, &mut file).await.map_err(|failure| match failure {
                    Failure::Output(error) => cannot_write(path)(error),
                    other => other,
                })?;
            }
            Content::Folder => {
                fs::create_dir(staged).map_err(cannot_write(path))?;
                listing = Some(Listing::new(*cid, block)?);
            }
        }
        self.on_written(&entry, inspected);
        Ok(listing.map(|listing| (entry, listing)))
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
    fn apply(&mut self, Attributes { mode, mtime }: Attributes, at: &Path, shown: &Path) {
        let set_mode =
            |()| mode.filter(|mode| *mode != 0).map_or(Ok(()), |mode| platform::set_mode(at, mode));
        if let Err(error) = mtime.map_or(Ok(()), |time| platform::set_mtime(at, time)).and_then(set_mode) {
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
pub(super) async fn write_content(blocks: &Blocks, cid: LongCid, out: &mut dyn Write) -> Result<(), Failure> {
    let blocks = &mut blocks.of_files(&[cid]).await;
    let root = blocks.get(cid).await?;
    copy_file(blocks, &cid, root, out).await
}

/// Fetches the first block of an entry.
pub(super) async fn open(blocks: &Blocks, cid: &LongCid) -> Result<Inspected, Failure> {
    as_entry(cid, &blocks.get(*cid).await?)
}

fn as_entry(cid: &LongCid, block: &Bytes) -> Result<Inspected, Failure> {
    inspect(cid, block).map_err(|error| failed(format!("{error}. --car takes any content")))
}

pub(super) async fn list(blocks: &Blocks, cid: &LongCid) -> Result<Vec<(OsString, Link)>, Failure> {
    let shards = &mut blocks.below(&[*cid], DagScope::Shards);
    let (mut listing, mut entries) = (Listing::new(*cid, shards.get(*cid).await?)?, Vec::new());
    while let Some(entry) = listing.next(shards).await? {
        entries.push(entry);
    }
    Ok(entries)
}

/// Lists a folder, and refuses names that could lead elsewhere.
struct Listing {
    cid: LongCid,
    reader: FolderReader,
    names: HashSet<OsString>,
}

impl Listing {
    fn new(cid: LongCid, block: Bytes) -> Result<Self, Failure> {
        let mut reader = FolderReader::new(&cid);
        reader.supply(block).map_err(failed)?;
        Ok(Self { cid, reader, names: HashSet::new() })
    }

    async fn next(&mut self, blocks: &mut InOrder<'_>) -> Result<Option<(OsString, Link)>, Failure> {
        let entry = loop {
            match self.reader.step().map_err(failed)? {
                Step::Need(cid) => self.reader.supply(blocks.get(cid).await?).map_err(failed)?,
                Step::Ready(entry) => break entry,
                Step::End => return Ok(None),
            }
        };
        let problem = match platform::file_name(&entry.name) {
            Some(name) if !matches!(&entry.name[..], b"" | b"." | b"..") => {
                match self.names.insert(name.to_owned()) {
                    true => return Ok(Some((name.to_owned(), entry.link))),
                    false => "which exists twice",
                }
            }
            _ => "which is no file name",
        };
        Err(failed(format!(
            "the folder {} has an entry {:?}, {problem}. --car takes any content",
            self.cid,
            String::from_utf8_lossy(&entry.name)
        )))
    }
}

async fn copy_file(
    blocks: &mut InOrder<'_>,
    cid: &LongCid,
    root: Bytes,
    out: &mut dyn Write,
) -> Result<(), Failure> {
    let mut reader = FileReader::new(cid, ..);
    reader.supply(root).map_err(failed)?;
    loop {
        match reader.step().map_err(failed)? {
            Step::Need(cid) => reader.supply(blocks.get(cid).await?).map_err(failed)?,
            Step::Ready(bytes) => bytes.chunks(WRITE).try_for_each(|piece| out.write_all(piece))?,
            Step::End => return Ok(()),
        }
    }
}
