//! `state export`: writes the pins in key order, one JSON object per line (internals/state.md#exports).

use crate::{
    BesideGo, OpenedState, StateError, StateExport,
    earlier_exports::EarlierExports,
    left_behind::{self, Stored},
    output::{self, Kind, Output},
    progress::Progress,
};
use cluster_api_types::{Pin, TextCache};
use cluster_config::Prepared;
use cluster_core::{
    pinset::counters::Counters,
    ports::datastore::{Cursor, Datastore, Tree},
    shards::RootCount,
};
use std::{
    io,
    path::{Path, PathBuf},
};

/// Number of rows to read from the store per page.
const PAGE: usize = 4096;

pub(crate) fn run(prepared: &Prepared, options: &StateExport) -> Result<(), StateError> {
    if let (Some(pins), Some(tables)) = (&options.file, &options.tables)
        && place_of(pins) == place_of(tables)
    {
        let source = io::Error::other("the pins and the tables need two files");
        return Err(StateError::File { action: "write", path: tables.clone(), source });
    }
    let opened = OpenedState::open_of_any_peer(prepared, BesideGo::Refuse)?;
    let file = options.file.as_deref();
    let export_of = |what| Kind::Export(EarlierExports::of(&prepared.base, &prepared.config, what));
    let count = output::write_as(&export_of("pins"), file, |out| write_pins(&*opened.store, out, file))?;
    if let Some(file) = &options.tables {
        let kind = export_of(if options.guarded { "all tables" } else { "open tables" });
        crate::table_file::write(&*opened.store, &kind, file, options.guarded)?;
    }
    // The pins of a store with damaged tables are still worth having.
    match Stored::read(&*opened.store) {
        Ok(stored) => left_behind::after_export(&stored, options.tables.is_some() && options.guarded),
        Err(error) => {
            eprintln!("warning: the export leaves out the tables, which cannot be counted: {error}")
        }
    }
    opened.store.close()?;
    tracing::info!(target: "service", pins = count, "state exported");
    Ok(())
}

/// Resolves the links in the path of a file that need not exist yet.
fn place_of(file: &Path) -> PathBuf {
    let in_folder =
        || Some(std::path::absolute(file).ok()?.parent()?.canonicalize().ok()?.join(file.file_name()?));
    file.canonicalize().ok().or_else(in_folder).unwrap_or_else(|| file.to_owned())
}

/// Writes all pins, and returns how many there are. A sharded root is one, though each shard has a line.
pub(crate) fn write_pins(
    store: &dyn Datastore,
    out: &mut Output<'_>,
    file: Option<&Path>,
) -> Result<u64, StateError> {
    let snapshot = store.long_snapshot()?;
    let stored = Counters::load(&*snapshot)?.pins();
    // The pins of a store with damaged tables are still worth having.
    let sharded = RootCount::read(&*snapshot).unwrap_or_default();
    let progress = Progress::of_pins("exporting", Some(stored), file).with_shards(sharded.shards);
    let mut cursor = Cursor::all(Tree::Pins);
    let mut cache = TextCache::default();
    let mut lines = Vec::new();
    let mut count = 0u64;
    while !cursor.is_done() {
        lines.clear();
        for pin in cluster_core::claims::exports::next_page(&*snapshot, &mut cursor, PAGE)? {
            count += 1;
            progress.advance(1);
            Pin::from_core(&pin, &mut cache).push_line(&mut lines);
        }
        out.write(&lines)?;
    }
    Ok(if sharded == RootCount::default() { count } else { sharded.pins(stored) })
}
