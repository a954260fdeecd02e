use super::{Due, Ledger, LedgerInput, MAX_DUE, MAX_MISSING, MAX_MISSING_TOTAL};
use crate::bitswap::message::{Want, WantKind, dag_cid};
use cid::Cid;
use cluster_core::PeerId;

fn cid(number: usize) -> Cid {
    dag_cid(&number.to_be_bytes())
}

fn want(number: usize, kind: WantKind) -> Want {
    Want { cid: cid(number), kind, priority: 1, dont_have: true }
}

fn wants(ledger: &mut Ledger, peer: PeerId, wants: &[Want]) -> usize {
    ledger.handle(LedgerInput::Wants { peer, full: false, wants }).dropped
}

fn connected() -> (Ledger, PeerId) {
    let mut ledger = Ledger::default();
    let peer = PeerId::random();
    ledger.handle(LedgerInput::Connected(peer));
    (ledger, peer)
}

#[test]
fn wants_are_taken_in_order_and_two_for_one_block_are_joined() {
    let (mut ledger, peer) = connected();
    wants(
        &mut ledger,
        peer,
        &[
            want(1, WantKind::Have),
            want(2, WantKind::Have),
            want(1, WantKind::Block),
            want(2, WantKind::Have),
        ],
    );
    assert!(ledger.has_due(&peer));
    assert_eq!(ledger.next(&peer), Some((cid(1), Due { block: true, dont_have: true })));
    assert_eq!(ledger.next(&peer), Some((cid(2), Due { block: false, dont_have: true })));
    assert_eq!(ledger.next(&peer), None);
}

#[test]
fn a_want_for_a_missing_block_is_due_again_once_the_block_arrives() {
    let (mut ledger, peer) = connected();
    wants(&mut ledger, peer, &[want(1, WantKind::Have)]);
    ledger.next(&peer);
    ledger.handle(LedgerInput::Answered(peer));
    assert!(ledger.handle(LedgerInput::Announced(cid(2))).ready.is_empty());
    assert_eq!(ledger.handle(LedgerInput::Announced(cid(1))).ready, [peer]);
    assert_eq!(ledger.next(&peer), Some((cid(1), Due { block: false, dont_have: false })));
    ledger.on_found(&peer, &cid(1));
    assert!(ledger.handle(LedgerInput::Announced(cid(1))).ready.is_empty());
}

#[test]
fn a_block_that_arrives_during_the_search_for_it_is_sent_once() {
    let (mut ledger, peer) = connected();
    wants(&mut ledger, peer, &[want(1, WantKind::Block), want(2, WantKind::Block)]);
    ledger.next(&peer);
    ledger.next(&peer);
    ledger.handle(LedgerInput::Announced(cid(1)));
    ledger.handle(LedgerInput::Announced(cid(2)));
    // Block 2 arrived in time for the store lookup to find it; block 1 arrived just too late.
    ledger.on_found(&peer, &cid(2));
    ledger.handle(LedgerInput::Answered(peer));
    assert_eq!(ledger.next(&peer), Some((cid(1), Due { block: true, dont_have: false })));
    assert_eq!(ledger.next(&peer), None);
}

#[test]
fn cancels_full_lists_and_disconnects_remove_wants() {
    let (mut ledger, peer) = connected();
    wants(&mut ledger, peer, &[want(1, WantKind::Block), want(2, WantKind::Block), want(3, WantKind::Block)]);
    ledger.next(&peer);
    wants(&mut ledger, peer, &[want(1, WantKind::Cancel), want(2, WantKind::Cancel)]);
    assert!(ledger.handle(LedgerInput::Announced(cid(1))).ready.is_empty());
    assert_eq!(ledger.next(&peer).unwrap().0, cid(3));

    ledger.handle(LedgerInput::Wants { peer, full: true, wants: &[want(4, WantKind::Block)] });
    assert!(ledger.handle(LedgerInput::Announced(cid(3))).ready.is_empty());
    assert_eq!(ledger.next(&peer).unwrap().0, cid(4));

    ledger.handle(LedgerInput::Disconnected(peer));
    assert!(ledger.handle(LedgerInput::Announced(cid(4))).ready.is_empty());
    wants(&mut ledger, peer, &[want(5, WantKind::Block)]);
    assert!(!ledger.has_due(&peer));
}

