//! `state import`: replaces the pinset with the pins read from a file (internals/state.md#exports).
//!
//! The pins are committed to a new store as ordinary pin operations, so they replicate to other peers as usual. The new
//! store replaces the current one only after the whole input has been read, so invalid input changes nothing. Valid
//! input can still be the wrong one, such as the empty file of a failed export, so the old pins are kept as an export.

use crate::{
    StateError, StateImport, cleanup,
    expiring::Expiring,
    export,
    fill::{Layout, fill, sort_failed},
    former_id,
    opened::{OldState, set_up, tables_of},
    output, pin_reader,
    progress::Progress,
};
use cluster_config::Prepared;
use cluster_core::{
    Pin,
    claims::exports,
    pinset::store_origin::StoreOrigin,
    ports::datastore::{Cursor, Datastore, Tree},
    shards,
    tables::{Change, Claims, stored},
};
use cluster_datastore::BuildPurpose;
use cluster_runtime::Sorter;
use std::{
    collections::HashMap,
    fs::File,
    io::{self, Read},
    path::Path,
};

pub(crate) fn run(prepared: &Prepared, options: &StateImport) -> Result<(), StateError> {
    match &options.file {
        Some(path) => {
            let file = File::open(path).map_err(|source| StateError::File {
                action: "read",
                path: path.clone(),
                source,
            })?;
            let progress = Progress::of_file("reading", &file);
            let input = progress.reading(file);
            import(prepared, options, input, progress)
        }
        None => {
            eprintln!("reading from stdin, Ctrl-D to finish");
            let progress = Progress::of_input("reading");
            import(prepared, options, progress.reading(io::stdin()), progress)
        }
    }
}

fn import(
    prepared: &Prepared,
    options: &StateImport,
    input: impl Read,
    progress: Progress,
) -> Result<(), StateError> {
    let rows = options.tables.as_deref().map(crate::table_file::read).transpose()?;
    let old = OldState::open(prepared)?;
    let source = options.file.as_deref().unwrap_or(Path::new("standard input")).display().to_string();
    let building = old.generations.build(BuildPurpose::Import { source })?;
    let store = building.store()?;
    let peer = prepared.identity.id();
    set_up(&*store, &old.path, &peer, StoreOrigin::Established)?;
    former_id::keep(old.store.as_deref(), &*store, peer)?;
    let former = old.store.as_deref().and_then(|old| former_id::read_if_alone(prepared, old));
    let sort_failed = |source| sort_failed(&old.path, source);
    let mut sorter = Sorter::new(old.path.clone());
    let total = pin_reader::read(input, prepared, options, |row| sorter.add(row).map_err(sort_failed))?;
    drop(progress);
    let progress = Progress::of_lines("importing", total);
    let tables = [tables_of(old.store.as_deref()), Change::from(rows.unwrap_or_default())];
    let mut given = HashMap::<_, Vec<_>>::new();
    tables[1]
        .rows
        .list::<Claims>()
        .for_each(|(_, claim)| given.entry(claim.pin.key()).or_default().push(claim));
    let view = old
        .store
        .as_ref()
        .and_then(|old| old.snapshot().ok())
        .filter(|view| !given.is_empty() || stored::has_had_claims(&**view).unwrap_or(false));
    let view = view
        .map_or_else(|| (!given.is_empty()).then(|| store.snapshot()).transpose(), |view| Ok(Some(view)))?;
    let classify = move |pin: Pin| {
        let Some(view) = &view else { return Some(exports::without_claims(pin)) };
        let claims = given.get(&pin.key()).cloned().unwrap_or_default();
        // An import is the remedy for a damaged store, so damage must not stop it.
        exports::imported(&**view, pin.clone(), claims, cluster_runtime::now()).unwrap_or(Some(pin))
    };
    let mut records = Vec::new();
    let mut decode = |(key, value): (_, Vec<u8>)| {
        let (pin, record) = shards::exports::detach(Pin::decode_lossy(&key, &value));
        records.extend(record);
        pin
    };
    let reallocate = move |mut pin: Pin| {
        if let Some(former) = former {
            former_id::replace_holder(&mut pin, former, peer);
        }
        pin
    };
    let rows = sorter.finish().map_err(sort_failed)?.inspect(|_| progress.advance(1));
    let pins = rows
        .map(|row| row.map(&mut decode))
        .filter_map(move |pin| pin.map(|pin| pin.and_then(&classify)).transpose());
    let pins = pins.map(|pin| pin.map(reallocate).map_err(sort_failed));
    let consensus = prepared.config.consensus.kind();
    let count = fill(prepared, Layout::unique(consensus), &store, &old.path, pins)?;
    tables.into_iter().try_for_each(|tables| tables.store(&*store))?;
    shards::exports::revive(&*store, &records, (peer, cluster_runtime::now()), cluster_runtime::random)?;
    let expiring = Expiring::postpone(prepared, consensus, &store, old.store.as_deref())?;
    drop((store, progress));
    if let Some(store) = &old.store {
        keep_pins(&**store, &prepared.base)?;
    }
    let is_unreadable = cleanup::is_unreadable(old.store.as_deref());
    old.close()?;
    // `finish` also closes the new store, which flushes any unsynced commits to disk.
    cleanup::finish(prepared, building, is_unreadable)?;
    expiring.report();
    match records.len() {
        0 => tracing::info!(target: "service", pins = count, "state imported"),
        sharded_roots => {
            tracing::info!(target: "service", whole_pins_and_shards = count, sharded_roots, "state imported");
        }
    }
    Ok(())
}

/// Exports the pins of `store`, if it has any, to a new file in `folder`. Earlier such files stay: the next import may
/// be as wrong as this one.
pub(crate) fn keep_pins(store: &dyn Datastore, folder: &Path) -> Result<(), StateError> {
    let first = store.snapshot().and_then(|view| Cursor::all(Tree::Pins).next_page_of(&*view, 1));
    if first.is_ok_and(|rows| rows.is_empty()) {
        return Ok(());
    }
    let mut names = (1..=u32::MAX).map(|number| folder.join(format!("pins-before-import-{number}.json")));
    let file = names.find(|file| !file.exists()).unwrap_or_default();
    let kept = output::write(Some(&file), |out| match export::write_pins(store, out, Some(&file)) {
        Ok(count) => Ok(format!("the previous pins ({count})")),
        // An import is the remedy for a damaged store, so damage must not stop it.
        Err(damage) if damage.is_damage() => {
            tracing::warn!(target: "service", "the peer's existing data is damaged and will be replaced: {damage}");
            Ok("the previous pins up to the damage (perhaps none)".to_owned())
        }
        Err(error) => Err(error),
    })?;
    // Not a line of the log, which a log level could hide.
    eprintln!("{kept} are kept in {} (`state import` of this file brings them back)", file.display());
    Ok(())
}
