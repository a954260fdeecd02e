//! Decides who is trusted (reference/trust.md#who-is-trusted).

mod standing;
#[cfg(test)]
mod tests;

pub use standing::Standing;

use crate::tables::{OnlyListedTrusted, Retired, Rows, Trusted};
use libp2p_identity::PeerId;
use parking_lot::{Mutex, RwLock};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

/// The configured set of trusted peers, whose changes to the pinset this peer accepts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trust {
    /// All peers.
    Everyone,
    /// This peer and the listed ones.
    Only(BTreeSet<PeerId>),
}

/// What a peer keeps about trust outside its store, so that losing or restoring the store never widens trust.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrustRecord {
    /// The newest version of each row [about trust](Rows::about_trust).
    pub rows: Rows,
    /// Whether another writer trusted this peer when they were last asked.
    pub is_accepted: Option<bool>,
    /// The writers that this peer knew when it was last in touch. A release before 0.7.0 has not recorded them.
    pub familiar: Option<BTreeSet<PeerId>>,
}

impl TrustRecord {
    /// Returns whether the secret no longer makes a peer trusted.
    pub fn is_restricted(&self) -> bool {
        self.rows.has::<OnlyListedTrusted>(&())
    }
}

/// Persists trust. Each method blocks until its write is durable, and leaves the old state if it fails.
pub trait TrustStorage: Send + Sync + 'static {
    /// Replaces the list of the peers that were removed with `peers rm --forget`.
    fn save_forgotten(&self, peers: &BTreeSet<PeerId>) -> io::Result<()>;

    /// Replaces the record.
    fn save_record(&self, record: &TrustRecord) -> io::Result<()>;
}

/// The currently trusted peers.
pub struct TrustSet {
    local: PeerId,
    configured: Trust,
    /// The peers of `--bootstrap`, which stay trusted when `*` is restricted.
    also_named: BTreeSet<PeerId>,
    /// Whether the secret is one for followers, which restricts the cluster whatever the rows say.
    has_public_secret: bool,
    state: RwLock<State>,
    /// The record as it is on disk.
    saved: Mutex<Option<TrustRecord>>,
    /// This list is all that a follower can write.
    forgotten: RwLock<BTreeSet<PeerId>>,
    storage: Option<Box<dyn TrustStorage>>,
}

/// The record, decoded once, because every message needs a decision.
#[derive(Default)]
struct State {
    record: TrustRecord,
    is_restricted: bool,
    vouched: BTreeMap<PeerId, Standing>,
    retired: BTreeSet<PeerId>,
    /// See [`TrustSet::await_bootstrap`].
    bootstrap: Option<BTreeSet<PeerId>>,
    /// See [`TrustSet::note_contact`].
    is_in_touch: bool,
    /// The writers that others have named since this peer was last in touch, each with who has named it.
    named_by: BTreeMap<PeerId, PeerId>,
    /// Whether this peer knew no other writer at its start, or when it was last in touch. All are new to it then.
    is_finding_its_cluster: bool,
}

impl State {
    fn may_have_missed_rotation(&self) -> bool {
        let knows_writers = self.record.familiar.as_ref().is_some_and(|familiar| !familiar.is_empty());
        knows_writers && !self.is_in_touch && !self.is_finding_its_cluster
    }

    fn is_stranger(&self, peer: &PeerId) -> bool {
        let is_familiar = self.record.familiar.iter().any(|familiar| familiar.contains(peer));
        self.may_have_missed_rotation()
            && !is_familiar
            && !self.vouched.contains_key(peer)
            && !self.named_by.contains_key(peer)
    }
}

impl std::fmt::Debug for TrustSet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TrustSet").field("configured", &self.configured).finish_non_exhaustive()
    }
}

