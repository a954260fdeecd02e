//! Makes the blocks that `add --cid-version 1` has a peer make.

use crate::commands::add::PieceStream;
use cluster_client::AddPiece;
use cluster_unixfs::{
    AddFlags, Attributes, Block, FileImport, FolderOutput, Folders, Link, Options, Tree, symlink,
};
use futures_util::TryStreamExt;
use std::{collections::VecDeque, io};

/// Imports the pieces of one file or folder.
pub(super) struct Importer {
    /// `None` once all are read.
    pieces: Option<PieceStream>,
    options: Options,
    /// The file that is being read, and its path.
    file: Option<(FileImport, Vec<u8>)>,
    has_files: bool,
    /// `None` for a single file.
    tree: Option<Tree>,
    folders: Option<Folders>,
    ready: VecDeque<Block>,
}

impl Importer {
    pub(super) fn new(pieces: PieceStream) -> io::Result<Self> {
        let options =
            AddFlags { cid_version: Some(1), ..AddFlags::default() }.options().map_err(io::Error::other)?;
        Ok(Self {
            pieces: Some(pieces),
            options,
            file: None,
            has_files: false,
            tree: None,
            folders: None,
            ready: VecDeque::new(),
        })
    }

    /// Returns the next block. The last one is the root.
    pub(super) async fn next(&mut self) -> io::Result<Option<Block>> {
        while self.ready.is_empty()
            && let Some(pieces) = &mut self.pieces
        {
            match pieces.try_next().await? {
                Some(piece) => self.take(piece)?,
                None => self.end()?,
            }
        }
        if let Some(block) = self.ready.pop_front() {
            return Ok(Some(block));
        }
        match self.folders.as_mut().and_then(Iterator::next).transpose().map_err(io::Error::other)? {
            Some(FolderOutput::Block(block)) => Ok(Some(block)),
            Some(FolderOutput::Folder(_)) | None => Ok(None),
        }
    }

    fn take(&mut self, piece: AddPiece) -> io::Result<()> {
        if !matches!(piece, AddPiece::Bytes(_)) {
            self.end_file()?;
        }
        let plain = Attributes::default();
        match (piece, &mut self.tree) {
            (AddPiece::Bytes(bytes), _) => self.write(&bytes)?,
            (AddPiece::File { path, .. }, _) => {
                self.file = Some((FileImport::new(&self.options, plain), path))
            }
            (AddPiece::Folder { .. }, None) => self.tree = Some(Tree::new(&self.options, plain)),
            (AddPiece::Folder { path, .. }, Some(tree)) => {
                tree.add_folder(below_root(&path), plain).map_err(io::Error::other)?;
            }
            (AddPiece::Symlink { path, target, .. }, _) => {
                let (block, link) = symlink(&self.options, &target, plain).map_err(io::Error::other)?;
                self.ready.extend(block);
                self.enter(&path, &link)?;
            }
        }
        Ok(())
    }

    fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty()
            && let Some((file, _)) = &mut self.file
        {
            bytes = &bytes[file.write(bytes).map_err(io::Error::other)?..];
            self.ready.extend(std::iter::from_fn(|| file.next_block()));
        }
        Ok(())
    }

    fn end_file(&mut self) -> io::Result<()> {
        let Some((file, path)) = self.file.take() else { return Ok(()) };
        let (blocks, link) = file.finish().map_err(io::Error::other)?;
        self.ready.extend(blocks);
        self.has_files = true;
        self.enter(&path, &link)
    }

    fn enter(&mut self, path: &[u8], link: &Link) -> io::Result<()> {
        self.tree.as_mut().map_or(Ok(()), |tree| tree.add(below_root(path), link).map_err(io::Error::other))
    }

    fn end(&mut self) -> io::Result<()> {
        self.end_file()?;
        (self.pieces, self.folders) = (None, self.tree.take().map(Tree::finish));
        // A build may have begun since the folder was checked.
        if self.has_files { Ok(()) } else { Err(io::Error::other("the folder has become empty")) }
    }
}

fn below_root(path: &[u8]) -> &[u8] {
    path.splitn(2, |byte| *byte == b'/').nth(1).unwrap_or_default()
}
