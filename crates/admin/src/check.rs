//! `state check`: recomputes the indexes, counters and other rows derived from the pins, and compares them with the
//! stored rows.

use crate::{BesideGo, OpenedState, StateError};
use cluster_config::Prepared;
use cluster_core::pinset::check;
use cluster_runtime::say;

pub(crate) fn run(prepared: &Prepared) -> Result<(), StateError> {
    let opened = OpenedState::open(prepared, BesideGo::Refuse)?;
    let report = check::check(&*opened.store, &prepared.identity.id())?;
    say!("{report}");
    opened.store.close()?;
    match report.total_mismatches() {
        0 => Ok(()),
        mismatches => Err(StateError::Check { mismatches }),
    }
}
