//! Tests when the tracker gives up a copy.

use super::*;
use cluster_core::{
    pinset::{check, format},
    ports::{
        datastore::{Batch, Durability, Tree},
        rpc::Confirmation,
    },
    tracker::{Confirmations, confirmable},
};
use std::path::Path;

const MINUTE: Duration = Duration::from_secs(60);

fn on(n: u32, peers: &[PeerId]) -> OperationKind {
    let mut pin = Pin::new(cid(n));
    pin.options.replication = ReplicationFactors { min: peers.len() as i32, max: peers.len() as i32 };
    pin.allocations = peers.to_vec();
    OperationKind::Pin(Box::new(pin))
}

fn update(from: u32, to: u32) -> OperationKind {
    OperationKind::PinUpdate { pin: Box::new(Pin::new(cid(to))), from: cid(from) }
}

fn remove(n: u32) -> OperationKind {
    OperationKind::Unpin(key(n))
}

impl World {
    fn finish_all(&mut self) {
        while let Some(job) = self.started.pop_front() {
            self.finish(&job, done());
        }
    }

    /// Makes a world whose daemon holds the pins `numbers`.
    fn holding(numbers: std::ops::Range<u32>) -> Self {
        let mut w = Self::new();
        let local = w.local;
        w.submit(numbers.map(|n| on(n, &[local])));
        w.finish_all();
        w
    }

    /// Lets time pass until the tracker asks.
    fn questions(&mut self) -> Questions {
        for _ in 0..3 {
            if let Some(questions) = self.asked.pop_front() {
                return questions;
            }
            self.now = self.now.plus(MINUTE);
            self.handle(TrackerEvent::Tick { pinned: 0, waiting: 0 });
        }
        panic!("the tracker asks nothing");
    }

    /// Answers `questions`: each of `holders`, a peer and its daemon, confirms all that it was asked.
    fn answer(&mut self, questions: &Questions, holders: &[(PeerId, PeerId)], status: IpfsPinStatus) {
        let mut answers = Confirmations::beside(self.local);
        for (peer, daemon) in holders {
            let pins = questions[peer].iter().map(|key| IpfsPin { cid: key.cid(), status }).collect();
            answers.add(*peer, Confirmation { daemon: *daemon, pins });
        }
        self.handle(TrackerEvent::Answered(Some(answers)));
        self.commit();
    }

    fn confirm(&mut self, holders: &[(PeerId, PeerId)]) {
        let questions = self.questions();
        self.answer(&questions, holders, IpfsPinStatus::Recursive);
    }

    fn confirms(&self, n: u32) -> bool {
        !confirmable(&*self.store.snapshot().unwrap(), vec![key(n)]).unwrap().is_empty()
    }

    fn is_unpinning(&self, n: u32) -> bool {
        self.started.iter().any(|job| job.key == key(n) && job.action == Action::Unpin)
    }
}

#[test]
fn a_surplus_copy_goes_only_when_enough_other_daemons_hold_all_of_the_pin() {
    let mut w = World::holding(0..1);
    let b = PeerId::random();
    let c = PeerId::random();
    assert!(w.confirms(0));
    w.submit([on(0, &[b, c])]);
    assert!(!w.confirms(0), "a surplus copy frees no other copy");
    for too_few in [vec![], vec![(b, b)], vec![(b, b), (c, b)], vec![(b, b), (c, w.local)]] {
        w.confirm(&too_few);
        assert_eq!(w.state(&key(0)), Some(TrackedState::Surplus), "{too_few:?}");
    }
    let questions = w.questions();
    w.answer(&questions, &[(b, b), (c, c)], IpfsPinStatus::Direct);
    assert!(w.started.is_empty(), "they have only the root");
    w.confirm(&[(b, b), (c, c)]);
    assert!(w.is_unpinning(0));
    w.finish_all();
    assert_eq!(w.state(&key(0)), Some(TrackedState::Remote));
}

#[test]
fn a_change_voids_the_confirmations_that_were_asked_for_before_it() {
    let mut w = World::holding(0..1);
    let b = PeerId::random();
    w.submit([on(0, &[b])]);
    let questions = w.questions();
    w.submit([on(0, &[w.local])]);
    w.finish_all();
    w.submit([on(0, &[b])]);
    w.expects_ignored = true;
    w.answer(&questions, &[(b, b)], IpfsPinStatus::Recursive);
    assert_eq!(w.state(&key(0)), Some(TrackedState::Surplus));

    // A released copy is confirmed again only when it has been pinned again.
    w.confirm(&[(b, b)]);
    w.submit([on(0, &[w.local])]);
    assert!(w.is_unpinning(0) && !w.confirms(0));
    w.finish_all();
    assert!(w.confirms(0));
}

