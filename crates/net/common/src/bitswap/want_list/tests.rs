use super::{FIRST_PEER_WAIT, PEERS_PER_ROUND, PROVIDER_WAIT, RETRIES, ROUND, WantInput, WantList};
use crate::bitswap::message::{WantKind, dag_cid};
use cid::Cid;
use cluster_core::PeerId;
use std::time::{Duration, Instant};

fn cid(number: usize) -> Cid {
    dag_cid(&number.to_be_bytes())
}

/// A want list with connected peers, and a clock that only the test moves.
struct Bench {
    list: WantList,
    now: Instant,
    peers: Vec<PeerId>,
}

impl Bench {
    fn new(peers: usize) -> Self {
        let mut bench = Self { list: WantList::default(), now: Instant::now(), peers: Vec::new() };
        for _ in 0..peers {
            let peer = PeerId::random();
            bench.peers.push(peer);
            bench.handle(WantInput::Connected(peer));
        }
        bench
    }

    fn handle(&mut self, input: WantInput) -> Vec<PeerId> {
        self.list.handle(input, self.now)
    }

    fn want(&mut self, number: usize, first: Option<usize>) {
        let first = first.map(|peer| self.peers[peer]);
        let ready = self.handle(WantInput::Want { cid: cid(number), first });
        for peer in ready {
            assert!(self.list.has_outgoing(&peer));
        }
    }

    fn release(&mut self, number: usize, from: Option<usize>) {
        let from = from.map(|peer| self.peers[peer]);
        self.handle(WantInput::Release { cid: cid(number), from });
    }

    fn presence(&mut self, peer: usize, number: usize, have: bool) {
        self.handle(WantInput::Presence { peer: self.peers[peer], cid: cid(number), have });
    }

    /// Takes the entry queued for `peer`, if any, and asserts that it is for block 1.
    fn sent_to(&mut self, peer: usize) -> Option<WantKind> {
        let taken = self.list.take_outgoing(&self.peers[peer], 10);
        assert!(taken.iter().all(|(other, _)| *other == cid(1)) && taken.len() < 2);
        taken.first().map(|(_, kind)| *kind)
    }

    /// Advances the clock by `duration`, sending a `Tick` at each deadline on the way.
    fn wait(&mut self, duration: Duration) {
        let until = self.now + duration;
        while let Some(alarm) = self.list.next_alarm()
            && alarm <= until
        {
            self.now = alarm;
            self.handle(WantInput::Tick);
            assert!(self.list.next_alarm().is_none_or(|next| next > alarm), "an alarm was set for the past");
        }
        self.now = until;
    }
}

#[test]
fn the_block_is_requested_from_the_first_peer_alone() {
    let mut bench = Bench::new(3);
    bench.want(1, Some(1));
    assert_eq!((bench.sent_to(0), bench.sent_to(1), bench.sent_to(2)), (None, Some(WantKind::Block), None));
    bench.release(1, Some(1));
    assert_eq!((bench.sent_to(0), bench.sent_to(1), bench.sent_to(2)), (None, None, None));
    assert_eq!(bench.list.next_alarm(), None);
}

#[test]
fn other_peers_get_the_want_if_the_first_does_not_serve_it() {
    let cases: [fn(&mut Bench); 4] = [
        |bench| bench.presence(0, 1, false),
        |bench| bench.wait(FIRST_PEER_WAIT),
        |bench| drop(bench.handle(WantInput::Disconnected(bench.peers[0]))),
        |bench| drop(bench.handle(WantInput::Unsupported(bench.peers[0]))),
    ];
    for case in cases {
        let mut bench = Bench::new(3);
        bench.want(1, Some(0));
        assert_eq!((bench.sent_to(0), bench.sent_to(1)), (Some(WantKind::Block), None));
        case(&mut bench);
        assert_eq!(
            (bench.sent_to(0), bench.sent_to(1), bench.sent_to(2)),
            (None, Some(WantKind::Have), Some(WantKind::Have))
        );
    }
    // The block's expected provider (`first`) is either not connected or not given.
    let mut bench = Bench::new(2);
    bench.handle(WantInput::Want { cid: cid(1), first: Some(PeerId::random()) });
    assert_eq!((bench.sent_to(0), bench.sent_to(1)), (Some(WantKind::Have), Some(WantKind::Have)));
}

