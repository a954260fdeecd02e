//! Writes files, folders and symlinks.
//!
//! Nothing can land outside the target: a name is one plain part of a path, and each entry is created anew, unless an earlier
//! run has left an ordinary file or a folder of exactly that name. So no path leads through a symlink.

use super::{
    DownloadError, DownloadEvent,
    blocks::Blocks,
    cannot_write,
    in_order::InOrder,
    journal::Journal,
    malformed,
    staged_file::{Destination, StagedFile, remove},
    writing_to,
};
use crate::{platform, transfer::Events};
use bytes::Bytes;
use cluster_fetch::DagScope;
use cluster_unixfs::{
    Attributes, Link, LongCid,
    read::{Content, FileReader, FolderReader, Inspected, Step, inspect},
};
use std::collections::HashSet;
use std::{
    ffi::OsString,
    fs, io,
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

/// A folder that is being written.
struct OpenFolder {
    entry: Entry,
    listing: Listing,
    /// The names that an earlier run has left in it, and that were not listed yet.
    earlier: HashSet<OsString>,
}

/// What is left to do or to say when all is written.
#[derive(Default)]
pub(super) struct Tree {
    /// Each before those in it. They get their permissions last, because those may forbid writing.
    folders: Vec<(PathBuf, Attributes)>,
    /// The first entry that has not got its attributes, and why.
    refused: Option<DownloadEvent>,
    /// The first file that has lost set-user-ID or set-group-ID.
    disarmed: Option<PathBuf>,
}

impl Tree {
    pub(super) async fn write(
        &mut self,
        blocks: &Blocks,
        roots: Vec<Entry>,
        journal: Option<Journal>,
    ) -> Result<(), DownloadError> {
        let cids = Vec::from_iter(roots.iter().map(|entry| entry.cid));
        let mut blocks = InOrder::new(blocks, &cids, DagScope::Files, journal);
        for root in roots {
            let is_taken = root.staged.symlink_metadata().is_ok();
            // The innermost is last.
            let mut open = Vec::from_iter(self.write_entry(&mut blocks, root, is_taken).await?);
            while let Some(OpenFolder { entry: folder, listing, earlier }) = open.last_mut() {
                let Some((name, link)) = listing.next(&mut blocks).await? else {
                    let mut strays = earlier.iter().map(|name| folder.staged.join(name));
                    strays.try_for_each(|stray| remove(&stray).map_err(cannot_write(&stray)))?;
                    open.pop();
                    continue;
                };
                let is_taken = earlier.remove(&name);
                let entry =
                    Entry { cid: link.cid, staged: folder.staged.join(&name), path: folder.path.join(name) };
                open.extend(self.write_entry(&mut blocks, entry, is_taken).await?);
            }
        }
        blocks.finish()
    }

    /// Writes one entry, at whose path an earlier run has left something if it `is_taken`. Returns it if it is a folder.
    async fn write_entry(
        &mut self,
        blocks: &mut InOrder<'_>,
        entry: Entry,
        is_taken: bool,
    ) -> Result<Option<OpenFolder>, DownloadError> {
        let Entry { cid, staged, path } = &entry;
        let mut file = StagedFile::new(staged, is_taken);
        let block = blocks.get_for(*cid, &mut file).await?;
        let inspected = as_entry(cid, &block)?;
        let mut opened = None;
        match &inspected.content {
            Content::Symlink(target) => {
                let cleared = if is_taken { remove(staged) } else { Ok(()) };
                cleared.and_then(|()| platform::symlink(target, staged)).map_err(cannot_write(path))?;
            }
            Content::File(_) => {
                file.create().map_err(cannot_write(path))?;
                copy_file(blocks, cid, block, &mut file).await.map_err(writing_to(path))?;
                file.finish().map_err(cannot_write(path))?;
            }
            Content::Folder => {
                let earlier = open_folder(staged, is_taken).map_err(cannot_write(path))?;
                opened =
                    Some(OpenFolder { entry: entry.clone(), listing: Listing::new(*cid, block)?, earlier });
            }
        }
        self.on_written(&entry, inspected);
        Ok(opened)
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
            self.refused
                .get_or_insert_with(|| DownloadEvent::AttributesRefused { path: shown.to_owned(), error });
        }
    }

    /// Gives the new folders, and then those that were `filled`, their attributes. Reports those that were not set.
    pub(super) fn finish(mut self, filled: &[(PathBuf, Attributes)], events: &Events<DownloadEvent>) {
        for (path, attributes) in filled.iter().chain(&std::mem::take(&mut self.folders)).rev() {
            self.apply(*attributes, path, path);
        }
        let disarmed = self.disarmed.map(DownloadEvent::SetIdDropped);
        self.refused.into_iter().chain(disarmed).for_each(|event| events.send(event));
    }
}