#[test]
fn many_copies_are_confirmed_in_batches() {
    let mut w = World::holding(0..5_000);
    let b = PeerId::random();
    w.submit((0..5_000).map(|n| on(n, &[b])));
    for _ in 0..10 {
        w.confirm(&[(b, b)]);
        w.finish_all();
    }
    assert_eq!(w.writer.counters().get(Counter::State(TrackedState::Remote)), 5_000);
}

#[test]
fn replaced_content_stays_until_the_newest_successor_is_complete() {
    let mut w = World::holding(0..1);
    w.submit([update(0, 1), remove(0), update(1, 2), remove(1)]);
    w.confirm(&[]);
    assert_eq!([0, 1].map(|n| w.state(&key(n))), [Some(TrackedState::Replaced); 2]);
    assert_eq!(check::check(&*w.store, &w.local).unwrap().total_mismatches(), 0);
    assert!(w.started.iter().all(|job| job.action == Action::Pin));
    w.finish_all();
    w.confirm(&[]);
    w.finish_all();
    assert_eq!([0, 1, 2].map(|n| w.state(&key(n))), [None, None, Some(TrackedState::Pinned)]);
}

#[test]
fn replaced_content_goes_when_its_successor_is_removed_or_complete_elsewhere() {
    let mut w = World::holding(0..2);
    let b = PeerId::random();
    w.submit([update(0, 10), remove(0), update(1, 11), remove(1), on(11, &[b])]);
    w.submit([remove(10)]);
    w.finish_all();
    w.confirm(&[]);
    w.finish_all();
    assert_eq!([0, 1].map(|n| w.state(&key(n))), [None, Some(TrackedState::Replaced)]);
    w.confirm(&[(b, b)]);
    w.finish_all();
    assert_eq!(w.state(&key(1)), None);
}

#[test]
fn nothing_is_unpinned_while_the_pinset_catches_up() {
    let mut w = World::holding(0..2);
    let mut walk = Batch::new();
    walk.put(Tree::Frontier, *b"missing", []);
    w.store.commit(walk, Durability::Flushed).unwrap();
    // The newest change comes first: the removal, and only then the pin that replaces it.
    w.submit([remove(0), remove(1)]);
    let mut successor = Pin::new(cid(10));
    successor.options.pin_update = Some(cid(0));
    w.submit([OperationKind::Pin(Box::new(successor))]);
    assert_eq!(w.state(&key(0)), Some(TrackedState::Replaced));
    w.pass(9 * MINUTE);
    assert!(!w.is_unpinning(1));
    w.tracker.set_behind(true);
    w.pass(MINUTE);
    assert!(!w.is_unpinning(1));
    w.tracker.set_behind(false);
    w.pass(MINUTE);
    assert!(
        w.is_unpinning(1) && !w.is_unpinning(0),
        "a block that nobody has holds up unpins only for a time"
    );
}

#[test]
fn an_unpin_that_an_older_release_decided_without_asking_is_taken_back() {
    let mut w = World::holding(0..3);
    let b = PeerId::random();
    w.submit((0..3).map(|n| on(n, &[b])));
    w.confirm(&[(b, b)]);
    let job = w.started.pop_front().unwrap();
    w.finish(&job, JobResult::Failed("no".to_owned()));
    let mut stamp = Batch::new();
    format::stamp(&mut stamp, 5);
    w.store.commit(stamp, Durability::Flushed).unwrap();
    format::ensure(&*w.store, Path::new("store")).unwrap();
    assert_eq!([0, 1, 2].map(|n| w.state(&key(n))), [Some(TrackedState::Surplus); 3]);
    assert_eq!(check::check(&*w.store, &w.local).unwrap().mismatches, [""; 0]);
}

#[test]
fn a_successor_on_every_peer_may_be_confirmed_by_any_member() {
    let mut w = World::new();
    let b = PeerId::random();
    w.tracker.set_members(vec![b]);
    w.submit([add(0)]);
    w.finish_all();
    w.submit([update(0, 1), remove(0)]);
    w.confirm(&[(b, b)]);
    assert!(w.is_unpinning(0));
}