#[test]
fn the_block_is_requested_from_one_provider_after_the_other() {
    let mut bench = Bench::new(3);
    bench.want(1, None);
    (0..3).for_each(|peer| assert_eq!(bench.sent_to(peer), Some(WantKind::Have)));
    bench.presence(2, 1, true);
    bench.presence(1, 1, true);
    bench.presence(0, 1, true);
    assert_eq!((bench.sent_to(0), bench.sent_to(1), bench.sent_to(2)), (None, None, Some(WantKind::Block)));

    bench.wait(PROVIDER_WAIT - Duration::from_millis(1));
    assert_eq!((bench.sent_to(0), bench.sent_to(1)), (None, None));
    bench.wait(Duration::from_millis(1));
    let second = if let Some(kind) = bench.sent_to(0) { (0, kind) } else { (1, bench.sent_to(1).unwrap()) };
    assert_eq!(second.1, WantKind::Block);
    let third = 1 - second.0;
    bench.handle(WantInput::Disconnected(bench.peers[second.0]));
    assert_eq!(bench.sent_to(third), Some(WantKind::Block));

    // The third peer delivers the block. The slow peer is sent a cancel; the disconnected peer is not.
    bench.release(1, Some(third));
    assert_eq!(
        (bench.sent_to(third), bench.sent_to(second.0), bench.sent_to(2)),
        (None, None, Some(WantKind::Cancel))
    );
}

#[test]
fn if_a_provider_loses_the_block_the_next_one_is_asked_at_once() {
    let mut bench = Bench::new(2);
    bench.want(1, None);
    bench.presence(0, 1, true);
    bench.presence(1, 1, true);
    assert_eq!((bench.sent_to(0), bench.sent_to(1)), (Some(WantKind::Block), Some(WantKind::Have)));
    bench.presence(0, 1, false);
    assert_eq!((bench.sent_to(0), bench.sent_to(1)), (None, Some(WantKind::Block)));
}

#[test]
fn a_want_is_repeated_each_round_except_to_a_provider_that_has_time_left() {
    let mut bench = Bench::new(2);
    bench.want(1, None);
    bench.sent_to(0);
    bench.presence(0, 1, false);
    bench.sent_to(1);
    bench.wait(ROUND - Duration::from_secs(1));
    assert_eq!((bench.sent_to(0), bench.sent_to(1)), (None, None));
    bench.presence(1, 1, true);
    assert_eq!(bench.sent_to(1), Some(WantKind::Block));
    bench.wait(Duration::from_secs(1));
    assert_eq!((bench.sent_to(0), bench.sent_to(1)), (Some(WantKind::Have), None));
    bench.wait(ROUND);
    assert_eq!((bench.sent_to(0), bench.sent_to(1)), (Some(WantKind::Have), Some(WantKind::Have)));
}

#[test]
fn only_peers_that_may_know_of_a_want_get_its_cancel() {
    let mut bench = Bench::new(2);
    bench.want(1, Some(0));
    // The want was never sent, so no cancel is needed.
    bench.release(1, None);
    assert_eq!(bench.sent_to(0), None);

    bench.want(1, Some(0));
    assert_eq!(bench.sent_to(0), Some(WantKind::Block));
    bench.release(1, None);
    // Request and release the block again while the first cancel is still queued. A cancel must still be sent.
    bench.want(1, Some(0));
    bench.release(1, None);
    assert_eq!(bench.sent_to(0), Some(WantKind::Cancel));
    bench.want(1, Some(0));
    assert_eq!(bench.sent_to(0), Some(WantKind::Block));
}

#[test]
fn a_second_fetch_sends_the_want_to_its_first_peer_without_requesting_the_block_twice() {
    let mut bench = Bench::new(3);
    bench.want(1, Some(0));
    bench.want(1, Some(1));
    bench.want(1, Some(1));
    bench.want(1, None);
    assert_eq!(
        (bench.sent_to(0), bench.sent_to(1), bench.sent_to(2)),
        (Some(WantKind::Block), Some(WantKind::Have), None)
    );
}

