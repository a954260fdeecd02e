//! Completes the migration to store format 8. An earlier release merged the blocks of newer peers without noting their
//! runs, and did not count the bytes of its blocks.

use super::{
    Block, BlockId,
    rows::{ElementRow, MergedRow},
};
use cluster_core::{
    PinKey,
    pinset::{
        Staged,
        counters::{Counter, Counters},
        format::UNREAD_BLOCKS_KEY,
    },
    ports::datastore::{Cursor, Datastore, Durability, StoreError, Tree},
};

/// Number of blocks read at a time. Few, as each may take megabytes.
const PAGE: usize = 16;

/// A batch is written after this many blocks, or when it has this many bytes.
const STEP_BLOCKS: usize = 4096;
const STEP_BYTES: usize = 1024 * 1024;

/// Goes through the blocks of a store that was just migrated, or resumes doing so. Does nothing in any other store.
///
/// # Errors
/// When the store fails.
pub fn upgrade(store: &dyn Datastore) -> Result<(), StoreError> {
    loop {
        let view = store.snapshot()?;
        let Some(after) = view.get(Tree::Meta, UNREAD_BLOCKS_KEY)? else { return Ok(()) };
        let mut staged = Staged::new(store.snapshot()?);
        let mut counters = Counters::load(&*view)?;
        if after.is_empty() {
            counters.sub(Counter::BlockBytes, u64::MAX);
        }
        let mut cursor = Cursor::all(Tree::Blocks).after(after);
        let mut read = 0;
        while !cursor.is_done() && read < STEP_BLOCKS && staged.bytes() < STEP_BYTES {
            for (key, bytes) in cursor.next_page_of(&*view, PAGE)? {
                read += 1;
                counters.add(Counter::BlockBytes, bytes.len() as u64);
                if let (Some(id), Ok(block)) = (BlockId::from_slice(&key), Block::decode(&bytes)) {
                    note_run(&mut staged, id, &block)?;
                }
                staged.put(Tree::Meta, UNREAD_BLOCKS_KEY.to_vec(), key);
            }
        }
        if cursor.is_done() {
            staged.delete(Tree::Meta, UNREAD_BLOCKS_KEY.to_vec());
        }
        counters.stage(&mut staged)?;
        store.commit(staged.take(), Durability::Flushed)?;
    }
}

fn note_run(staged: &mut Staged, id: BlockId, block: &Block) -> Result<(), StoreError> {
    let run @ Some(_) = block.delta.run else { return Ok(()) };
    let Some(mut merged) = staged.get(Tree::Merged, &id.0)?.as_deref().and_then(MergedRow::decode) else {
        return Ok(());
    };
    merged.stamp.run = run;
    staged.put(Tree::Merged, id.0.to_vec(), merged.encode());
    for pin in block.delta.elements.iter().filter_map(|element| PinKey::from_datastore_key(&element.key).ok())
    {
        let key = ElementRow::key(&pin, &id);
        if let Some(row) = staged.get(Tree::Elements, &key)?.as_deref().and_then(ElementRow::decode) {
            staged.put(Tree::Elements, key, ElementRow { stamp: merged.stamp, ..row }.encode());
        }
    }
    Ok(())
}