impl TrustSet {
    /// Creates the set from the configuration, and from what `storage` has kept of earlier runs.
    pub fn new(
        local: PeerId,
        configured: Trust,
        (forgotten, record): (BTreeSet<PeerId>, Option<TrustRecord>),
        storage: Box<dyn TrustStorage>,
    ) -> Self {
        let set = Self {
            forgotten: RwLock::new(forgotten),
            storage: Some(storage),
            ..Self::fixed(local, configured)
        };
        if let Some(record) = &record {
            set.follow(&record.rows);
            set.state.write().record.is_accepted = record.is_accepted;
        }
        let familiar = record.as_ref().map_or(Some(BTreeSet::new()), |record| record.familiar.clone());
        set.state.write().is_finding_its_cluster = familiar.as_ref().is_some_and(BTreeSet::is_empty);
        set.state.write().record.familiar = familiar;
        *set.saved.lock() = record;
        set
    }

    /// Creates a set without persistent storage, which therefore does not support [`TrustSet::set_forgotten`].
    pub fn fixed(local: PeerId, configured: Trust) -> Self {
        let (also_named, state, saved, forgotten) = Default::default();
        Self {
            local,
            configured,
            also_named,
            has_public_secret: false,
            state,
            saved,
            forgotten,
            storage: None,
        }
    }

    /// Has `peers` count as configured beside `*`.
    #[must_use]
    pub fn naming(self, peers: &[PeerId]) -> Self {
        Self { also_named: peers.iter().copied().collect(), ..self }
    }

    /// Says that the peer's secret is [public](crate::secret::SecretKind::Public). A list of `trusted_peers` ignores it anyway.
    #[must_use]
    pub fn with_public_secret(self) -> Self {
        let has_public_secret = self.configured == Trust::Everyone;
        self.state.write().is_restricted |= has_public_secret;
        Self { has_public_secret, ..self }
    }

    /// Decides whether `peer` is trusted, and why. Every other answer about trust is derived from this one.
    pub fn standing(&self, peer: &PeerId) -> Standing {
        match self.standing_by_tables(peer) {
            Standing::Itself => Standing::Itself,
            _ if self.forgotten.read().contains(peer) => Standing::Removed,
            standing => standing,
        }
    }

    fn standing_by_tables(&self, peer: &PeerId) -> Standing {
        let state = self.state.read();
        match (&self.configured, state.vouched.get(peer)) {
            _ if *peer == self.local => Standing::Itself,
            _ if state.retired.contains(peer) => Standing::Removed,
            (Trust::Only(peers), _) if peers.contains(peer) => Standing::Configured,
            (_, Some(Standing::Invited)) => Standing::Invited,
            (Trust::Only(_), _) => Standing::Unlisted,
            (Trust::Everyone, _) if !state.is_restricted => {
                let is_stranger = state.is_stranger(peer) && !self.also_named.contains(peer);
                if is_stranger { Standing::Stranger } else { Standing::HasSecret }
            }
            (Trust::Everyone, None) if self.also_named.contains(peer) => Standing::Configured,
            (Trust::Everyone, voucher) => voucher.copied().unwrap_or(Standing::Unlisted),
        }
    }

    /// Returns whether a peer may change the pinset, and make the calls that are reserved for trusted peers.
    pub fn is_trusted(&self, peer: &PeerId) -> bool {
        self.standing(peer).is_trusted()
    }

    /// Returns whether the configuration and the tables make `peer` trusted, whatever the list of forgotten peers says.
    pub fn is_listed(&self, peer: &PeerId) -> bool {
        self.standing_by_tables(peer).is_trusted()
    }

    /// Merges the rows about trust into the record. Older versions and missing rows change nothing.
    pub fn follow(&self, rows: &Rows) {
        let state = &mut *self.state.write();
        if state.record.rows.merge(&rows.about_trust()) {
            let rows = &state.record.rows;
            let vouched = rows.list::<Trusted>().map(|(peer, voucher)| {
                (peer, if voucher.is_of_opening() { Standing::KnownAtOpening } else { Standing::Invited })
            });
            state.vouched = vouched.collect();
            state.retired = rows.keys::<Retired>().filter(|peer| *peer != self.local).collect();
            state.is_restricted = state.record.is_restricted() || self.has_public_secret;
        }
    }

