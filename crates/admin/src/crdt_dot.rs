//! `state crdt dot`: writes the CRDT's DAG in Graphviz DOT format (internals/state.md#the-drawing-of-the-dag).

use crate::{BesideGo, OpenedState, StateCrdtDot, StateError, output};
use cluster_config::Prepared;
use cluster_consensus::crdt::draw;

pub(crate) fn run(prepared: &Prepared, options: &StateCrdtDot) -> Result<(), StateError> {
    let opened = OpenedState::open(prepared, BesideGo::Refuse)?;
    output::write_as(&output::Kind::Drawing, options.file.as_deref(), |out| {
        draw(&*opened.store.long_snapshot()?, |text| out.write(text.as_bytes()))
    })?;
    opened.store.close()?;
    Ok(())
}
