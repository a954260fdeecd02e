//! Reads files on a dedicated thread, so that disk reads overlap with the upload.

use super::{
    Selection, Source, UploadEvent,
    cache::{Cache, Key},
    source::name_below,
};
use crate::{platform, transfer::Events};
use bytes::Bytes;
use cluster_client::{AddPiece, EntryAttributes};
use cluster_unixfs::{Chunk, Link};
use std::{
    fs::{self, File, Metadata},
    io::{self, BufRead, BufReader, Read},
    path::Path,
    sync::Arc,
    thread,
    time::SystemTime,
};
use tokio::sync::mpsc;
use walkdir::DirEntry;

/// Files are sent in pieces of at most this many bytes, which is also the default size of a chunk.
const PIECE: usize = 256 << 10;

/// Maximum number of pieces buffered for upload (8 MiB in total). Reading pauses while the buffer is full.
const PIECES_AHEAD: usize = 32;

/// Which file attributes (permissions, modification time) to include in the upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct SentAttributes {
    pub(super) mode: bool,
    pub(super) mtime: bool,
}

/// What the reader has found.
pub(super) enum Found {
    Piece(AddPiece),
    /// A piece of a large file, which can become a block without a copy.
    Chunk(Chunk),
    /// A file that is in the cache, in place of its pieces.
    Cached(Vec<u8>, Box<Link>),
    /// The file that has just ended may be cached under this key.
    Cacheable(Key),
}

impl Found {
    /// Returns it as a piece of an upload, unless it is about the cache.
    pub(super) fn into_piece(self) -> Option<AddPiece> {
        match self {
            Self::Piece(piece) => Some(piece),
            Self::Chunk(chunk) => Some(AddPiece::Bytes(chunk.into_bytes())),
            Self::Cached(..) | Self::Cacheable(_) => None,
        }
    }
}

/// Reads `sources` on a dedicated thread. The thread is never joined, because it may be blocked on standard input.
pub(super) fn read(
    sources: Vec<Source>,
    selection: Selection,
    sent: SentAttributes,
    cache: Arc<Cache>,
    events: Events<UploadEvent>,
) -> mpsc::Receiver<io::Result<Found>> {
    let (pieces, taken) = mpsc::channel(PIECES_AHEAD);
    let reader = DiskReader { pieces: pieces.clone(), selection, sent, cache, events };
    let started = thread::Builder::new().name("reader".to_owned()).spawn(move || {
        for source in sources {
            match reader.source(&source) {
                Ok(()) => {}
                Err(Stop::Gone) => return,
                Err(Stop::Failed(error)) => {
                    let _ = reader.pieces.blocking_send(Err(error));
                    return;
                }
            }
        }
    });
    if let Err(error) = started {
        let _ = pieces.try_send(Err(error));
    }
    taken
}

struct DiskReader {
    pieces: mpsc::Sender<io::Result<Found>>,
    cache: Arc<Cache>,
    selection: Selection,
    sent: SentAttributes,
    events: Events<UploadEvent>,
}

/// The reason the reader stopped before it had read all files.
enum Stop {
    /// The receiving end of the channel was dropped, so nobody needs the remaining data.
    Gone,
    Failed(io::Error),
}

impl DiskReader {
    fn source(&self, source: &Source) -> Result<(), Stop> {
        match source {
            Source::Stdin { name } => self.stream(name, io::stdin().lock(), None),
            // A socket, as from a service manager or ssh, cannot be opened by its path.
            Source::Stream { path, name } if path == Path::new("/dev/stdin") => {
                self.stream(name, io::stdin().lock(), Some(path))
            }
            Source::Stream { path, name } => {
                self.stream(name, File::open(path).map_err(|error| with_path(path, error))?, Some(path))
            }
            Source::Disk { path, name } => {
                for entry in self.selection.walk(path) {
                    let entry = entry.map_err(|error| Stop::Failed(error.into()))?;
                    self.entry(&entry, name_below(path, name, &entry))?;
                }
                Ok(())
            }
            Source::Web { .. } => Ok(()),
        }
    }

    fn stream(&self, name: &[u8], content: impl Read, source: Option<&Path>) -> Result<(), Stop> {
        let path = source.unwrap_or(Path::new("standard input"));
        let mut content = BufReader::new(content);
        if content.fill_buf().map_err(|error| with_path(path, error))?.is_empty() {
            self.events.send(UploadEvent::EmptyStream(source.map(Path::to_owned)));
        }
        self.send(AddPiece::File { path: name.to_vec(), attributes: EntryAttributes::default() })?;
        self.content(&mut content, path, None)
    }

