//! The cluster secrets of a peer: which ones it accepts, from whom, and with which it dials
//! (reference/trust.md#rotating-the-secret).

mod rotation;
#[cfg(test)]
mod tests;

pub use rotation::Rotation;
pub(crate) use rotation::merge;

use crate::{ClusterSecret, PeerId, secret::Fingerprint};
use parking_lot::{Mutex, RwLock};
use std::{collections::BTreeSet, io};

/// What a peer stores of its secrets.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeyringRecord {
    /// All that it has had, the current one first. Retired ones still decrypt old backups.
    pub secrets: Vec<ClusterSecret>,
    /// The newest rotation that concerns them.
    pub rotation: Option<Rotation>,
}

/// Persists a keyring.
pub trait KeyringStorage: Send + Sync + 'static {
    /// Replaces the record, and blocks until that is durable.
    fn save(&self, record: &KeyringRecord) -> io::Result<()>;
}

/// The secrets of a peer. Each change is stored before it takes effect, so the methods that make one block.
pub struct Keyring {
    state: RwLock<State>,
    /// Its lock puts the changes in order.
    storage: Mutex<Option<Box<dyn KeyringStorage>>>,
}

#[derive(Clone)]
struct State {
    current: ClusterSecret,
    earlier: Vec<ClusterSecret>,
    rotation: Option<Rotation>,
}

impl State {
    fn accepted(&self) -> Vec<ClusterSecret> {
        let replaces =
            self.rotation.as_ref().filter(|rotation| !rotation.is_retired).map(|rotation| &rotation.replaces);
        let earlier = self
            .earlier
            .iter()
            .filter(|secret| replaces.is_some_and(|all| all.contains(&secret.fingerprint())));
        [&self.current].into_iter().chain(earlier).cloned().collect()
    }

    fn lags_behind(&self, rotation: &Rotation) -> bool {
        let is_about = |secret: Fingerprint| secret == rotation.secret || rotation.replaces.contains(&secret);
        // After a change of the secret by hand, the tables still have the last rotation.
        self.rotation.as_ref() < Some(rotation)
            && self.accepted().iter().map(ClusterSecret::fingerprint).any(is_about)
    }

    fn make_current(&mut self, secret: ClusterSecret) {
        self.earlier.insert(0, std::mem::replace(&mut self.current, secret));
        self.earlier.retain(|earlier| *earlier != self.current);
    }
}

impl std::fmt::Debug for Keyring {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Keyring([hidden])")
    }
}

impl Keyring {
    /// Makes the keyring of a peer. The record overrides a configured secret that it has replaced. Any other one wins.
    pub fn new(configured: ClusterSecret, record: KeyringRecord, storage: Box<dyn KeyringStorage>) -> Self {
        let KeyringRecord { secrets: mut earlier, rotation } = record;
        // A peer that has joined since has never had the replaced secrets.
        let is_replaced =
            rotation.as_ref().is_some_and(|last| last.replaces.contains(&configured.fingerprint()));
        if is_replaced && !earlier.contains(&configured) {
            earlier.push(configured.clone());
        }
        let state = match earlier.contains(&configured) {
            true => State { current: earlier.remove(0), earlier, rotation },
            false => State { current: configured, earlier, rotation: None },
        };
        Self { state: RwLock::new(state), storage: Mutex::new(Some(storage)) }
    }

    /// Makes a keyring that is not stored.
    pub fn fixed(secret: ClusterSecret) -> Self {
        let state = State { current: secret, earlier: Vec::new(), rotation: None };
        Self { state: RwLock::new(state), storage: Mutex::default() }
    }

    /// Returns the newest secret that this peer has.
    pub fn current(&self) -> ClusterSecret {
        self.state.read().current.clone()
    }

    /// Returns the newest rotation.
    pub fn rotation(&self) -> Option<Rotation> {
        self.state.read().rotation.clone()
    }

    /// Returns the secret of that rotation, if this peer has yet to fetch it.
    pub fn missing(&self) -> Option<Fingerprint> {
        let state = self.state.read();
        state
            .rotation
            .as_ref()
            .map(|rotation| rotation.secret)
            .filter(|new| *new != state.current.fingerprint())
    }

    /// Lists the secrets with which a connection may begin, the current one first.
    pub fn accepted(&self) -> Vec<ClusterSecret> {
        self.state.read().accepted()
    }

    /// Returns whether `peer` may have a connection under `secret`. One that has begun outlasts the retirement.
    pub fn admits(&self, secret: Fingerprint, peer: &PeerId) -> bool {
        self.state
            .read()
            .rotation
            .as_ref()
            .is_none_or(|rotation| rotation.secret == secret || rotation.includes(peer))
    }

    /// Begins a rotation to `secret`. `after` is the greatest generation that the cluster has seen.
    ///
    /// # Errors
    /// When the keyring cannot be stored. Then nothing has changed, as with all other changes.
    pub fn rotate(
        &self,
        secret: ClusterSecret,
        after: u64,
        recipients: BTreeSet<PeerId>,
        with_followers: bool,
    ) -> io::Result<bool> {
        self.change(|state| {
            let mut replaces = BTreeSet::from_iter(state.accepted().iter().map(ClusterSecret::fingerprint));
            // Other peers may have secrets that this one lacks.
            if let Some(last) = &state.rotation {
                replaces.insert(last.secret);
                replaces.extend(last.replaces.iter().filter(|_| !last.is_retired));
            }
            let generation =
                state.rotation.as_ref().map_or(0, |last| last.generation).max(after).saturating_add(1);
            state.rotation = Some(Rotation {
                generation,
                secret: secret.fingerprint(),
                is_retired: false,
                replaces,
                recipients,
                with_followers,
            });
            state.make_current(secret);
            true
        })
    }

    /// Returns whether `rotation` is yet to be [followed](Keyring::follow).
    pub fn lags_behind(&self, rotation: &Rotation) -> bool {
        self.state.read().lags_behind(rotation)
    }

    /// Takes over `rotation` if it is newer, and is about a secret that this peer accepts. Returns whether it was.
    ///
    /// # Errors
    /// When the keyring cannot be stored.
    pub fn follow(&self, rotation: Rotation) -> io::Result<bool> {
        self.change(|state| {
            let applies = state.lags_behind(&rotation);
            state.rotation = Some(rotation);
            applies
        })
    }

    /// Makes `secret` the current one if it is that of the rotation. Returns whether it is.
    ///
    /// # Errors
    /// When the keyring cannot be stored.
    pub fn install(&self, secret: ClusterSecret) -> io::Result<bool> {
        self.change(|state| {
            state.make_current(secret);
            state.rotation.as_ref().is_some_and(|rotation| rotation.secret == state.current.fingerprint())
        })
    }

    /// Lets `change` edit a copy, which is kept if it returns true.
    fn change(&self, change: impl FnOnce(&mut State) -> bool) -> io::Result<bool> {
        let storage = self.storage.lock();
        let mut next = self.state.read().clone();
        if !change(&mut next) {
            return Ok(false);
        }
        let secrets = [&next.current].into_iter().chain(&next.earlier).cloned().collect();
        let record = KeyringRecord { secrets, rotation: next.rotation.clone() };
        storage.iter().try_for_each(|storage| storage.save(&record))?;
        *self.state.write() = next;
        Ok(true)
    }
}
