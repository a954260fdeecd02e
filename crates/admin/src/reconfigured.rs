//! Adapts the stored state when `init` writes a configuration with another consensus or engine.

use crate::{
    BesideGo, OpenedState, StateError, convert, old_states, opened::options, put_aside, starts::Preparation,
};
use cluster_config::Prepared;
use cluster_core::ports::datastore::{BULK_BYTES, Batch, Cursor, Datastore, Durability, StoreError, Tree};
use cluster_datastore::{BuildPurpose, Generations, OpenError};

/// Rows read at a time. Kept small, because a row may hold a block of several megabytes.
const PAGE: usize = 64;

/// Converts the store to the configured engine and consensus, and says so on standard error. A peer that `joins` a cluster
/// gets the state of another consensus from there instead. The previous store is kept.
///
/// # Errors
/// The state cannot be read or converted; then it stays as it was.
pub fn adapt_to_configuration(prepared: &Prepared, joins: bool) -> Result<(), StateError> {
    if !prepared.base.join(&prepared.config.datastore.folder).exists() {
        return Ok(());
    }
    let opened = match OpenedState::open_any(prepared, BesideGo::Ignore) {
        Err(StateError::Open(OpenError::OtherEngine { .. })) => {
            change_engine(prepared)?;
            OpenedState::open_any(prepared, BesideGo::Ignore)?
        }
        opened => opened?,
    };
    let wanted = prepared.config.consensus.kind();
    if opened.kept_by()?.is_none_or(|kept_by| kept_by == wanted) {
        return Ok(opened.store.close()?);
    }
    // Each of Raft's first members must begin empty, or it would be the only member of a cluster of its own.
    let local = prepared.identity.id();
    let has_other_founders = prepared
        .config
        .consensus
        .raft()
        .is_some_and(|raft| raft.init_peerset.iter().any(|peer| *peer != local));
    if has_other_founders {
        opened.store.close()?;
        drop(opened);
        put_aside(prepared)?;
        eprintln!(
            "the first members of a Raft cluster begin without pins, so the state was put aside. To keep it, move the \
             newest store.old folder back, and run `state convert raft`"
        );
        return Ok(());
    }
    if joins {
        opened.store.close()?;
        drop(opened);
        eprintln!(
            "the existing state belongs to another consensus. The peer gets that of the cluster which it joins"
        );
        return put_aside(prepared);
    }
    convert::rebuild(prepared, opened, wanted, std::convert::identity)?;
    let converted = OpenedState::open(prepared, BesideGo::Ignore)?;
    Preparation::ConversionByInit.record(&*converted.store)?;
    eprintln!("the existing state was converted to {} consensus", wanted.name());
    Ok(converted.store.close()?)
}

/// Copies all rows to a store of the configured engine.
fn change_engine(prepared: &Prepared) -> Result<(), StateError> {
    let path = prepared.base.join(&prepared.config.datastore.folder);
    let generations = Generations::open(&path, options(&prepared.config))?;
    let old = generations.current_of_any_engine()?;
    let building = generations.build(BuildPurpose::Convert { consensus: "another datastore".to_owned() })?;
    copy_rows(&*old, &*building.store()?)?;
    old.close()?;
    drop(old);
    let place = old_states::make_room(prepared)?;
    building.finish_keeping(&place)?;
    eprintln!(
        "the existing state was copied to the new datastore. The previous one is kept in {}",
        place.display()
    );
    Ok(())
}

fn copy_rows(from: &dyn Datastore, to: &dyn Datastore) -> Result<(), StoreError> {
    let view = from.long_snapshot()?;
    let mut batch = Batch::new();
    let mut bytes = 0;
    for tree in Tree::ALL {
        let mut cursor = Cursor::all(tree);
        while !cursor.is_done() {
            for (key, value) in cursor.next_page_of(&*view, PAGE)? {
                bytes += key.len() + value.len();
                batch.put(tree, key, value);
            }
            if bytes >= BULK_BYTES {
                to.commit(std::mem::take(&mut batch), Durability::Lazy)?;
                bytes = 0;
            }
        }
    }
    to.commit(batch, Durability::Lazy)
}
