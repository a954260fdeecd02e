//! Draws the DAG in the DOT language (internals/state.md#the-drawing-of-the-dag).

use super::{Block, BlockId, rows::decode_height};
use cluster_core::ports::datastore::{Cursor, Snapshot, StoreError, Tree};
use std::fmt::Write;

/// Number of blocks read at a time. Few, as each may take megabytes.
const BLOCKS: usize = 16;

/// Number of heads read at a time.
const HEADS: usize = 1024;

/// Number of trailing characters of a block's CID shown in its label.
const LABEL_CHARS: usize = 4;

/// Renders the heads and all stored blocks, streaming the output to `print`. Blocks appear in key order, because
/// traversing from the heads would require keeping a set of all visited blocks.
///
/// # Errors
/// When the store or `print` fails.
pub fn draw<E: From<StoreError>>(
    view: &dyn Snapshot,
    mut print: impl FnMut(&str) -> Result<(), E>,
) -> Result<(), E> {
    print("digraph CRDTDAG {\nsubgraph heads {\n")?;
    let mut cursor = Cursor::all(Tree::Heads);
    while !cursor.is_done() {
        for (key, row) in cursor.next_page_of(view, HEADS)? {
            if let (Some(head), Some(_)) = (BlockId::from_slice(&key), decode_height(&row)) {
                print(&format!("{head}\n"))?;
            }
        }
    }
    print("}\n")?;
    let mut cursor = Cursor::all(Tree::Blocks);
    while !cursor.is_done() {
        for (key, bytes) in cursor.next_page_of(view, BLOCKS)? {
            if let Some(id) = BlockId::from_slice(&key) {
                print(&node(&id, &bytes))?;
            }
        }
    }
    print("}\n")
}

/// Returns the DOT statements for a block and its links.
fn node(id: &BlockId, bytes: &[u8]) -> String {
    let name = id.to_string();
    let short = name.get(name.len().saturating_sub(LABEL_CHARS)..).unwrap_or_default();
    let Ok(Block { links, delta }) = Block::decode(bytes) else {
        return format!("{name} [label=\"{short}: damaged\"]\n");
    };
    let adds = delta.elements.len();
    let removals = delta.tombstones.len();
    let mut edge = String::new();
    let mut group = String::new();
    for link in links {
        let _ = write!(edge, "{link} ");
        let _ = writeln!(group, "{link}");
    }
    format!(
        "{name} [label=\"{priority} | {short}: +{adds} -{removals}\"]\n{name} -> {{{edge}}}\nsubgraph sg_{name} {{\n{group}}}\n",
        priority = delta.priority
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::crdt::{Delta, Element};

    #[test]
    fn a_block_is_drawn_with_its_edges() {
        let first = BlockId([1; 32]);
        let second = BlockId([2; 32]);
        let element = Element { key: "/K".to_owned(), value: vec![1] };
        let delta = Delta { elements: vec![element], priority: 7, ..Delta::default() };
        let bytes = Block { links: vec![second, first], delta }.encode();
        let id = BlockId::of(&bytes);
        let name = id.to_string();
        let short = &id.to_string()[55..];
        assert_eq!(
            node(&id, &bytes),
            format!(
                "{name} [label=\"7 | {short}: +1 -0\"]\n{name} -> {{{first} {second} }}\nsubgraph sg_{name} {{\n{first}\n{second}\n}}\n"
            )
        );
        assert_eq!(node(&id, b"no"), format!("{name} [label=\"{short}: damaged\"]\n"));
    }
}
