//! `state raft recover-from-lost-majority`: lets this peer continue alone after most members were permanently lost.
//! Exports the pins before changing anything.

use crate::{
    BesideGo, OpenedState, RaftRecovery, StateError, expiring::Expiring, export, opened::writer, output,
    starts,
};
use cluster_config::{ConsensusKind, Prepared};
use cluster_consensus::raft::{RaftBackend, Recovered, apply_recovered_log, recover_from_lost_majority};
use cluster_runtime::{now, say};

/// Default file to which the pins are exported as a precaution before the recovery.
const EXPORT: &str = "pins-before-recovery.json";

pub(crate) fn run(prepared: &Prepared, options: &RaftRecovery) -> Result<(), StateError> {
    if prepared.config.consensus.raft().is_none() {
        return Err(StateError::NoRaft);
    }
    let opened = OpenedState::open(prepared, BesideGo::Refuse)?;
    let file = options.export.clone().unwrap_or_else(|| prepared.base.join(EXPORT));
    let count = output::write(Some(&file), |out| export::write_pins(&*opened.store, out, Some(&file)))?;
    tracing::info!(target: "service", pins = count, "exported the current pins to {}", file.display());
    let local = prepared.identity.id();
    let recovered = recover_from_lost_majority(&*opened.store, local)?;
    apply_recovered_log(
        writer(opened.store.clone(), &prepared.config, local, RaftBackend::default())?,
        now(),
    )?;
    // A lost peer may have known of later expiries.
    let expiring = Expiring::postpone(prepared, ConsensusKind::Raft, &opened.store, None)?;
    starts::forget_earlier(&*opened.store, &prepared.base)?;
    opened.store.close()?;
    report(&recovered);
    expiring.report();
    Ok(())
}

fn report(recovered: &Recovered) {
    say!(
        "this peer is now the only voter of its cluster; last entry of Raft's log: {}",
        match recovered.last {
            Some(last) => format!("number {} of term {}", last.index, last.term),
            None => "none".to_owned(),
        }
    );
    for peer in &recovered.left_out {
        say!("{peer} is no longer a member: run `state cleanup` on it before it joins again");
    }
}
