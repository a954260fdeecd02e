//! Appends to a file in the trickle layout: a node has leaves first, and then ever deeper subtrees, four of each depth.
//!
//! When Kubo appends, it counts depths otherwise than when it adds a file. The CIDs depend on that, so this does too.

use crate::{Dag, FilesError::Refused, Format, Node, Result, node::Entry};
use bytes::Bytes;
use cluster_core::ports::BoxFuture;
use cluster_unixfs::{Link, node::Kind};

pub(crate) const LEAVES: usize = 174;
const MAX_LEVELS: usize = 32;
const REPEATS: usize = 4;
static ZEROS: [u8; 4096] = [0; 4096];

/// Appends `zeros` and then `bytes`.
pub(crate) struct Trickle<'a> {
    pub(crate) dag: &'a mut Dag,
    pub(crate) format: Format,
    pub(crate) has_raw_leaves: bool,
    pub(crate) chunk_size: usize,
    pub(crate) zeros: u64,
    pub(crate) bytes: Bytes,
    /// Spares hashing the same leaf of zeros again and again.
    pub(crate) last_leaf: Option<(Bytes, Link)>,
}

impl Trickle<'_> {
    /// Appends to a node at `level` of its file, with subtrees of less than `max_depth`.
    pub(crate) fn append<'a>(
        &'a mut self,
        node: &'a mut Node,
        level: usize,
        max_depth: isize,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.make_branch(node).await?;
            let subtrees = node.entries.len().saturating_sub(LEAVES);
            let depth = (subtrees / REPEATS + 1).cast_signed();
            self.add_leaves(node).await?;
            if depth == max_depth {
                return Ok(());
            }
            if subtrees > 0 {
                let last = node.entries.len() - 1;
                let of_last = depth - isize::from(level == 0);
                if of_last != 1 {
                    let mut part = part_of(self.dag, node, last, level).await?;
                    self.append(&mut part, level + 1, of_last - 1).await?;
                    node.keep_parts(last);
                    self.add_part(node, part).await?;
                }
                self.add_subtrees(node, subtrees.next_multiple_of(REPEATS) - subtrees, of_last).await?;
            }
            self.add_layers(node, depth + 1, max_depth).await
        })
    }

    /// Moves a node's own bytes into a leaf. Kubo leaves them beside the new links, where its reader does not look.
    async fn make_branch(&mut self, node: &mut Node) -> Result<()> {
        let data = node.data();
        if node.is_raw || !data.is_empty() {
            node.message.block_sizes.insert(0, data.len() as u64);
            let leaf =
                self.dag.save(Node::leaf(data, node.format, self.has_raw_leaves || node.is_raw)).await?;
            node.entries.insert(0, Entry::new(&[], &leaf));
            node.is_raw = false;
            node.message.kind = Kind::File;
            node.message.data = None;
        }
        Ok(())
    }

    fn is_done(&self) -> bool {
        self.zeros == 0 && self.bytes.is_empty()
    }

    async fn add_leaves(&mut self, node: &mut Node) -> Result<()> {
        while node.entries.len() < LEAVES && !self.is_done() {
            let zeros = self.zeros.min(ZEROS.len() as u64);
            self.zeros -= zeros;
            let chunk = match zeros {
                0 => self.bytes.split_to(self.bytes.len().min(self.chunk_size)),
                _ => Bytes::from_static(&ZEROS[..zeros as usize]),
            };
            let leaf = match self.last_leaf.take() {
                Some((last, leaf)) if last == chunk => leaf,
                _ => self.dag.save(Node::leaf(chunk.clone(), self.format, self.has_raw_leaves)).await?,
            };
            node.push_part(&leaf, chunk.len() as u64);
            self.last_leaf = Some((chunk, leaf));
        }
        Ok(())
    }

    async fn add_layers(&mut self, node: &mut Node, mut depth: isize, max_depth: isize) -> Result<()> {
        while depth < max_depth && !self.is_done() {
            self.add_subtrees(node, REPEATS, depth).await?;
            depth += 1;
        }
        Ok(())
    }

    fn add_subtrees<'a>(
        &'a mut self,
        node: &'a mut Node,
        count: usize,
        depth: isize,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let end = node.entries.len() + count;
            while node.entries.len() < end && !self.is_done() {
                let mut subtree = Node::empty(Kind::File, self.format);
                self.add_leaves(&mut subtree).await?;
                self.add_layers(&mut subtree, 1, depth).await?;
                self.add_part(node, subtree).await?;
            }
            Ok(())
        })
    }

    async fn add_part(&mut self, node: &mut Node, part: Node) -> Result<()> {
        let size = part.size();
        self.dag.save(part).await.map(|link| node.push_part(&link, size))
    }
}

/// Reads what a link of a node at `level` of its file leads to.
pub(crate) async fn part_of(dag: &mut Dag, node: &Node, place: usize, level: usize) -> Result<Node> {
    let part = dag.take(&node.entries[place].cid()).await?;
    part.check_file()?;
    let is_sound = level < MAX_LEVELS && part.size() == node.message.block_sizes[place];
    is_sound
        .then_some(part)
        .ok_or(Refused("the file is nested too deeply, or the sizes in its blocks disagree"))
}
