//! Tracks which peers are trusted (reference/wire-protocol.md#trust) and which are *forgotten*: removed with `peers rm
//! --forget`, and refused until they are added again.

use crate::tables::{OnlyListedTrusted, Retired, Rows};
use libp2p_identity::PeerId;
use parking_lot::RwLock;
use std::{collections::BTreeSet, io};

/// The configured set of trusted peers, whose changes to the pinset this peer accepts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trust {
    /// All peers.
    Everyone,
    /// This peer and the listed ones.
    Only(BTreeSet<PeerId>),
}

/// Persists the list of peers removed with `peers rm --forget`.
pub trait ForgottenPeers: Send + Sync + 'static {
    /// Replaces the stored list, blocking until it is durable.
    ///
    /// # Errors
    /// When the list could not be written; the old one stays valid.
    fn save(&self, peers: &BTreeSet<PeerId>) -> io::Result<()>;
}

/// The currently trusted peers: those in the configuration and in the tables, minus
/// those removed with `peers rm --forget`.
pub struct TrustSet {
    local: PeerId,
    trust: Trust,
    /// `trust`, as the tables change it.
    with_tables: RwLock<Trust>,
    /// The other peers that the tables call retired.
    retired: RwLock<BTreeSet<PeerId>>,
    /// The peers in `list`, which outlasts the loss of the tables, and is all that a follower can write.
    forgotten: RwLock<BTreeSet<PeerId>>,
    list: Option<Box<dyn ForgottenPeers>>,
}

impl std::fmt::Debug for TrustSet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TrustSet").field("trust", &self.trust).finish_non_exhaustive()
    }
}

impl TrustSet {
    /// Creates the set from the configured trust and the peers removed with `peers rm --forget` in earlier runs.
    pub fn new(
        local: PeerId,
        trust: Trust,
        forgotten: BTreeSet<PeerId>,
        list: Box<dyn ForgottenPeers>,
    ) -> Self {
        Self { forgotten: RwLock::new(forgotten), list: Some(list), ..Self::fixed(local, trust) }
    }

    /// Creates a set without persistent storage, which therefore does not support [`TrustSet::set_forgotten`].
    pub fn fixed(local: PeerId, trust: Trust) -> Self {
        Self {
            local,
            with_tables: RwLock::new(trust.clone()),
            trust,
            retired: RwLock::default(),
            forgotten: RwLock::default(),
            list: None,
        }
    }

    /// Returns whether a peer is trusted: it may change the pinset, and make the calls that are reserved for trusted
    /// peers.
    pub fn is_trusted(&self, peer: &PeerId) -> bool {
        *peer == self.local || (self.is_listed(peer) && !self.forgotten.read().contains(peer))
    }

    /// Returns whether the configuration and the tables make `peer` trusted, whatever the list of forgotten peers says.
    pub fn is_listed(&self, peer: &PeerId) -> bool {
        let is_listed = match &*self.with_tables.read() {
            Trust::Everyone => true,
            Trust::Only(peers) => peers.contains(peer),
        };
        is_listed && !self.is_retired(peer)
    }

    /// Takes into account whom the tables say to trust.
    pub fn follow(&self, rows: &Rows) {
        *self.retired.write() = rows.keys::<Retired>().filter(|peer| *peer != self.local).collect();
        *self.with_tables.write() = match self.trust {
            Trust::Everyone if !rows.has::<OnlyListedTrusted>(&()) => Trust::Everyone,
            _ => Trust::Only(rows.trusted().chain(self.named()).chain([self.local]).collect()),
        };
    }

    /// Returns whom this peer trusts now.
    pub fn effective(&self) -> Trust {
        let mut trust = self.with_tables.read().clone();
        if let Trust::Only(peers) = &mut trust {
            peers.retain(|peer| !self.is_forgotten(peer));
        }
        trust
    }

    /// Returns whether `peer` was removed with `peers rm --forget`.
    pub fn is_forgotten(&self, peer: &PeerId) -> bool {
        self.is_retired(peer) || self.forgotten.read().contains(peer)
    }

    /// Returns whether the tables say so, and not only this peer's own list.
    pub fn is_retired(&self, peer: &PeerId) -> bool {
        self.retired.read().contains(peer)
    }

    /// Lists the peers removed with `peers rm --forget`.
    pub fn forgotten(&self) -> Vec<PeerId> {
        self.forgotten.read().union(&self.retired.read()).copied().collect()
    }

    /// Lists the peers that the configuration names as trusted; empty when it trusts everyone.
    pub fn named(&self) -> Vec<PeerId> {
        match &self.trust {
            Trust::Everyone => Vec::new(),
            Trust::Only(peers) => peers.iter().copied().collect(),
        }
    }

    /// Adds `peer` to the list of forgotten (banned) peers, or removes it. Does blocking disk I/O until the change is
    /// durable. Returns whether the list has changed.
    ///
    /// # Errors
    /// When the list could not be written; nothing changed.
    pub fn set_forgotten(&self, peer: PeerId, forgotten: bool) -> io::Result<bool> {
        let mut current = self.forgotten.write();
        let mut next = current.clone();
        let changed = if forgotten { next.insert(peer) } else { next.remove(&peer) };
        if changed {
            self.list.as_ref().ok_or(io::ErrorKind::Unsupported)?.save(&next)?;
            *current = next;
        }
        Ok(changed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct List(bool);

    impl ForgottenPeers for List {
        fn save(&self, _: &BTreeSet<PeerId>) -> io::Result<()> {
            if self.0 { Ok(()) } else { Err(io::ErrorKind::StorageFull.into()) }
        }
    }

    #[test]
    fn a_forgotten_peer_is_not_trusted_until_it_is_taken_back() {
        let [local, listed, other] = [PeerId::random(), PeerId::random(), PeerId::random()];
        let only = Trust::Only([listed].into());
        let set = TrustSet::new(local, only, BTreeSet::new(), Box::new(List(true)));
        assert_eq!([local, listed, other].map(|p| set.is_trusted(&p)), [true, true, false]);
        set.set_forgotten(listed, true).unwrap();
        assert!(!set.is_trusted(&listed) && set.is_forgotten(&listed));
        set.set_forgotten(listed, false).unwrap();
        assert!(set.is_trusted(&listed));
        let all = TrustSet::new(local, Trust::Everyone, [other].into(), Box::new(List(true)));
        assert_eq!([local, listed, other].map(|p| all.is_trusted(&p)), [true, true, false]);
    }

    #[test]
    fn a_retired_peer_is_not_trusted_though_the_configuration_names_it() {
        let [local, named] = [PeerId::random(), PeerId::random()];
        for trust in [Trust::Only([named].into()), Trust::Everyone] {
            let set = TrustSet::fixed(local, trust);
            let retirement = crate::tables::Version { val: vec![1], marker: (1, local) };
            set.follow(&Rows::from_iter([(format!("retired/{named}"), retirement)]));
            assert!(!set.is_trusted(&named) && set.forgotten() == [named]);
        }
    }

    #[test]
    fn a_peer_stays_trusted_if_the_list_cannot_be_written() {
        let [local, other] = [PeerId::random(), PeerId::random()];
        let set = TrustSet::new(local, Trust::Everyone, BTreeSet::new(), Box::new(List(false)));
        assert!(set.set_forgotten(other, true).is_err());
        assert!(set.is_trusted(&other));
    }
}
