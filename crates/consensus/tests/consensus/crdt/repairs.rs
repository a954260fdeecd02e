//! Tests that a repair yields to what a user did to the pin on another peer meanwhile.

use super::replica::{Replica, cid};
use cluster_consensus::crdt::{Block, BlockId, CrdtBackend, CrdtInput, Packing};
use cluster_core::{
    PeerId, Pin, PinKey, ReplicationFactors, UnixSeconds,
    pinset::{Input, read},
    ports::{
        Datastore,
        consensus::{Operation, OperationKind},
        datastore::Tree,
    },
};
use cluster_datastore::MemoryStore;
use rand::{RngExt, SeedableRng, seq::SliceRandom};
use rand_chacha::ChaCha8Rng;
use std::{collections::BTreeSet, sync::Arc};

fn key() -> PinKey {
    PinKey::from_cid(&cid(0))
}

fn peer(number: u8) -> PeerId {
    PeerId::from_bytes(&[0, 1, number]).unwrap()
}

fn shown(replica: &Replica) -> Option<Pin> {
    read::pin(&*replica.store.snapshot().unwrap(), &key()).unwrap().map(|(pin, _)| pin)
}

/// Pins as a user, on peer 0.
pub(crate) fn pin(replica: &mut Replica, name: &str) {
    let mut pin = Pin { allocations: vec![peer(0)], ..Pin::new(cid(0)) };
    pin.options.name = name.to_owned();
    pin.options.replication = ReplicationFactors { min: 1, max: 1 };
    replica.submit(OperationKind::Pin(Box::new(pin))).0.unwrap();
}

pub(crate) fn repair(replica: &mut Replica, holder: u8) {
    let Some(pin) = shown(replica) else { return };
    let kind = OperationKind::Pin(Box::new(Pin { allocations: vec![peer(holder)], ..pin }));
    let operation = Operation { is_repair: true, ..Operation::new(kind) };
    replica.writer.stage(Input::Submit(Box::new(operation)), replica.now);
    replica.commit();
}

/// Returns the blocks of `from` that `to` lacks, the newest first, as a walk fetches them.
fn lacking(from: &Replica, to: &Replica) -> Vec<Vec<u8>> {
    let known = BTreeSet::from_iter(to.rows(Tree::Blocks));
    let mut blocks = Vec::from_iter(from.rows(Tree::Blocks).into_iter().filter(|row| !known.contains(row)));
    blocks.sort_by_key(|(_, bytes)| Block::decode(bytes).unwrap().delta.priority);
    blocks.into_iter().rev().map(|(_, bytes)| bytes).collect()
}

pub(crate) fn sync(from: &Replica, to: &mut Replica) {
    for bytes in lacking(from, to) {
        to.merge(&bytes);
    }
}

/// Exchanges blocks until no replica writes any more.
fn settle(replicas: &mut [Replica]) {
    for _ in 0..10 {
        let mut is_quiet = true;
        for from in 0..replicas.len() {
            replicas[from].apply(CrdtInput::Pack);
            for to in 0..replicas.len() {
                let Ok([from, to]) = replicas.get_disjoint_mut([from, to]) else { continue };
                is_quiet &= lacking(from, to).is_empty();
                sync(from, to);
            }
        }
        if is_quiet {
            return replicas.iter().for_each(|replica| assert_eq!(replica.mismatches(), [""; 0]));
        }
    }
    panic!("the replicas go on overruling each other");
}

/// Returns a user's peer and a repairing peer, which both have the pin.
fn two_peers(packing: Packing) -> [Replica; 2] {
    let mut peers = [Replica::new(packing), Replica::new(packing)];
    pin(&mut peers[0], "first");
    settle(&mut peers);
    peers
}

fn assert_all_show(replicas: &[Replica], expected: Option<(&str, u8)>) {
    for replica in replicas {
        let shown = shown(replica).map(|pin| (pin.options.name, pin.allocations));
        assert_eq!(shown, expected.map(|(name, holder)| (name.to_owned(), vec![peer(holder)])));
    }
}

#[test]
fn an_unpin_wins_on_whichever_peer_first_sees_both() {
    for order in [[0, 1], [1, 0]] {
        let mut peers = two_peers(Packing::Immediate);
        peers[0].unpin(&cid(0));
        repair(&mut peers[1], 1);
        repair(&mut peers[1], 2);
        let [from, to] = peers.get_disjoint_mut(order).unwrap();
        sync(from, to);
        assert_eq!(shown(to), None);
        settle(&mut peers);
        assert_all_show(&peers, None);
    }
}

#[test]
fn an_unpin_wins_while_it_or_the_repair_waits_for_its_batch() {
    for order in [[0, 1], [1, 0]] {
        let mut peers = two_peers(Packing::Deferred);
        peers[0].unpin(&cid(0));
        repair(&mut peers[1], 1);
        let [from, to] = peers.get_disjoint_mut(order).unwrap();
        from.apply(CrdtInput::Pack);
        sync(from, to);
        assert_eq!(shown(to), None);
        settle(&mut peers);
        assert_all_show(&peers, None);
    }
}

#[test]
fn an_edit_wins_and_the_pin_is_never_shown_as_removed() {
    let mut peers = two_peers(Packing::Immediate);
    pin(&mut peers[0], "second");
    repair(&mut peers[1], 1);
    repair(&mut peers[1], 2);
    settle(&mut peers);
    assert_all_show(&peers, Some(("second", 0)));
    assert_eq!(peers[0].rows(Tree::Tombstones), []);
}

