//! `state check`: recomputes the indexes, counters and other rows derived from the pins, and compares them with the
//! stored rows.

use super::{BesideGo, OpenedState, StateError};
use crate::{prepared::Prepared, say};
use cluster_core::pinset::check;

pub(super) fn run(prepared: &Prepared) -> Result<(), StateError> {
    let opened = OpenedState::open(prepared, BesideGo::Refuse)?;
    let report = check::check(&*opened.store, &prepared.identity.id())?;
    say!("{report}");
    opened.store.close()?;
    match report.total_mismatches() {
        0 => Ok(()),
        mismatches => Err(StateError::Check { mismatches }),
    }
}
