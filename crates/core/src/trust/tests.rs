use super::{Standing::*, *};
use crate::tables::{Row, Version, Voucher};
use libp2p_identity::Keypair;
use std::sync::Arc;

/// Without a record, the disk is full.
#[derive(Clone)]
struct Disk(Option<Arc<Mutex<Option<TrustRecord>>>>);

impl TrustStorage for Disk {
    fn save_forgotten(&self, _: &BTreeSet<PeerId>) -> io::Result<()> {
        self.0.as_ref().map(drop).ok_or(io::ErrorKind::StorageFull.into())
    }

    fn save_record(&self, record: &TrustRecord) -> io::Result<()> {
        *self.0.as_ref().ok_or(io::ErrorKind::StorageFull)?.lock() = Some(record.clone());
        Ok(())
    }
}

fn start(local: PeerId, trust: Trust, disk: &Disk) -> TrustSet {
    let record = disk.0.as_ref().and_then(|record| record.lock().clone());
    TrustSet::new(local, trust, (BTreeSet::new(), record), Box::new(disk.clone()))
}

fn rows<const N: usize>(time: u64, rows: [(String, Vec<u8>); N]) -> Rows {
    rows.into_iter().map(|(name, val)| (name, Version { val, marker: (time, PeerId::random()) })).collect()
}

fn opening(known: PeerId, invited: PeerId) -> Rows {
    rows(
        5,
        [
            ("only-listed-trusted".to_owned(), vec![1]),
            (format!("trusted/{known}"), Voucher::of_opening().encode()),
            (format!("trusted/{invited}"), Voucher::new(&invited, &Keypair::generate_ed25519()).encode()),
        ],
    )
}

#[test]
fn a_list_wins_over_the_opening_but_not_over_an_invitation() {
    let peers @ [local, known, invited, named, _] = [(); 5].map(|()| PeerId::random());
    for (trust, before, after) in [
        (
            Trust::Everyone,
            [Itself, HasSecret, HasSecret, HasSecret, HasSecret],
            [Itself, KnownAtOpening, Invited, Unlisted, Unlisted],
        ),
        (
            Trust::Only([named].into()),
            [Itself, Unlisted, Unlisted, Configured, Unlisted],
            [Itself, Unlisted, Invited, Configured, Unlisted],
        ),
    ] {
        let set = TrustSet::fixed(local, trust.clone());
        assert_eq!(peers.map(|peer| set.standing(&peer)), before);
        set.follow(&opening(known, invited));
        assert_eq!(peers.map(|peer| set.standing(&peer)), after);
        assert_eq!(set.beyond_configuration(), Vec::from_iter((trust != Trust::Everyone).then_some(invited)));
        set.follow(&rows(6, [invited, named].map(|peer| (format!("retired/{peer}"), vec![1]))));
        assert_eq!([invited, named].map(|peer| set.standing(&peer)), [Removed; 2]);
    }
}

#[test]
fn neither_an_empty_nor_an_older_store_widens_trust() {
    let [local, known, stranger] = [(); 3].map(|()| PeerId::random());
    let disk = Disk(Some(Arc::default()));
    let set = start(local, Trust::Everyone, &disk);
    set.follow(&opening(known, local));
    assert!(!set.is_saved() && set.save().is_ok() && set.is_saved());
    let set = start(local, Trust::Everyone, &disk);
    for store in [Rows::default(), rows(4, [("only-listed-trusted".to_owned(), Vec::new())])] {
        set.follow(&store);
        assert_eq!([known, stranger].map(|peer| set.is_trusted(&peer)), [true, false]);
    }
}

#[test]
fn a_full_disk_keeps_the_restriction_in_force_but_forgets_nobody() {
    let [local, known, stranger] = [(); 3].map(|()| PeerId::random());
    let set = start(local, Trust::Everyone, &Disk(None));
    set.follow(&opening(known, local));
    assert!(set.save().is_err() && !set.is_saved() && !set.is_trusted(&stranger));
    assert!(set.set_forgotten(known, true).is_err() && set.is_trusted(&known));
}

#[test]
fn a_forgotten_peer_is_not_trusted_until_it_is_taken_back() {
    let [local, listed] = [(); 2].map(|()| PeerId::random());
    let set = start(local, Trust::Only([listed].into()), &Disk(Some(Arc::default())));
    set.set_forgotten(listed, true).unwrap();
    assert!(!set.is_trusted(&listed) && set.forgotten() == [listed]);
    set.set_forgotten(listed, false).unwrap();
    assert!(set.is_trusted(&listed));
}

#[test]
fn the_writers_decide_whether_a_peer_is_accepted() {
    let peers @ [known, invited, _] = [(); 3].map(|()| PeerId::random());
    let sets = peers.map(|local| TrustSet::fixed(local, Trust::Everyone));
    let accepted = || sets.each_ref().map(TrustSet::is_accepted);
    assert_eq!(accepted(), [Some(true); 3]);
    sets.iter().for_each(|set| set.follow(&opening(known, invited)));
    assert_eq!(accepted(), [Some(true), Some(true), None]);
    sets.iter().for_each(|set| set.set_accepted(false));
    assert_eq!(accepted(), [Some(false); 3]);
}

#[test]
fn only_a_new_peer_waits_for_its_bootstrap_peer() {
    let [local, bootstrap, other] = [(); 3].map(|()| PeerId::random());
    let disk = Disk(Some(Arc::default()));
    let set = start(local, Trust::Everyone, &disk);
    set.await_bootstrap([bootstrap]);
    set.on_tables_of(&other);
    assert_eq!([bootstrap, other].map(|peer| set.may_merge_from(&peer)), [true, false]);
    set.on_tables_of(&bootstrap);
    assert!(set.may_merge_from(&other) && set.save().is_ok());
    let set = start(local, Trust::Everyone, &disk);
    set.await_bootstrap([bootstrap]);
    assert!(!set.awaits_bootstrap());
}