/// Makes a folder, unless an earlier run has. Returns the names in it.
fn open_folder(path: &Path, is_taken: bool) -> io::Result<HashSet<OsString>> {
    if is_taken {
        if path.symlink_metadata()?.is_dir() {
            return fs::read_dir(path)?.map(|found| Ok(found?.file_name())).collect();
        }
        remove(path)?;
    }
    fs::create_dir(path).map(|()| HashSet::new())
}

/// Writes the bytes of a file.
pub(super) async fn write_content(
    blocks: &Blocks,
    cid: LongCid,
    out: &mut dyn Destination,
) -> Result<(), DownloadError> {
    let blocks = &mut InOrder::new(blocks, &[cid], DagScope::Files, None);
    let root = blocks.get_for(cid, out).await?;
    copy_file(blocks, &cid, root, out).await
}

/// Fetches the first block of an entry.
pub(super) async fn open(blocks: &Blocks, cid: &LongCid) -> Result<Inspected, DownloadError> {
    as_entry(cid, &blocks.get(*cid).await?)
}

fn as_entry(cid: &LongCid, block: &Bytes) -> Result<Inspected, DownloadError> {
    inspect(cid, block).map_err(|error| DownloadError::NotFiles(error.into()))
}

pub(super) async fn list(blocks: &Blocks, cid: &LongCid) -> Result<Vec<(OsString, Link)>, DownloadError> {
    let shards = &mut InOrder::new(blocks, &[*cid], DagScope::Shards, None);
    let mut listing = Listing::new(*cid, shards.get(*cid).await?)?;
    let mut entries = Vec::new();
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
    fn new(cid: LongCid, block: Bytes) -> Result<Self, DownloadError> {
        let mut reader = FolderReader::new(&cid);
        reader.supply(block).map_err(malformed)?;
        Ok(Self { cid, reader, names: HashSet::new() })
    }

    async fn next(&mut self, blocks: &mut InOrder<'_>) -> Result<Option<(OsString, Link)>, DownloadError> {
        let entry = loop {
            match self.reader.step().map_err(malformed)? {
                Step::Need(cid) => self.reader.supply(blocks.get(cid).await?).map_err(malformed)?,
                Step::Ready(entry) => break entry,
                Step::End => return Ok(None),
            }
        };
        let shown = || String::from_utf8_lossy(&entry.name).into_owned();
        let name =
            platform::file_name(&entry.name).filter(|_| !matches!(&entry.name[..], b"" | b"." | b".."));
        let Some(name) = name else {
            return Err(DownloadError::BadName { folder: self.cid.into(), name: shown() });
        };
        if !self.names.insert(name.to_owned()) {
            return Err(DownloadError::RepeatedName { folder: self.cid.into(), name: shown() });
        }
        Ok(Some((name.to_owned(), entry.link)))
    }
}

async fn copy_file(
    blocks: &mut InOrder<'_>,
    cid: &LongCid,
    root: Bytes,
    out: &mut dyn Destination,
) -> Result<(), DownloadError> {
    let mut reader = FileReader::new(cid, ..);
    reader.supply(root).map_err(malformed)?;
    loop {
        match reader.step().map_err(malformed)? {
            Step::Need(cid) => reader.supply(blocks.get_for(cid, out).await?).map_err(malformed)?,
            Step::Ready(bytes) => bytes.chunks(WRITE).try_for_each(|piece| out.write_all(piece))?,
            Step::End => return Ok(()),
        }
    }
}