    /// Returns the rows of the record.
    pub fn rows(&self) -> Rows {
        self.state.read().record.rows.clone()
    }

    /// Returns whether the record on disk is up to date.
    pub fn is_saved(&self) -> bool {
        let saved = self.saved.lock();
        let state = self.state.read();
        // Without a record, the next start waits for the bootstrap peer too.
        self.storage.is_none() || state.bootstrap.is_some() || saved.as_ref() == Some(&state.record)
    }

    /// Writes the record, and blocks until it is durable.
    ///
    /// # Errors
    /// When it cannot be written. It is in force all the same.
    pub fn save(&self) -> io::Result<()> {
        let mut saved = self.saved.lock();
        let record = self.state.read().record.clone();
        self.storage.iter().try_for_each(|storage| storage.save_record(&record))?;
        *saved = Some(record);
        Ok(())
    }

    /// Returns whether the secret no longer makes a peer trusted.
    pub fn is_restricted(&self) -> bool {
        self.state.read().is_restricted
    }

    /// Returns whether `trusted_peers` is a list, and not `*`.
    pub fn has_list(&self) -> bool {
        self.configured != Trust::Everyone
    }

    /// Returns whom this peer trusts now.
    pub fn effective(&self) -> Trust {
        if self.configured == Trust::Everyone && !self.is_restricted() {
            return Trust::Everyone;
        }
        Trust::Only(self.mentioned().into_iter().filter(|peer| self.is_trusted(peer)).collect())
    }

    /// Lists this peer, and those that the configuration or a voucher names.
    pub fn mentioned(&self) -> BTreeSet<PeerId> {
        let state = self.state.read();
        let also_named = self.also_named.iter().filter(|_| state.is_restricted);
        state.vouched.keys().chain(also_named).copied().chain(self.named()).chain([self.local]).collect()
    }

    /// Lists the peers that are trusted although `trusted_peers` is a list without them.
    pub fn beyond_configuration(&self) -> Vec<PeerId> {
        let is_beyond =
            |peer: &PeerId| self.configured != Trust::Everyone && self.standing(peer) == Standing::Invited;
        self.mentioned().into_iter().filter(is_beyond).collect()
    }

    /// Returns whether the other writers take this peer's changes; `None` until one of them has been asked. Before the
    /// restriction, the answer is always yes, as in Go.
    pub fn is_accepted(&self) -> Option<bool> {
        let state = self.state.read();
        if !state.is_restricted {
            return Some(true);
        }
        // Such a peer may be all that is left of its cluster.
        let knows_no_writer = !state.record.is_restricted() && self.also_named.is_empty();
        state
            .record
            .is_accepted
            .or((knows_no_writer || state.vouched.contains_key(&self.local)).then_some(true))
    }

    /// Returns whether this peer has a signed voucher, from an invitation or from its restore.
    pub fn is_invited(&self) -> bool {
        self.state.read().vouched.get(&self.local) == Some(&Standing::Invited)
    }

    /// Notes whether a writer trusts this peer, or all that have answered do not.
    pub fn set_accepted(&self, is_accepted: bool) {
        self.state.write().record.is_accepted = Some(is_accepted);
    }

    /// Notes whether this peer is in touch with the other `writers`. While it is not, the secret may have been rotated without
    /// its knowledge, and so makes only those peers trusted that it has known before.
    pub fn note_contact(&self, is_in_touch: bool, writers: impl IntoIterator<Item = PeerId>) {
        let mut state = self.state.write();
        state.is_in_touch = is_in_touch;
        if is_in_touch || state.record.familiar.is_none() {
            let familiar = BTreeSet::from_iter(writers);
            state.is_finding_its_cluster = familiar.is_empty();
            state.record.familiar = Some(familiar);
            state.named_by.clear();
        }
    }