#[test]
fn a_peer_that_does_not_read_its_answers_loses_its_wants() {
    let (mut ledger, peer) = connected();
    wants(&mut ledger, peer, &[want(1, WantKind::Block), want(2, WantKind::Block)]);
    ledger.next(&peer);
    assert_eq!(ledger.handle(LedgerInput::Stuck(peer)).dropped, 2);
    assert!(!ledger.has_due(&peer));
    assert!(ledger.handle(LedgerInput::Announced(cid(1))).ready.is_empty());
}

#[test]
fn due_wants_are_bounded() {
    let (mut ledger, peer) = connected();
    let many: Vec<_> = (0..MAX_DUE + 5).map(|number| want(number, WantKind::Have)).collect();
    assert_eq!(wants(&mut ledger, peer, &many), 5);
    // A queued WANT_HAVE can be upgraded to WANT_BLOCK even when the queue is full.
    assert_eq!(wants(&mut ledger, peer, &[want(0, WantKind::Block)]), 0);
    assert!(ledger.next(&peer).unwrap().1.block);
}

#[test]
fn wants_for_missing_blocks_are_bounded_for_each_peer() {
    let (mut ledger, peer) = connected();
    let many: Vec<_> = (0..MAX_MISSING + 5).map(|number| want(number, WantKind::Have)).collect();
    wants(&mut ledger, peer, &many);
    while ledger.next(&peer).is_some() {}
    ledger.handle(LedgerInput::Answered(peer));
    assert!(ledger.handle(LedgerInput::Announced(cid(4))).ready.is_empty());
    assert_eq!(ledger.handle(LedgerInput::Announced(cid(5))).ready, [peer]);
}

#[test]
fn wants_for_missing_blocks_are_bounded_for_all_peers() {
    let mut ledger = Ledger::default();
    let many: Vec<_> = (0..MAX_MISSING).map(|number| want(number, WantKind::Have)).collect();
    for _ in 0..MAX_MISSING_TOTAL / MAX_MISSING + 3 {
        let peer = PeerId::random();
        ledger.handle(LedgerInput::Connected(peer));
        wants(&mut ledger, peer, &many);
        while ledger.next(&peer).is_some() {}
        ledger.handle(LedgerInput::Answered(peer));
    }
    let total: usize = ledger.accounts.values().map(|account| account.missing.len()).sum();
    assert_eq!(total, MAX_MISSING_TOTAL);
}

#[test]
fn the_latest_offer_is_sent_to_each_rust_peer() {
    let (mut ledger, ours) = connected();
    let other = PeerId::random();
    ledger.handle(LedgerInput::Connected(other));
    ledger.handle(LedgerInput::RustPeer(ours));
    for frame in [&b"first"[..], b"second"] {
        assert_eq!(ledger.handle(LedgerInput::Offered { frame, contained: &[cid(1)] }).ready, [ours]);
    }
    assert!(ledger.has_due(&ours) && !ledger.has_due(&other));
    assert_eq!(ledger.take_offer(&ours), Some(b"second".to_vec()));
    assert!(!ledger.has_due(&ours));
    // An explicit want is still answered, even though the block was already pushed.
    wants(&mut ledger, ours, &[want(1, WantKind::Block)]);
    assert!(ledger.has_due(&ours));
}

#[test]
fn a_want_for_the_block_survives_the_answer_to_an_earlier_want_have() {
    let mut ledger = Ledger::default();
    let peer = PeerId::random();
    let cid = dag_cid(b"large");
    let wants = |kind| [Want { cid, kind, priority: 1, dont_have: true }];
    ledger.handle(LedgerInput::Connected(peer));
    ledger.handle(LedgerInput::Wants { peer, full: false, wants: &wants(WantKind::Have) });
    assert!(ledger.next(&peer).is_some_and(|(_, due)| !due.block));
    ledger.handle(LedgerInput::Wants { peer, full: false, wants: &wants(WantKind::Block) });
    ledger.on_had(&peer, &cid);
    assert!(ledger.next(&peer).is_some_and(|(_, due)| due.block));
}
