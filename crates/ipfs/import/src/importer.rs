//! Turns the pieces of an upload into blocks and entries, in the order of `ipfs add`.

use crate::{
    file::UploadedFile,
    folders::{Folders, Made},
    malformed,
    options::ImportOptions,
};
use bytes::Bytes;
use cluster_core::ports::{
    add_api::{AddPiece, AddRequest, EntryAttributes},
    cluster_api::ApiError,
};
use cluster_unixfs::{Attributes, Block, Chunk, Link, Mtime, symlink};

/// Number of bytes of a file to read between progress reports.
const PROGRESS_EVERY: u64 = 256 << 10;

/// What an import produces.
#[derive(Debug)]
pub enum Imported {
    /// A block to store. It comes after the blocks that it links to.
    Block(Block),
    /// The path of a file, and how many of its bytes were read. Only with [`AddRequest::progress`].
    Read(Vec<u8>, u64),
    /// The path and the root of a file, symlink or folder. It comes after its blocks.
    Entry(Vec<u8>, Link),
}

/// Receives the output of an [`Importer`].
pub trait ImportSink {
    /// Takes the next item. An error ends the import.
    fn take(&mut self, item: Imported) -> impl Future<Output = Result<(), ApiError>> + Send;
}

/// The state of one import.
pub struct Importer {
    options: ImportOptions,
    reports_progress: bool,
    folders: Option<Folders>,
    file: Option<UploadedFile>,
    roots: Vec<Link>,
}

impl Importer {
    /// Begins an import with the options about blocks, wrapping and progress in `request`.
    ///
    /// # Errors
    /// If the options contradict each other. The error has the same text as Kubo's.
    pub fn new(request: &AddRequest) -> Result<Self, ApiError> {
        let options = ImportOptions::new(&request.import, &request.folder_sharding)?;
        let folders =
            request.wrap.then(|| Folders::around_all(&options.plain, attributes_of(request.wrapper)));
        Ok(Self { options, reports_progress: request.progress, folders, file: None, roots: Vec::new() })
    }

    /// Imports the next piece.
    ///
    /// # Errors
    /// If the piece does not fit those before it or the options, or if `sink` fails.
    pub async fn push(&mut self, piece: AddPiece, sink: &mut impl ImportSink) -> Result<(), ApiError> {
        match piece {
            AddPiece::Bytes(bytes) => self.write(bytes, sink).await,
            AddPiece::File { path, attributes } => {
                self.enter(&path, path.contains(&b'/'), sink).await?;
                let attributes = attributes_of(attributes);
                self.file = Some(UploadedFile::new(path, &self.options.of(attributes)?, attributes));
                Ok(())
            }
            AddPiece::Folder { path, attributes } => {
                self.enter(&path, true, sink).await?;
                let folders = self.folders.as_mut().filter(|_| !path.is_empty());
                folders.map_or(Ok(()), |folders| folders.add_folder(&path, attributes_of(attributes)))
            }
            AddPiece::Symlink { path, target, attributes } => {
                self.enter(&path, path.contains(&b'/'), sink).await?;
                let (block, link) =
                    symlink(&self.options.plain, &target, attributes_of(attributes)).map_err(malformed)?;
                if let Some(block) = block {
                    sink.take(Imported::Block(block)).await?;
                }
                self.add_entry(path, link, sink).await
            }
        }
    }

    /// Imports the next bytes of a file, like [`AddPiece::Bytes`]. They are not copied if they are one of its chunks, and then
    /// cause no progress report.
    ///
    /// # Errors
    /// As [`Importer::push`].
    pub async fn push_chunk(&mut self, chunk: Chunk, sink: &mut impl ImportSink) -> Result<(), ApiError> {
        let Some(file) = &mut self.file else { return self.write(chunk.into_bytes(), sink).await };
        let rest = file.adopt(chunk).await?;
        while let Some(block) = file.next_block() {
            sink.take(Imported::Block(block)).await?;
        }
        self.write(rest, sink).await
    }

