use super::*;
use crate::tables::Row;
use std::sync::Arc;

#[derive(Clone, Default)]
struct Disk(Arc<Mutex<KeyringRecord>>);

impl KeyringStorage for Disk {
    fn save(&self, record: &KeyringRecord) -> io::Result<()> {
        self.0.lock().clone_from(record);
        Ok(())
    }
}

fn secret(byte: u8) -> ClusterSecret {
    ClusterSecret::from_bytes([byte; 32])
}

fn start(configured: u8, disk: &Disk) -> Keyring {
    Keyring::new(secret(configured), disk.0.lock().clone(), Box::new(disk.clone()))
}

fn rotated(keyring: &Keyring, to: u8, recipient: PeerId) -> Rotation {
    keyring.rotate(secret(to), 0, [recipient].into(), false).unwrap();
    Rotation::decode(&keyring.rotation().unwrap().encode()).unwrap()
}

#[test]
fn a_peer_that_restarts_after_each_step_gets_the_new_secret_and_keeps_strangers_out() {
    let [recipient, stranger] = [(); 2].map(|()| PeerId::random());
    let disk = Disk::default();
    let rotation = rotated(&Keyring::fixed(secret(0)), 1, recipient);
    let admits = |byte, peer| start(0, &disk).admits(secret(byte).fingerprint(), &peer);
    assert!(admits(0, stranger) && start(0, &disk).follow(rotation.clone()).unwrap());
    assert!(admits(0, recipient) && !admits(0, stranger) && start(0, &disk).missing().is_some());

    assert!(!start(0, &disk).install(secret(2)).unwrap() && start(0, &disk).install(secret(1)).unwrap());
    assert!(admits(1, stranger) && start(0, &disk).accepted() == [secret(1), secret(0)]);

    assert!(start(0, &disk).follow(Rotation { is_retired: true, ..rotation.clone() }).unwrap());
    assert!(!start(0, &disk).follow(rotation).unwrap(), "an older row of a restored store");
    assert_eq!([0, 1].map(|configured| start(configured, &disk).accepted()), [[secret(1)], [secret(1)]]);
}

#[test]
fn a_secret_that_is_changed_by_hand_wins_over_the_last_rotation() {
    let disk = Disk::default();
    let rotation = rotated(&start(0, &disk), 1, PeerId::random());
    let keyring = start(9, &disk);
    assert!(!keyring.follow(rotation).unwrap());
    assert!(keyring.accepted() == [secret(9)] && keyring.admits(secret(9).fingerprint(), &PeerId::random()));
}

#[test]
fn a_peer_that_has_missed_a_rotation_or_has_lost_against_one_follows_the_newest() {
    let [one, other, off] = [(); 3].map(|()| Keyring::fixed(secret(0)));
    let peer = PeerId::random();
    rotated(&one, 1, peer);
    rotated(&other, 2, peer);
    let newest = rotated(&one, 3, peer);
    assert_eq!(one.accepted(), [3, 1, 0].map(secret));
    for keyring in [other, off] {
        assert!(keyring.follow(newest.clone()).unwrap() && keyring.install(secret(3)).unwrap());
        assert_eq!(keyring.accepted(), [3, 0].map(secret));
    }
}

#[test]
fn a_peer_that_joins_after_a_rotation_overrides_the_replaced_secret_too() {
    let disk = Disk::default();
    assert!(start(1, &disk).follow(rotated(&Keyring::fixed(secret(0)), 1, PeerId::random())).unwrap());
    assert!(start(0, &disk).current() == secret(1));
}
