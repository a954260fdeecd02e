//! Sends a file or a folder as a TAR archive. No entry can be unpacked outside of the archive's top folder.

use crate::{
    blocks::Blocks,
    conditions::Version,
    error::GatewayError,
    file::{self, Pieces},
    headers::{set, set_file_name},
    request::{GatewayRequest, TAR_TYPE},
};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::reply::Reply;
use cluster_core::ports::content::DagScope;
use cluster_fetch::Outgoing;
use cluster_unixfs::read::FileReader;
use cluster_unixfs::{
    LongCid, Mtime,
    read::{Content, FolderReader, Inspected, Step, inspect},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use http::header;
use std::{
    collections::HashSet,
    ffi::OsStr,
    hash::{BuildHasher, RandomState},
    io,
    os::unix::ffi::OsStrExt,
};
use tar::{Builder, EntryType, Header};

/// Headers and contents are padded to a multiple of this many bytes.
const RECORD: u64 = 512;

/// Small files are sent together, in pieces of about this many bytes.
const PIECE: usize = Outgoing::PIECE;

/// These bound the memory of a response: it holds a block for each open folder, 72 bytes for each of their links,
/// and 8 bytes for each symbolic link.
const MAX_DEPTH: usize = 64;
const MAX_LINKS: usize = 500_000;
const MAX_SYMLINKS: usize = 900_000;

/// No file system takes longer paths.
const MAX_PATH: usize = 4096;

pub(crate) async fn answer(
    request: &GatewayRequest<'_>,
    root: LongCid,
    blocks: Blocks,
) -> Result<Reply, GatewayError> {
    // The tag is weak, because entries without a time get the current one.
    let version = Version::tagged(format!("W/\"{root}.x-tar\"")).dated(request.date_of_name());
    if let Some(reply) = version.short_answer(&request.head.headers) {
        return Ok(reply);
    }
    let mut rest = pieces_of(root, root.to_string(), blocks).await?;
    // A failure within the first piece still gets its status.
    let first = rest.try_next().await?;
    let mut reply = version.describe(Reply::new(Body::from_stream(stream::iter(first.map(Ok)).chain(rest))));
    set(&mut reply, header::CONTENT_TYPE, TAR_TYPE);
    set(&mut reply, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    set_file_name(&mut reply, true, &request.file_name.clone().unwrap_or_else(|| format!("{root}.tar")));
    Ok(reply)
}

/// Streams an archive in which `root` has this `name`.
pub async fn pieces_of(root: LongCid, name: String, mut blocks: Blocks) -> Result<Pieces, GatewayError> {
    blocks.read_ahead(&root, DagScope::Files);
    let mut archive = Archive::new(blocks);
    archive.add(vec![name.into()], root).await?;
    Ok(Box::pin(stream::try_unfold(archive, async |mut archive| {
        Ok(archive.next_piece().await?.map(|piece| (piece, archive)))
    })))
}

type EntryPath = Vec<Bytes>;

struct Archive {
    blocks: Blocks,
    /// Collects the next piece.
    out: Builder<Vec<u8>>,
    /// The open folders, the innermost last.
    folders: Vec<(EntryPath, FolderReader)>,
    /// The rest of the current file, and its size. The reader fails if the file has another size.
    file: Option<(FileReader, u64)>,
    /// A piece of it that follows `out`. A copy would not count against the budget of memory.
    large: Option<Bytes>,
    /// Hashes of the paths of the symbolic links, with a key that no client knows.
    symlinks: (RandomState, HashSet<u64>),
    has_ended: bool,
}

impl Archive {
    fn new(blocks: Blocks) -> Self {
        let out = Builder::new(Vec::new());
        Self {
            blocks,
            out,
            folders: Vec::new(),
            file: None,
            large: None,
            symlinks: Default::default(),
            has_ended: false,
        }
    }

    async fn next_piece(&mut self) -> Result<Option<Bytes>, GatewayError> {
        while self.out.get_ref().len() < PIECE && !self.has_ended && self.large.is_none() {
            let out = self.out.get_mut();
            if let Some((reader, size)) = &mut self.file {
                if let Some(bytes) = file::next_piece(reader, &mut self.blocks).await? {
                    if bytes.len() >= PIECE {
                        self.large = Some(bytes)
                    } else {
                        out.extend_from_slice(&bytes)
                    }
                } else {
                    out.resize(out.len() + (size.wrapping_neg() % RECORD) as usize, 0);
                    self.file = None;
                }
            } else if let Some((folder, reader)) = self.folders.last_mut() {
                match reader.step()? {
                    Step::Need(cid) => reader.supply(self.blocks.get(cid).await?)?,
                    Step::Ready(entry) => {
                        let path = joined(folder, &entry.name)
                            .ok_or_else(|| refused(&entry.name, "is no plain name"))?;
                        self.add(path, entry.link.cid).await?;
                    }
                    Step::End => _ = self.folders.pop(),
                }
            } else {
                out.extend([0; 2 * RECORD as usize]);
                self.has_ended = true;
            }
        }
        Ok(Some(std::mem::take(self.out.get_mut()).into())
            .filter(|piece: &Bytes| !piece.is_empty())
            .or_else(|| self.large.take()))
    }

    /// Writes the header of an entry, and opens the entry.
    async fn add(&mut self, path: EntryPath, cid: LongCid) -> Result<(), GatewayError> {
        let text = path.join(&b'/');
        let (key, symlinks) = &self.symlinks;
        if text.len() > MAX_PATH || self.folders.len() > MAX_DEPTH || symlinks.len() > MAX_SYMLINKS {
            return Err(refused(&text, "is too long, too deep, or after too many symbolic links"));
        }
        // A folder can have a name twice: first as a link to anywhere, and then as what is written through it.
        if (1..=path.len()).any(|depth| symlinks.contains(&key.hash_one(&path[..depth]))) {
            return Err(refused(&text, "leads through a symbolic link"));
        }
        let block = self.blocks.get(cid).await?;
        let Inspected { content, attributes } = inspect(&cid, &block)?;
        let (kind, size, usual_mode) = match content {
            Content::File(size) => (EntryType::Regular, size, 0o644),
            Content::Folder => (EntryType::Directory, 0, 0o755),
            Content::Symlink(_) => (EntryType::Symlink, 0, 0o777),
        };
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_size(size);
        header.set_mode(attributes.mode.filter(|mode| *mode != 0).map_or(usual_mode, |mode| mode & 0o777));
        header.set_uid(0);
        header.set_gid(0);
        let mtime = attributes.mtime.map(|mtime| mtime.seconds.max(0).unsigned_abs());
        header.set_mtime(mtime.unwrap_or_else(|| cluster_runtime::now().seconds().0));
        if let Some(Mtime { seconds: seconds @ 0.., nanos: nanos @ 1.. }) = attributes.mtime {
            // The header has only seconds. Writing to memory cannot fail.
            _ = self.out.append_pax_extensions([("mtime", format!("{seconds}.{nanos:09}").as_bytes())]);
        }
        let name = OsStr::from_bytes(&text);
        let written = match &content {
            Content::Symlink(target) => self.out.append_link(&mut header, name, OsStr::from_bytes(target)),
            _ => self.out.append_data(&mut header, name, io::empty()),
        };
        written.map_err(|_| refused(&text, "has no form in TAR"))?;
        match content {
            Content::File(_) => {
                let mut reader = FileReader::new(&cid, 0..size);
                let first = file::supply(&mut reader, &mut self.blocks, cid, block)?;
                self.out.get_mut().extend_from_slice(&first.unwrap_or_default());
                self.file = Some((reader, size));
            }
            Content::Folder
                if self.folders.iter().map(|(_, open)| open.links_held()).sum::<usize>() > MAX_LINKS =>
            {
                return Err(refused(&text, "is below folders with too many links"));
            }
            Content::Folder => {
                let mut reader = FolderReader::new(&cid);
                reader.supply(block)?;
                self.folders.push((path, reader));
            }
            Content::Symlink(_) => _ = self.symlinks.1.insert(self.symlinks.0.hash_one(&path[..])),
        }
        Ok(())
    }
}

/// Returns the path of an entry. Its name may begin with `../`, as long as it stays below the top folder.
fn joined(folder: &[Bytes], entry: &Bytes) -> Option<EntryPath> {
    let mut path = folder.to_vec();
    let mut name = &entry[..];
    while let Some(rest) = name.strip_prefix(b"../").filter(|_| path.len() > 1) {
        path.pop();
        name = rest;
    }
    // On Windows, a backslash separates names too.
    let climbs = name.split(|byte| *byte == b'\\').any(|part| part == b"..");
    let is_plain = !matches!(name, b"" | b".") && !climbs && !name.contains(&b'/') && !name.contains(&0);
    path.push(Bytes::copy_from_slice(name));
    is_plain.then_some(path)
}

fn refused(name: &[u8], why: &'static str) -> GatewayError {
    GatewayError::Tar { name: String::from_utf8_lossy(&name[..name.len().min(MAX_PATH)]).into_owned(), why }
}