    /// Adds a file whose root is known from an earlier import, without its blocks.
    ///
    /// # Errors
    /// As [`Importer::push`].
    pub async fn push_link(
        &mut self,
        path: Vec<u8>,
        link: Link,
        sink: &mut impl ImportSink,
    ) -> Result<(), ApiError> {
        self.enter(&path, path.contains(&b'/'), sink).await?;
        self.add_entry(path, link, sink).await
    }

    /// Ends the file that is being read, if any, and returns its root. The next entry ends it too.
    ///
    /// # Errors
    /// As [`Importer::push`].
    pub async fn end_file(&mut self, sink: &mut impl ImportSink) -> Result<Option<Link>, ApiError> {
        let Some(file) = self.file.take() else { return Ok(None) };
        let path = file.path.clone();
        if self.reports_progress && (file.read == 0 || !file.read.is_multiple_of(PROGRESS_EVERY)) {
            sink.take(Imported::Read(path.clone(), file.read)).await?;
        }
        let (blocks, link) = file.finish().await?;
        for block in blocks {
            sink.take(Imported::Block(block)).await?;
        }
        self.add_entry(path, link, sink).await.map(|()| Some(link))
    }

    /// Ends the import, and returns the roots of all top-level entries.
    ///
    /// # Errors
    /// As [`Importer::push`].
    pub async fn finish(mut self, sink: &mut impl ImportSink) -> Result<Vec<Link>, ApiError> {
        self.end_file(sink).await?;
        self.finish_folders(sink).await?;
        Ok(self.roots)
    }

    /// Prepares for the entry at `path`. A tree of folders covers one top-level folder, or the whole upload. This finishes
    /// the current tree if the entry lies outside it, and starts a new one if needed.
    async fn enter(
        &mut self,
        path: &[u8],
        is_in_folder: bool,
        sink: &mut impl ImportSink,
    ) -> Result<(), ApiError> {
        self.end_file(sink).await?;
        if self.folders.as_ref().is_some_and(|folders| !folders.takes(path)) {
            self.finish_folders(sink).await?;
        }
        if self.folders.is_none() && is_in_folder {
            self.folders = Some(Folders::of_item(path, &self.options.plain));
        }
        Ok(())
    }

    async fn write(&mut self, mut bytes: Bytes, sink: &mut impl ImportSink) -> Result<(), ApiError> {
        let file =
            self.file.as_mut().ok_or_else(|| malformed("the upload has content before the first file"))?;
        while !bytes.is_empty() {
            let before = file.read / PROGRESS_EVERY;
            file.write(&mut bytes).await?;
            while let Some(block) = file.next_block() {
                sink.take(Imported::Block(block)).await?;
            }
            if self.reports_progress && file.read / PROGRESS_EVERY > before {
                sink.take(Imported::Read(file.path.clone(), file.read)).await?;
            }
        }
        Ok(())
    }

    /// Records a file or symlink. An unnamed entry is named after its CID, as with `ipfs add`.
    async fn add_entry(
        &mut self,
        path: Vec<u8>,
        link: Link,
        sink: &mut impl ImportSink,
    ) -> Result<(), ApiError> {
        let path = if path.is_empty() { link.cid.to_string().into_bytes() } else { path };
        match &mut self.folders {
            Some(folders) => folders.add(&path, &link)?,
            None => self.roots.push(link),
        }
        sink.take(Imported::Entry(path, link)).await
    }

    async fn finish_folders(&mut self, sink: &mut impl ImportSink) -> Result<(), ApiError> {
        let Some(folders) = self.folders.take() else { return Ok(()) };
        let mut root = None;
        for made in folders.finish() {
            let item = match made? {
                Made::Block(block) => Imported::Block(block),
                Made::Folder(folder) => Imported::Entry(folder.path, *root.insert(folder.link)),
            };
            sink.take(item).await?;
        }
        self.roots.extend(root);
        Ok(())
    }
}

fn attributes_of(given: EntryAttributes) -> Attributes {
    let mtime = given.mtime.map(|(seconds, nanos)| Mtime { seconds, nanos });
    Attributes { mode: given.mode, mtime }
}