#[test]
fn a_repair_that_nobody_contradicts_stays_and_costs_a_new_peer_no_block() {
    let mut peers = two_peers(Packing::Immediate);
    pin(&mut peers[0], "second");
    settle(&mut peers);
    repair(&mut peers[1], 1);
    let mut peers = Vec::from(peers);
    peers.push(Replica::new(Packing::Immediate));
    settle(&mut peers);
    assert_all_show(&peers, Some(("second", 1)));
    assert_eq!(peers[2].rows(Tree::Blocks).len(), 3);
}

#[test]
fn a_follower_waits_for_a_trusted_peer_to_take_a_repair_back() {
    let mut peers = two_peers(Packing::Immediate);
    peers[0].unpin(&cid(0));
    repair(&mut peers[1], 1);
    let backend = CrdtBackend::new(Packing::Immediate).follower(true);
    let mut follower = Replica::with_backend(Arc::new(MemoryStore::new()), backend);
    peers.iter().for_each(|peer| sync(peer, &mut follower));
    assert_eq!(follower.rows(Tree::Blocks).len(), 3);
    settle(&mut peers);
    sync(&peers[0], &mut follower);
    assert_eq!(shown(&follower), None);
}

/// Uploads as scratch, on peer 1.
fn upload_scratch(replica: &mut Replica) {
    let mut pin = Pin { allocations: vec![peer(1)], ..Pin::new(cid(0)) };
    pin.options.name = "scratch".to_owned();
    pin.options.replication = ReplicationFactors { min: 1, max: 1 };
    pin.options.expire_at = Some(UnixSeconds(u64::from(u32::MAX)));
    let operation = Operation { is_upload: true, ..Operation::new(OperationKind::Pin(Box::new(pin))) };
    replica.writer.stage(Input::Submit(Box::new(operation)), replica.now);
    replica.commit();
}

#[test]
fn an_upload_does_not_weaken_a_pin_that_its_peer_did_not_know() {
    for packing in [Packing::Immediate, Packing::Deferred] {
        let mut peers = [Replica::new(packing), Replica::new(packing)];
        pin(&mut peers[0], "archive");
        // This gives the upload the higher priority.
        peers[1].pin(&cid(1), "other");
        peers[1].apply(CrdtInput::Pack);
        upload_scratch(&mut peers[1]);
        settle(&mut peers);
        assert_all_show(&peers, Some(("archive", 0)));
        assert_eq!(shown(&peers[0]).unwrap().options.expire_at, None);
    }
}

/// Returns the name that the pin would have if nobody had repaired it. `by_user` says whose tombstones count.
fn name_by_users(replica: &Replica, by_user: impl Fn(&BlockId) -> bool) -> Option<String> {
    let mut versions = Vec::new();
    let mut removed = BTreeSet::new();
    for (_, bytes) in replica.rows(Tree::Blocks) {
        let id = BlockId::of(&bytes);
        let delta = Block::decode(&bytes).unwrap().delta;
        removed.extend(delta.tombstones.into_iter().filter(|_| by_user(&id)).map(|tombstone| tombstone.id));
        versions.extend(delta.elements.into_iter().map(|element| (delta.priority, element.value, id)));
    }
    let decode = |value: &[u8]| Pin::decode(&key(), value).unwrap();
    versions.retain(|(_, value, id)| {
        decode(value).encode() == *value && !removed.contains(&id.to_datastore_key())
    });
    versions.into_iter().max().map(|(_, value, _)| decode(&value).options.name)
}

#[test]
fn random_histories_end_as_if_only_users_had_written() {
    for seed in 0..300 {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let packing = if seed % 2 == 0 { Packing::Immediate } else { Packing::Deferred };
        let mut replicas = [(); 3].map(|()| Replica::new(packing));
        let mut unpins = BTreeSet::new();
        for step in 0..30 {
            let at = random.random_range(0..3);
            let other = random.random_range(0..3);
            match random.random_range(0..8) {
                0 => pin(&mut replicas[at], &format!("{step}")),
                1 if shown(&replicas[at]).is_some() => {
                    let before = replicas[at].writer.backend().heads();
                    replicas[at].unpin(&cid(0));
                    unpins.extend(
                        replicas[at].writer.backend().heads().into_iter().filter(|id| !before.contains(id)),
                    );
                }
                2 | 3 => repair(&mut replicas[at], random.random_range(1..9)),
                4 => drop(replicas[at].apply(CrdtInput::Pack)),
                _ => {
                    let Ok([from, to]) = replicas.get_disjoint_mut([other, at]) else { continue };
                    let mut blocks = lacking(from, to);
                    if packing == Packing::Deferred {
                        blocks.truncate(random.random_range(1..4));
                    } else {
                        blocks.shuffle(&mut random);
                    }
                    blocks.iter().for_each(|bytes| drop(to.merge(bytes)));
                }
            }
        }
        settle(&mut replicas);
        // With batches an unpin waits, so `unpins` does not tell whose tombstones a block carries.
        let expected = name_by_users(&replicas[0], |id| packing == Packing::Deferred || unpins.contains(id));
        for replica in &replicas {
            assert_eq!(replica.name(&cid(0)), expected, "seed {seed}");
            assert_eq!(shown(replica), shown(&replicas[0]), "seed {seed}");
        }
    }
}
