//! The balanced DAG layout, in which all leaves are at the same depth.

use super::nodes::{Nodes, OpenNode, Part};
use crate::{Attributes, ImportError, Link};

/// The unfinished nodes on the path from the most recent leaf up to the root.
#[derive(Debug, Default)]
pub(super) struct Balanced(Vec<OpenNode>);

impl Balanced {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn push(&mut self, leaf: Part, nodes: &mut Nodes<'_>) -> Result<(), ImportError> {
        self.push_at(0, leaf, nodes)
    }

    fn push_at(&mut self, first: usize, mut part: Part, nodes: &mut Nodes<'_>) -> Result<(), ImportError> {
        for level in first.. {
            if level == self.0.len() {
                self.0.push(OpenNode::default());
            }
            let open = &mut self.0[level];
            if open.len() < nodes.width() {
                open.push(&part);
                break;
            }
            // A full node is encoded only now that another child has arrived. Until then it could have been the root,
            // which must carry the file's attributes.
            let full = std::mem::take(open);
            open.push(&part);
            part = nodes.finish(full, Attributes::default())?;
        }
        Ok(())
    }

    pub(super) fn finish(
        mut self,
        attributes: Attributes,
        nodes: &mut Nodes<'_>,
    ) -> Result<Link, ImportError> {
        let mut level = 0;
        while level + 1 < self.0.len() {
            let open = std::mem::take(&mut self.0[level]);
            let part = nodes.finish(open, Attributes::default())?;
            level += 1;
            self.push_at(level, part, nodes)?;
        }
        let root = self.0.pop().unwrap_or_default();
        Ok(nodes.finish(root, attributes)?.link)
    }
}
