//! The trickle DAG layout, in which the first leaves of the file are closest to the root.

use super::nodes::{Nodes, OpenNode, Part};
use crate::{Attributes, ImportError, Link};

/// A trickle node gets this many subtrees of one depth before moving on to the next depth.
const REPEAT: usize = 4;

/// The unfinished nodes on the path from the root down to the most recent leaf.
#[derive(Debug)]
pub(super) struct Trickle(Vec<Branch>);

/// A trickle node, whose children are leaves followed by subtrees of increasing depth.
#[derive(Debug)]
struct Branch {
    node: OpenNode,
    /// Exclusive upper bound on the depth of this node's subtrees; `None` for the root.
    limit: Option<usize>,
    /// Number of subtrees started under this node so far.
    subtrees: usize,
}

impl Branch {
    fn new(limit: Option<usize>) -> Self {
        Self { node: OpenNode::default(), limit, subtrees: 0 }
    }

    /// Starts this node's next subtree, or returns `None` if its depth would reach `self.limit`.
    fn grow(&mut self) -> Option<Self> {
        let depth = 1 + self.subtrees / REPEAT;
        let is_below = self.limit.is_none_or(|limit| depth < limit);
        self.subtrees += usize::from(is_below);
        is_below.then(|| Self::new(Some(depth)))
    }
}

impl Trickle {
    pub(super) fn new() -> Self {
        Self(vec![Branch::new(None)])
    }

    pub(super) fn push(&mut self, leaf: Part, nodes: &mut Nodes<'_>) -> Result<(), ImportError> {
        while let Some(last) = self.0.last_mut() {
            if last.node.len() < nodes.width() {
                last.node.push(&leaf);
                break;
            }
            match last.grow() {
                Some(subtree) => self.0.push(subtree),
                None => self.close_last(nodes)?,
            }
        }
        Ok(())
    }

    /// Encodes the deepest unfinished node and links it from its parent. Must not be called when only the root is left.
    fn close_last(&mut self, nodes: &mut Nodes<'_>) -> Result<(), ImportError> {
        if let Some(closed) = self.0.pop() {
            let part = nodes.finish(closed.node, Attributes::default())?;
            if let Some(above) = self.0.last_mut() {
                above.node.push(&part);
            }
        }
        Ok(())
    }

    pub(super) fn finish(
        mut self,
        attributes: Attributes,
        nodes: &mut Nodes<'_>,
    ) -> Result<Link, ImportError> {
        while self.0.len() > 1 {
            self.close_last(nodes)?;
        }
        let root = self.0.pop().map(|root| root.node).unwrap_or_default();
        Ok(nodes.finish(root, attributes)?.link)
    }
}
