//! Turns the bytes of a file into blocks.

use crate::{Attributes, Block, ChunkBuffer, FileTree, ImportError, LeafFormat, Link, Options};
use std::collections::VecDeque;

/// A streaming, single-threaded importer for one file.
///
/// Pass the bytes to [`FileImport::write`], or read them into [`FileImport::space`] and then call
/// [`FileImport::advance`]. After each call, take the finished blocks from [`FileImport::next_block`]; otherwise they
/// pile up. To hash on several threads, combine [`ChunkBuffer`], [`LeafFormat`] and [`FileTree`] yourself.
#[derive(Debug)]
pub struct FileImport {
    chunks: ChunkBuffer,
    leaves: LeafFormat,
    tree: FileTree,
    ready: VecDeque<Block>,
}

impl FileImport {
    /// Starts to import a file.
    pub fn new(options: &Options, attributes: Attributes) -> Self {
        Self {
            chunks: ChunkBuffer::new(options.chunker),
            leaves: LeafFormat::new(options),
            tree: FileTree::new(options, attributes),
            ready: VecDeque::new(),
        }
    }

    /// Appends a prefix of `data` to the file and hashes any completed chunks. Returns the number of bytes consumed.
    ///
    /// # Errors
    /// If the hash function is `identity` and a block is too large to inline.
    pub fn write(&mut self, data: &[u8]) -> Result<usize, ImportError> {
        let count = self.chunks.write(data);
        self.link_chunks()?;
        Ok(count)
    }

    /// Returns a non-empty internal buffer for the caller to read the file's next bytes into, avoiding a copy.
    pub fn space(&mut self) -> &mut [u8] {
        self.chunks.space()
    }

    /// Records that `count` bytes were read into [`FileImport::space`], and hashes any completed chunks.
    ///
    /// # Errors
    /// As [`FileImport::write`].
    pub fn advance(&mut self, count: usize) -> Result<(), ImportError> {
        self.chunks.advance(count);
        self.link_chunks()
    }

    fn link_chunks(&mut self) -> Result<(), ImportError> {
        while let Some(chunk) = self.chunks.next_chunk() {
            self.tree.push(self.leaves.leaf(chunk)?, &mut self.ready)?;
        }
        Ok(())
    }

    /// Returns the next finished block.
    pub fn next_block(&mut self) -> Option<Block> {
        self.ready.pop_front()
    }

    /// Finishes the import. Returns the blocks not yet taken with `next_block`, and the link to the file's root.
    ///
    /// # Errors
    /// As [`FileImport::write`].
    pub fn finish(mut self) -> Result<(Vec<Block>, Link), ImportError> {
        if let Some(chunk) = self.chunks.last_chunk() {
            self.tree.push(self.leaves.leaf(chunk)?, &mut self.ready)?;
        }
        let root = self.tree.finish(&mut self.ready)?;
        Ok((self.ready.into(), root))
    }
}
