//! Tests of claims that come from other peers.

use cluster_core::{
    PeerId, Pin, UnixMillis, UnixSeconds,
    claims::{Claim, End, Owner, note_hidden_pin},
    pinset::Staged,
    ports::{Datastore, datastore::Tree},
    tables::{Change, Claims, Write, stored},
};
use cluster_datastore::MemoryStore;

#[test]
fn a_claim_that_arrives_ended_is_in_the_change_feed_if_its_pin_is_still_there() {
    let store = MemoryStore::new();
    let pin = Pin::new("bafkqaaa".parse().unwrap());
    let key = pin.key();
    let end = Some(End { at: UnixMillis(1), failure: None });
    let claim = Claim { end, ..Claim::new("acme".parse().unwrap(), pin) };
    let write = Write::put::<Claims>(&"AFKQAAA/acme/0".to_owned(), &claim);
    let change = Change::from(
        stored::stamp(&*store.snapshot().unwrap(), vec![write], PeerId::random(), UnixMillis(1)).unwrap(),
    );
    for has_pin in [false, true] {
        let mut staged = Staged::new(store.snapshot().unwrap());
        if has_pin {
            staged.put(Tree::Pins, key.as_bytes().to_vec(), vec![1]);
        }
        assert_eq!(change.stage(&mut staged).unwrap().iter().any(|entry| entry.key == key), has_pin);
    }
}

#[test]
fn a_plain_pin_that_loses_a_merge_is_reported_until_the_operator_has_a_claim() {
    let plain = Pin { timestamp: Some(UnixSeconds(5)), ..Pin::new("bafkqaaa".parse().unwrap()) };
    let store = MemoryStore::new();
    let key = plain.key();
    let derived = Pin { is_claimed: true, ..plain.clone() };
    let mut staged = Staged::new(store.snapshot().unwrap());
    staged.put(Tree::Pins, key.as_bytes().to_vec(), [vec![1], derived.encode()].concat());
    let is_reported = |staged: &mut Staged, hidden: &Pin| {
        note_hidden_pin(staged, &key, std::iter::once(hidden.clone())).unwrap().is_some()
    };
    assert!(!is_reported(&mut staged, &derived));
    assert!(is_reported(&mut staged, &plain));

    let write = Claim::new(Owner::Operator, plain.clone()).to_write();
    let rows =
        stored::stamp(&*store.snapshot().unwrap(), vec![write], PeerId::random(), UnixMillis(1)).unwrap();
    Change::from(rows).stage(&mut staged).unwrap();
    assert!(!is_reported(&mut staged, &plain));
    assert!(is_reported(&mut staged, &Pin { timestamp: Some(UnixSeconds(6)), ..plain }));
}
