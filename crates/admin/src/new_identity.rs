//! `state new-identity`: gives the store to the identity in the peer's folder, after the earlier one was lost
//! (reference/backup.md#a-lost-identity).

use crate::{
    BesideGo, OpenedState, StateError, convert, former_id, kept_trust,
    opened::{owner_of, writer},
    restore_file::trust_itself,
    starts::Preparation,
};
use cluster_config::{ConsensusKind, Prepared};
use cluster_consensus::raft;
use cluster_core::{
    PeerId, PinKey,
    pinset::{
        Backend, Input, Staged,
        backend::Accepted,
        companions,
        counters::{Counter, Counters},
        format,
        mutation::{Before, Mutation, peer_prefix},
        stored_pin,
    },
    ports::datastore::{Cursor, Datastore, MAX_PAGE, Row, StoreError, Tree},
};
use cluster_runtime::now;
use std::{convert::Infallible, sync::Arc};

pub(crate) fn run(prepared: &Prepared) -> Result<(), StateError> {
    let local = prepared.identity.id();
    let opened = OpenedState::open_of_any_peer(prepared, BesideGo::Refuse)?;
    let Some(former) = owner_of(&*opened.store)?.filter(|owner| *owner != local) else {
        eprintln!("the store already belongs to {local}");
        return Ok(opened.store.close()?);
    };
    let consensus = prepared.config.consensus.kind();
    let is_alone = former_id::is_alone(prepared, &*opened.store, former)?;
    let has_allocations = Counters::load(&*opened.store.snapshot()?)?.get(Counter::Peer(former)) > 0;
    let is_up_to_date = raft::unapplied_changes(&*opened.store)? == 0;
    if is_alone && has_allocations && is_up_to_date {
        // No other store can contradict the changed pins, so the history may begin anew.
        convert::rebuild(prepared, opened, consensus, |row| replace_holder_in_row(row, former, local))?;
    } else {
        // Changed pins would bring back those that others have removed meanwhile, so the cluster moves them later.
        track_anew(prepared, opened.store.clone(), [former, local])?;
        match opened.kept_by()? {
            Some(ConsensusKind::Raft) if is_alone => {
                _ = raft::recover_from_lost_majority(&*opened.store, local)?
            }
            Some(ConsensusKind::Raft) => Preparation::NewIdentity.record(&*opened.store)?,
            Some(ConsensusKind::Crdt) | None => {}
        }
        companions::set_former_id(&*opened.store, former)?;
        format::rebind_peer(&*opened.store, &local.to_bytes())?;
        opened.store.close()?;
        drop(opened);
    }
    if consensus == ConsensusKind::Crdt {
        kept_trust::forget_acceptance(prepared, is_alone)?;
        let opened = OpenedState::open(prepared, BesideGo::Refuse)?;
        trust_itself(prepared, &*opened.store)?;
        opened.store.close()?;
    }
    eprintln!("the store of {former} now belongs to {local}");
    if !is_alone {
        explain_joining(prepared, former);
    } else if !is_up_to_date {
        eprintln!("start the peer, and run `cluster-ctl peers rm --forget {former}`");
    }
    Ok(())
}

fn replace_holder_in_row((key, value): Row, former: PeerId, local: PeerId) -> Row {
    let Ok(pin_key) = PinKey::from_bytes(&key) else { return (key, value) };
    let mut pin = stored_pin::pin(&pin_key, &value);
    if !pin.allocations.contains(&former) {
        return (key, value);
    }
    former_id::replace_holder(&mut pin, former, local);
    (key, stored_pin::encode(&pin.encode()))
}

/// Tracks the pins of `holders` as the new identity must: the copies of the former one become surplus copies.
fn track_anew(
    prepared: &Prepared,
    store: Arc<dyn Datastore>,
    holders: [PeerId; 2],
) -> Result<(), StateError> {
    let mut writer = writer(store.clone(), &prepared.config, prepared.identity.id(), Retracking)?;
    for prefix in holders.iter().map(peer_prefix) {
        let mut cursor = Cursor::prefix(Tree::ByPeer, &prefix);
        while !cursor.is_done() {
            let rows = cursor.next_page(&*store, MAX_PAGE)?;
            for key in rows.iter().filter_map(|(row, _)| PinKey::from_bytes(row.get(prefix.len()..)?).ok()) {
                writer.stage(Input::Backend(key), now());
            }
            writer.commit_except(&[], now())?;
        }
    }
    Ok(())
}

/// Writes a pin over itself, which renews its tracker row and adds nothing to the history.
struct Retracking;

impl Backend for Retracking {
    type Input = PinKey;
    type Output = Infallible;

    fn reload(&mut self, _: &Staged, _: &Counters) -> Result<(), StoreError> {
        Ok(())
    }

    fn accept(&mut self, _: &mut Mutation<'_>, _: Accepted<'_>) -> Result<(), StoreError> {
        Ok(())
    }

    fn apply(&mut self, mutation: &mut Mutation<'_>, key: PinKey) -> Result<(), StoreError> {
        let Some(before) = Before::read(mutation.staged, &key)? else { return Ok(()) };
        mutation.put_pin(&key, &before.pin, before.value(), Some(&before))
    }

    fn seal(&mut self, _: &mut Mutation<'_>) -> Result<Vec<Infallible>, StoreError> {
        Ok(Vec::new())
    }
}

fn explain_joining(prepared: &Prepared, former: PeerId) {
    let local = prepared.identity.id();
    match prepared.config.consensus.kind() {
        ConsensusKind::Crdt => eprintln!(
            "to the other peers, this is a new one. If they restrict trust, list all writers in their trusted_peers, \
             {local} among them. Start this peer"
        ),
        ConsensusKind::Raft => eprintln!(
            "this peer is no member yet. Start it with --bootstrap and a member's address. If the others are no majority, \
             run `state raft recover-from-lost-majority` first"
        ),
    }
    eprintln!(
        "then run `cluster-ctl peers rm --forget {former}`, which gives its pins to the running peers. This one keeps its \
         copies meanwhile"
    );
}