    fn entry(&self, entry: &DirEntry, name: Vec<u8>) -> Result<(), Stop> {
        let path = entry.path();
        let failed = |error| with_path(path, error);
        let kind = entry.file_type();
        if kind.is_file() {
            return match self.cache.find(&name, entry) {
                Some(link) => self.pass_on(Found::Cached(name, link.into())),
                None => self.file(path, name),
            };
        }
        let found = fs::symlink_metadata(path).map_err(failed)?;
        let attributes = self.attributes(&found);
        if kind.is_dir() {
            return self.send(AddPiece::Folder { path: name, attributes });
        }
        let target = platform::ipfs_path(&fs::read_link(path).map_err(failed)?);
        self.send(AddPiece::Symlink { path: name, target, attributes })
    }

    fn file(&self, path: &Path, name: Vec<u8>) -> Result<(), Stop> {
        let failed = |error| with_path(path, error);
        let began = SystemTime::now();
        let mut file = File::open(path).map_err(failed)?;
        let found = file.metadata().map_err(failed)?;
        // A change from now on gives the file another key, so an entry with torn content is never found.
        let key = self.cache.key_to_store(&name, &file, &found, began);
        self.send(AddPiece::File { path: name, attributes: self.attributes(&found) })?;
        self.content(&mut file, path, Some(found.len()))?;
        key.map_or(Ok(()), |key| self.pass_on(Found::Cacheable(key)))
    }

    /// Sends a file's content. Fails if the length differs from `size`, which means the file changed while being read.
    fn content(&self, content: &mut dyn Read, path: &Path, size: Option<u64>) -> Result<(), Stop> {
        // Skip the length check for size 0: files in `/proc` and the like report 0 regardless of their content.
        let size = size.filter(|size| *size > 0);
        let mut total = 0;
        while size.is_some_and(|size| size - total >= PIECE as u64) {
            let chunk = Chunk::read(&mut *content, PIECE).map_err(|error| with_path(path, error))?;
            if chunk.bytes().is_empty() {
                break;
            }
            total += chunk.bytes().len() as u64;
            self.pass_on(Found::Chunk(chunk))?;
        }
        loop {
            let left = size.map_or(PIECE, |size| usize::try_from(size - total + 1).unwrap_or(PIECE));
            let mut bytes = vec![0; left.min(PIECE)];
            let count = match content.read(&mut bytes) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                result => result.map_err(|error| with_path(path, error))?,
            };
            total += count as u64;
            if size.is_some_and(|size| total > size || (count == 0 && total < size)) {
                let text = "its size changed while it was read; nothing was pinned";
                return Err(with_path(path, io::Error::other(text)));
            }
            if count == 0 {
                return Ok(());
            }
            bytes.truncate(count);
            self.send(AddPiece::Bytes(Bytes::from(bytes)))?;
        }
    }

    fn attributes(&self, found: &Metadata) -> EntryAttributes {
        EntryAttributes {
            mode: platform::mode_of(found).filter(|_| self.sent.mode),
            mtime: platform::mtime_of(found).filter(|_| self.sent.mtime),
        }
    }

    fn send(&self, piece: AddPiece) -> Result<(), Stop> {
        self.pass_on(Found::Piece(piece))
    }

    fn pass_on(&self, found: Found) -> Result<(), Stop> {
        self.pieces.blocking_send(Ok(found)).map_err(|_| Stop::Gone)
    }
}

fn with_path(path: &Path, error: io::Error) -> Stop {
    Stop::Failed(io::Error::new(error.kind(), format!("{}: {error}", path.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn content(mut bytes: &[u8], size: Option<u64>) -> Result<usize, String> {
        let (pieces, mut taken) = mpsc::channel(PIECES_AHEAD);
        let selection = Selection::default();
        let reader = DiskReader {
            pieces,
            selection,
            sent: SentAttributes::default(),
            cache: Arc::default(),
            events: Events::unread(),
        };
        match reader.content(&mut bytes, Path::new("a"), size) {
            Ok(()) => {}
            Err(Stop::Failed(error)) => return Err(error.to_string()),
            Err(Stop::Gone) => panic!(),
        }
        let mut total = 0;
        while let Ok(Ok(found)) = taken.try_recv()
            && let Some(AddPiece::Bytes(bytes)) = found.into_piece()
        {
            total += bytes.len();
        }
        Ok(total)
    }

    #[test]
    fn a_file_whose_size_changes_is_an_error() {
        let bytes = vec![7; PIECE + 5];
        let size = bytes.len() as u64;
        let changed = "a: its size changed while it was read; nothing was pinned".to_owned();
        assert_eq!(content(&bytes, Some(size)), Ok(bytes.len()));
        assert_eq!(content(&bytes, Some(size - 1)), Err(changed.clone()));
        assert_eq!(content(&bytes, Some(size + 1)), Err(changed.clone()));
        assert_eq!(content(&bytes, Some(3 * size)), Err(changed.clone()));
        assert_eq!(content(&bytes, Some(PIECE as u64)), Err(changed));
        assert_eq!(content(&bytes, None), Ok(bytes.len()));
        assert_eq!(content(&bytes, Some(0)), Ok(bytes.len()), "like a file in /proc");
    }
}
