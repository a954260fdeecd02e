//! The interior nodes of a file's DAG.

use crate::{
    Attributes, Block, ImportError, Link, Options,
    block::name_block,
    cid_format::DAG_PB,
    node::{DagWriter, Kind, UnixFs},
};
use std::collections::VecDeque;

/// A finished subtree, ready to be added to its parent node.
#[derive(Debug, Clone, Copy)]
pub(super) struct Part {
    pub(super) link: Link,
    /// Number of file bytes in this subtree.
    pub(super) file_size: u64,
}

/// An unfinished node to which children can still be added.
#[derive(Debug, Default)]
pub(super) struct OpenNode {
    links: DagWriter,
    block_sizes: Vec<u64>,
}

impl OpenNode {
    pub(super) fn push(&mut self, part: &Part) {
        self.links.link(&[], &part.link.cid.to_bytes(), part.link.cumulative_size);
        self.block_sizes.push(part.file_size);
    }

    pub(super) fn len(&self) -> usize {
        self.block_sizes.len()
    }
}

/// Encodes completed DAG nodes according to `options`, and appends the resulting blocks to `ready`.
pub(super) struct Nodes<'a> {
    pub(super) options: &'a Options,
    pub(super) ready: &'a mut VecDeque<Block>,
}

impl Nodes<'_> {
    pub(super) fn width(&self) -> usize {
        self.options.file_links.get()
    }

    pub(super) fn finish(&mut self, node: OpenNode, attributes: Attributes) -> Result<Part, ImportError> {
        let file_size = node.block_sizes.iter().sum();
        let message = UnixFs {
            file_size: Some(file_size),
            block_sizes: node.block_sizes,
            ..UnixFs::new(Kind::File, attributes)
        };
        let (bytes, cumulative_size) = node.links.finish(&message.into_bytes());
        let (cid, block) = name_block(self.options.cids, DAG_PB, bytes)?;
        self.ready.extend(block);
        Ok(Part { link: Link { cid, cumulative_size }, file_size })
    }
}
