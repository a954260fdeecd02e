//! Links the leaves of a file into a tree.

mod balanced;
mod nodes;
mod trickle;

use crate::{Attributes, Block, ImportError, Layout, Leaf, LeafFormat, Link, Options};
use balanced::Balanced;
use nodes::{Nodes, Part};
use std::collections::VecDeque;
use trickle::Trickle;

/// Builds a file's DAG from its leaves, which must be pushed in order.
#[derive(Debug)]
pub struct FileTree {
    options: Options,
    attributes: Attributes,
    /// The first leaf, held back until a second arrives: a sole leaf becomes the root and must carry the file's
    /// attributes.
    first: Option<Leaf>,
    shape: Shape,
}

#[derive(Debug)]
enum Shape {
    Balanced(Balanced),
    Trickle(Trickle),
}

impl FileTree {
    /// Creates an empty DAG builder for one file.
    pub fn new(options: &Options, attributes: Attributes) -> Self {
        let shape = match options.layout {
            Layout::Balanced => Shape::Balanced(Balanced::default()),
            Layout::Trickle => Shape::Trickle(Trickle::new()),
        };
        Self { options: *options, attributes: attributes.of_file(), first: None, shape }
    }

    /// Adds the next leaf, and appends finished blocks to `ready`.
    ///
    /// # Errors
    /// If the hash function is `identity` and a node is too large to inline.
    pub fn push(&mut self, leaf: Leaf, ready: &mut VecDeque<Block>) -> Result<(), ImportError> {
        if matches!(self.shape, Shape::Balanced(ref tree) if tree.is_empty()) && self.first.is_none() {
            self.first = Some(leaf);
            return Ok(());
        }
        if let Some(first) = self.first.take() {
            self.link(first, ready)?;
        }
        self.link(leaf, ready)
    }

    fn link(&mut self, leaf: Leaf, ready: &mut VecDeque<Block>) -> Result<(), ImportError> {
        ready.extend(leaf.block());
        let part = Part {
            link: Link { cid: leaf.cid, cumulative_size: leaf.data.len() as u64 },
            file_size: leaf.file_size,
        };
        let mut nodes = Nodes { options: &self.options, ready };
        match &mut self.shape {
            Shape::Balanced(tree) => tree.push(part, &mut nodes),
            Shape::Trickle(tree) => tree.push(part, &mut nodes),
        }
    }

    /// Completes the file's DAG, appends the remaining blocks to `ready`, and returns a link to the root.
    ///
    /// # Errors
    /// If the hash function is `identity` and a node is too large to inline.
    pub fn finish(self, ready: &mut VecDeque<Block>) -> Result<Link, ImportError> {
        let mut nodes = Nodes { options: &self.options, ready };
        match self.shape {
            Shape::Trickle(tree) => tree.finish(self.attributes, &mut nodes),
            Shape::Balanced(tree) if !tree.is_empty() => tree.finish(self.attributes, &mut nodes),
            Shape::Balanced(_) => {
                let format = LeafFormat::new(&self.options);
                let whole = self.first.map_or_else(|| format.empty(), Ok)?;
                let whole = format.with_attributes(whole, self.attributes)?;
                nodes.ready.extend(whole.block());
                Ok(Link { cid: whole.cid, cumulative_size: whole.data.len() as u64 })
            }
        }
    }
}
