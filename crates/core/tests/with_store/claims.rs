//! Tests of claims that come from other peers.

use cluster_core::{
    PeerId, Pin, UnixMillis,
    claims::{Claim, End},
    pinset::Staged,
    ports::{Datastore, datastore::Tree},
    tables::{Change, Claims, Write, stored},
};
use cluster_datastore::MemoryStore;

#[test]
fn a_claim_that_arrives_ended_is_in_the_change_feed_if_its_pin_is_still_there() {
    let (store, pin) = (MemoryStore::new(), Pin::new("bafkqaaa".parse().unwrap()));
    let (key, end) = (pin.key(), Some(End { at: UnixMillis(1), failure: None }));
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
