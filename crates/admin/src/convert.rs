//! `state convert`: switches the state and the configuration from CRDT to Raft consensus, or the other way round.
//!
//! The new state is built beside the old one, which is kept; then the configuration is changed. After a crash between
//! the two steps, the peer refuses to start and says why. Running the command again completes the conversion.

use crate::{
    BesideGo, StateError,
    expiring::Expiring,
    fill::{Layout, fill_from_rows},
    former_id,
    left_behind::{self, Stored},
    old_states,
    opened::{OpenedState, set_up},
    progress::Progress,
};
use cluster_config::{Config, ConsensusKind, Environment, KeyringFile, Prepared};
use cluster_core::pinset::store_origin::{self, StoreOrigin};
use cluster_core::{
    backup,
    ports::datastore::{Cursor, Datastore, Row, Snapshot, Tree},
    tables::{Change, OnlyListedTrusted, Write, stored},
};
use cluster_datastore::{BuildPurpose, EngineKind};
use std::convert::identity;

/// Number of rows to read from the store per page.
const PAGE: usize = 256;

pub(crate) fn run(prepared: &Prepared, wanted: ConsensusKind) -> Result<(), StateError> {
    if let Some(sourced) = &prepared.config.sourced {
        return Err(StateError::Sourced { url: sourced.url.to_string() });
    }
    let opened = OpenedState::open_any(prepared, BesideGo::Refuse)?;
    // `kept_by` returns `None` for an empty store, which needs no conversion.
    if opened.kept_by()?.is_none_or(|kept_by| kept_by == wanted) {
        opened.store.close()?;
    } else {
        rebuild(prepared, opened, wanted, identity)?;
    }
    write_config(prepared, wanted)
}

/// Replaces the store by one with the same pins and tables, and a new history of the `wanted` consensus.
/// `edit` may change the row of each pin.
pub(crate) fn rebuild(
    prepared: &Prepared,
    opened: OpenedState,
    wanted: ConsensusKind,
    edit: impl Fn(Row) -> Row,
) -> Result<(), StateError> {
    let stored = Stored::read(&*opened.store)?;
    if stored.unapplied > 0 {
        return Err(StateError::Behind { changes: stored.unapplied });
    }
    let building = opened.generations.build(BuildPurpose::Convert { consensus: wanted.name().to_owned() })?;
    let store = building.store()?;
    set_up(&*store, &opened.path, &prepared.identity.id(), StoreOrigin::Established)?;
    // Copying does not bring a lost state back.
    let (origin, created) = store_origin::read(&*opened.store.snapshot()?)?;
    if !origin.is_final() {
        store_origin::begin(&*store, origin, created)?;
    }
    former_id::keep(Some(&*opened.store), &*store, prepared.identity.id())?;
    // The new store lacks nothing of the backups that the old one descends from.
    backup::Ancestry::read(&*opened.store.snapshot()?)?.add_to(&*store)?;
    let count = {
        let view = opened.store.long_snapshot()?;
        let rows = backup::parts().into_iter().flat_map(|(tree, cursor)| rows(&*view, tree, cursor));
        let progress =
            Progress::of_pins_to_store("converting", stored.contents.pins + stored.contents.shards)
                .with_shards(stored.contents.shards);
        let rows =
            rows.map(|row| row.map(|(tree, row)| (tree, if tree == Tree::Pins { edit(row) } else { row })));
        fill_from_rows(prepared, Layout::unique(wanted), &store, &opened.path, rows, || progress.advance(1))?
    };
    if wanted == ConsensusKind::Raft {
        trust_all_members(prepared, &*store)?;
    }
    let expiring = Expiring::postpone(prepared, wanted, &store, None)?;
    drop(store);
    opened.store.close()?;
    let place = old_states::make_room(prepared)?;
    building.finish_keeping(&place)?;
    left_behind::after_conversion(&stored);
    expiring.report();
    tracing::info!(
        target: "service", pins = count,
        "rebuilt the state for {} consensus; the previous state is kept in {}", wanted.name(), place.display()
    );
    Ok(())
}

/// Raft has no followers: whoever has the secret can join, and is then trusted.
pub(crate) fn trust_all_members(prepared: &Prepared, store: &dyn Datastore) -> Result<(), StateError> {
    let view = store.snapshot()?;
    let rows = stored::small_tables(&*view)?;
    if KeyringFile::of(&prepared.base)
        .current(&prepared.config)?
        .is_some_and(|secret| rows.publishes(&secret))
    {
        return Err(StateError::PublicSecret);
    }
    if rows.has::<OnlyListedTrusted>(&()) {
        let writes = vec![Write::delete::<OnlyListedTrusted>(&())];
        Change::from(stored::stamp(&*view, writes, prepared.identity.id(), cluster_runtime::now())?)
            .store(store)?;
    }
    Ok(())
}

/// Reads the rows of `cursor`, page by page.
fn rows(
    view: &dyn Snapshot,
    tree: Tree,
    mut cursor: Cursor,
) -> impl Iterator<Item = Result<(Tree, Row), StateError>> {
    let pages = std::iter::from_fn(move || (!cursor.is_done()).then(|| cursor.next_page_of(view, PAGE)));
    pages.flat_map(move |page| match page {
        Ok(page) => page.into_iter().map(|row| Ok((tree, row))).collect(),
        Err(error) => vec![Err(error.into())],
    })
}

/// Rewrites the configuration file to use the `wanted` consensus, keeping a copy of the old file in the same folder.
fn write_config(prepared: &Prepared, wanted: ConsensusKind) -> Result<(), StateError> {
    if prepared.config.consensus.kind() == wanted {
        return Ok(());
    }
    let initial = Config::initial_on(EngineKind::Fjall, wanted, &prepared.base, &Environment::default());
    let initial = initial.map_err(|error| StateError::Configuration(error.into()))?;
    let what = format!("the consensus to {}", wanted.name());
    Config::rewrite(&prepared.base, &what, |config| config.consensus = initial.consensus)
        .map_err(StateError::Configuration)
}