    /// Records the writers that a new peer meets. If it stops before it is in touch, it must not trust everybody at its next start.
    pub fn note_met(&self, writers: impl IntoIterator<Item = PeerId>) {
        let mut state = self.state.write();
        if state.is_finding_its_cluster {
            state.record.familiar.get_or_insert_default().extend(writers);
        }
    }

    /// Returns what was [noted](TrustSet::note_contact) last.
    pub fn is_in_touch(&self) -> bool {
        self.state.read().is_in_touch
    }

    /// Returns whether another writer may have rotated the secret without this peer's knowledge.
    pub fn may_have_missed_rotation(&self) -> bool {
        self.state.read().may_have_missed_rotation()
    }

    /// Returns whether this peer knew `peer` when it was last in touch, or the operator has named it.
    pub fn is_familiar(&self, peer: &PeerId) -> bool {
        self.state.read().record.familiar.as_ref().is_none_or(|familiar| familiar.contains(peer))
    }

    /// Makes `peer` no stranger on the word of the writer `by`. That does not make it familiar, because `by` may turn out to be removed.
    pub fn note_named(&self, peer: PeerId, by: PeerId) {
        self.state.write().named_by.entry(peer).or_insert(by);
    }

    /// Returns the writer on whose [word](TrustSet::note_named) `peer` is no stranger.
    pub fn named_by(&self, peer: &PeerId) -> Option<PeerId> {
        self.state.read().named_by.get(peer).copied()
    }

    /// Makes `peer` familiar, because the operator has named it.
    fn introduce(&self, peer: PeerId) {
        if let Some(familiar) = self.state.write().record.familiar.as_mut().filter(|all| !all.is_empty()) {
            familiar.insert(peer);
        }
    }

    /// Has a new peer that trusts everyone merge nothing until it has the tables of one of its bootstrap `peers`. Only those
    /// tell whether the cluster is restricted.
    pub fn await_bootstrap(&self, peers: impl IntoIterator<Item = PeerId>) {
        if self.configured == Trust::Everyone && self.saved.lock().is_none() {
            self.state.write().bootstrap =
                Some(peers.into_iter().filter(|peer| *peer != self.local).collect());
        }
    }

    /// Adds a bootstrap peer that a domain has named.
    pub fn add_bootstrap(&self, peer: PeerId) {
        self.introduce(peer);
        self.state.write().bootstrap.iter_mut().for_each(|peers| _ = peers.insert(peer));
    }

    /// Returns whether this peer still waits for the tables of a bootstrap peer.
    pub fn awaits_bootstrap(&self) -> bool {
        self.state.read().bootstrap.is_some()
    }

    /// Returns whether what `peer` sends may be merged yet, if it is trusted.
    pub fn may_merge_from(&self, peer: &PeerId) -> bool {
        self.state.read().bootstrap.as_ref().is_none_or(|peers| peers.contains(peer))
    }

    /// Notes that this peer has all tables of `peer`, or that it is a Go peer, which has none.
    pub fn on_tables_of(&self, peer: &PeerId) {
        if self.awaits_bootstrap() {
            self.state.write().bootstrap.take_if(|peers| peers.contains(peer));
        }
    }

    /// Returns whether `peer` was removed with `peers rm --forget`.
    pub fn is_forgotten(&self, peer: &PeerId) -> bool {
        self.is_retired(peer) || self.forgotten.read().contains(peer)
    }

    /// Returns whether the tables say so, and not only this peer's own list.
    pub fn is_retired(&self, peer: &PeerId) -> bool {
        self.state.read().retired.contains(peer)
    }

    /// Lists the peers removed with `peers rm --forget`.
    pub fn forgotten(&self) -> Vec<PeerId> {
        let retired = self.state.read().retired.clone();
        self.forgotten.read().union(&retired).copied().collect()
    }

    /// Lists the peers that the configuration names as trusted; empty when it trusts everyone.
    pub fn named(&self) -> Vec<PeerId> {
        match &self.configured {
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
            self.storage.as_ref().ok_or(io::ErrorKind::Unsupported)?.save_forgotten(&next)?;
            *current = next;
        }
        Ok(changed)
    }
}
