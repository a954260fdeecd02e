//! The two ends of a confirmation: what a peer may confirm, and how the confirmations of other peers are counted.

use crate::{
    PeerId, Pin, PinKey,
    pinset::{TrackedState, read},
    ports::{
        datastore::{Snapshot, StoreError},
        ipfs_connector::{IpfsPin, IpfsPinStatus},
        rpc::Confirmation,
    },
};
use std::collections::{BTreeSet, HashMap};

/// Returns those of `keys` that this peer confirms if its IPFS daemon holds them: they are allocated to it, and it has
/// pinned them since. `view` must be on disk before the answer is sent, or a power cut could bring back an older
/// decision to unpin.
///
/// # Errors
/// When the store fails.
pub fn confirmable(view: &dyn Snapshot, keys: Vec<PinKey>) -> Result<Vec<IpfsPin>, StoreError> {
    let pinned = read::tracked_pins(view, keys)?
        .into_iter()
        .filter(|tracked| tracked.row.state == TrackedState::Pinned);
    let as_on_daemon = |pin: Pin| IpfsPin { cid: pin.cid, status: IpfsPinStatus::of(pin.depth) };
    Ok(pinned.filter_map(|tracked| tracked.pin).map(as_on_daemon).collect())
}

/// The copies that other peers have confirmed, as seen by a peer that is about to give up its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Confirmations {
    /// The IPFS daemon whose copies are to go.
    losing: PeerId,
    /// The other peers that use this daemon.
    sharing: BTreeSet<PeerId>,
    /// The copies of each pin. Two peers on one daemon are one copy.
    copies: HashMap<PinKey, Vec<Confirmed>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Confirmed {
    peer: PeerId,
    daemon: PeerId,
    status: IpfsPinStatus,
}

impl Confirmations {
    /// Starts to count the copies on daemons other than `losing`.
    pub fn beside(losing: PeerId) -> Self {
        Self { losing, sharing: BTreeSet::new(), copies: HashMap::new() }
    }

    /// Counts the answer of `peer`.
    pub fn add(&mut self, peer: PeerId, Confirmation { daemon, pins }: Confirmation) {
        if daemon == self.losing {
            self.sharing.insert(peer);
            return;
        }
        for pin in pins {
            let holders = self.copies.entry(PinKey::from_cid(&pin.cid)).or_default();
            if holders.iter().all(|holder| holder.daemon != daemon) {
                holders.push(Confirmed { peer, daemon, status: pin.status });
            }
        }
    }

    /// Returns the number of confirmed copies of `pin`.
    pub fn copies(&self, pin: &Pin) -> usize {
        self.holders(pin).count()
    }

    /// Returns the peer that has confirmed `pin`, if there is exactly one copy.
    pub fn sole_holder(&self, pin: &Pin) -> Option<PeerId> {
        let mut holders = self.holders(pin);
        holders.next().filter(|_| holders.next().is_none())
    }

    /// Counts no copy of the pin `key` any more.
    pub fn withdraw(&mut self, key: &PinKey) {
        self.copies.remove(key);
    }

    fn holders(&self, pin: &Pin) -> impl Iterator<Item = PeerId> {
        let copies = self.copies.get(&pin.key()).into_iter().flatten();
        copies.filter(|copy| copy.status.satisfies(pin.depth)).map(|copy| copy.peer)
    }

    /// Returns whether the copy that is to go is also the copy of a peer to which `pin` is allocated.
    pub fn is_shared(&self, pin: &Pin) -> bool {
        pin.allocations.iter().any(|peer| self.sharing.contains(peer))
    }
}