#[test]
fn a_new_peer_gets_the_wants_that_are_not_reserved_for_another() {
    let mut bench = Bench::new(1);
    bench.want(1, None);
    bench.want(2, Some(0));
    let late = PeerId::random();
    assert_eq!(bench.handle(WantInput::Connected(late)), [late]);
    assert_eq!(bench.list.take_outgoing(&late, 10), [(cid(1), WantKind::Have)]);
}

#[test]
fn wants_queued_at_one_moment_go_out_together_up_to_a_limit() {
    let mut bench = Bench::new(1);
    for number in 0..10 {
        bench.want(number, Some(0));
    }
    let peer = bench.peers[0];
    let taken = bench.list.take_outgoing(&peer, 7);
    assert_eq!(taken, (0..7).map(|number| (cid(number), WantKind::Block)).collect::<Vec<_>>());
    assert_eq!(bench.list.take_outgoing(&peer, 7).len(), 3);
    assert!(!bench.list.has_outgoing(&peer));
}

#[test]
fn the_number_of_peers_asked_in_one_round_is_limited() {
    let mut bench = Bench::new(PEERS_PER_ROUND + 7);
    bench.want(1, None);
    let count =
        |bench: &mut Bench| (0..bench.peers.len()).filter(|peer| bench.sent_to(*peer).is_some()).count();
    assert_eq!(count(&mut bench), PEERS_PER_ROUND);
    bench.wait(ROUND);
    assert_eq!(count(&mut bench), PEERS_PER_ROUND + 7);
}

#[test]
fn wants_of_a_lost_stream_are_sent_again_at_once_and_then_with_growing_pauses() {
    let mut bench = Bench::new(2);
    let peer = bench.peers[0];
    bench.want(1, Some(0));
    assert_eq!(bench.sent_to(0), Some(WantKind::Block));
    bench.handle(WantInput::StreamLost(peer));
    assert_eq!(bench.sent_to(0), Some(WantKind::Block));
    // On a second consecutive stream failure, the want goes to the other peers, and `peer` is retried after a
    // back-off.
    bench.handle(WantInput::StreamLost(peer));
    assert_eq!((bench.sent_to(0), bench.sent_to(1)), (None, Some(WantKind::Have)));
    bench.wait(RETRIES.first * 2);
    assert_eq!(bench.sent_to(0), Some(WantKind::Have));
    bench.handle(WantInput::Unreachable(peer));
    bench.wait(RETRIES.first * 4 - Duration::from_millis(1));
    assert_eq!(bench.sent_to(0), None);
    bench.wait(Duration::from_millis(1));
    assert_eq!(bench.sent_to(0), Some(WantKind::Have));
    // A message from the peer resets its failure count.
    bench.handle(WantInput::MessageReceived(peer));
    bench.handle(WantInput::StreamLost(peer));
    assert_eq!(bench.sent_to(0), Some(WantKind::Have));
}

#[test]
fn the_pause_of_an_unreachable_peer_has_an_upper_limit() {
    let mut bench = Bench::new(1);
    let peer = bench.peers[0];
    bench.want(1, None);
    for _ in 0..40 {
        bench.sent_to(0);
        bench.handle(WantInput::Unreachable(peer));
        bench.wait(RETRIES.max);
        assert_eq!(bench.sent_to(0), Some(WantKind::Have));
    }
}

#[test]
fn a_peer_without_the_protocol_gets_wants_once_it_sends_something() {
    let mut bench = Bench::new(1);
    let peer = bench.peers[0];
    bench.want(1, Some(0));
    bench.handle(WantInput::Unsupported(peer));
    bench.wait(ROUND * 3);
    assert_eq!(bench.sent_to(0), None);
    bench.handle(WantInput::MessageReceived(peer));
    assert_eq!(bench.sent_to(0), Some(WantKind::Have));
}

#[test]
fn no_state_is_left_after_all_wants_ended() {
    let mut bench = Bench::new(3);
    for number in 0..100 {
        bench.want(number, Some(number % 3));
    }
    bench.wait(FIRST_PEER_WAIT * 2);
    for number in 0..100 {
        bench.release(number, None);
    }
    for peer in bench.peers.clone() {
        // The wants were never sent, so there is nothing to cancel.
        assert!(!bench.list.has_outgoing(&peer));
        bench.handle(WantInput::Disconnected(peer));
    }
    assert!(bench.list.wants.is_empty() && bench.list.alarms.is_empty() && bench.list.peers.is_empty());
}
