//! Chooses the secret of each dial during a rotation, and remembers the secret of each connection
//! (internals/wire-protocol.md#the-cluster-secret).

use cluster_core::{ClusterSecret, Multiaddr, PeerId, keyring::Keyring, secret::Fingerprint};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    sync::{Arc, Weak},
};

/// Peers beyond these are dialled with the current secret.
const MAX_DIALLED: usize = 4096;

/// The secrets that a host accepts, and which of them each connection uses.
#[derive(Debug)]
pub struct Secrets {
    keyring: Arc<Keyring>,
    /// The secret of the last dial of each peer, and whether that has failed.
    dialled: Mutex<HashMap<PeerId, (Fingerprint, bool)>>,
    /// The open sockets and circuits, by remote address: libp2p tells a transport no connection ID.
    open: Mutex<Vec<(Multiaddr, Weak<Fingerprint>)>>,
}

impl Secrets {
    /// Follows the changes of `keyring`.
    pub fn new(keyring: Arc<Keyring>) -> Arc<Self> {
        Arc::new(Self { keyring, dialled: Mutex::default(), open: Mutex::default() })
    }

    pub(crate) fn accepted(&self) -> Vec<ClusterSecret> {
        self.keyring.accepted()
    }

    /// Lists the secrets that `peer` may have, the current one first.
    pub fn candidates(&self, peer: &PeerId) -> Vec<ClusterSecret> {
        let mut secrets = self.accepted();
        secrets.retain(|secret| self.keyring.admits(secret.fingerprint(), peer));
        secrets
    }

    /// A dialler speaks first, and so must pick one: that of its last dial, or the next one if that has failed.
    pub(crate) fn for_dial(&self, peer: Option<PeerId>) -> ClusterSecret {
        let mut secrets = peer.iter().flat_map(|peer| self.candidates(peer)).collect::<Vec<_>>();
        let Some(peer) = peer.filter(|_| secrets.len() > 1) else {
            return secrets.pop().unwrap_or_else(|| self.keyring.current());
        };
        let mut dialled = self.dialled.lock();
        let next = dialled.get(&peer).and_then(|(last, has_failed)| {
            Some(secrets.iter().position(|secret| secret.fingerprint() == *last)? + usize::from(*has_failed))
        });
        let secret = secrets.swap_remove(next.unwrap_or(0) % secrets.len());
        if dialled.len() < MAX_DIALLED || next.is_some() {
            dialled.insert(peer, (secret.fingerprint(), false));
        }
        secret
    }

    /// Makes the next dial of `peer` try another secret.
    pub fn on_handshake_failed(&self, peer: PeerId) {
        self.dialled.lock().entry(peer).and_modify(|(_, has_failed)| *has_failed = true);
    }

    /// Notes the secret of a socket for as long as the result lives.
    pub(crate) fn register(&self, remote: &Multiaddr, secret: &ClusterSecret) -> Arc<Fingerprint> {
        let mut open = self.open.lock();
        let secret = Arc::new(secret.fingerprint());
        open.retain(|(_, secret)| secret.strong_count() > 0);
        open.push((remote.clone(), Arc::downgrade(&secret)));
        secret
    }

    /// Lists the secrets of the sockets to `remote`, oldest first.
    pub fn used_at(&self, remote: &Multiaddr) -> Vec<Fingerprint> {
        let open = self.open.lock();
        open.iter()
            .filter(|(at, _)| at == remote)
            .filter_map(|(_, secret)| secret.upgrade().map(|secret| *secret))
            .collect()
    }

    /// Returns whether `peer` may use the sockets to `remote`. If there are several, each must pass.
    pub fn admits(&self, remote: &Multiaddr, peer: &PeerId) -> bool {
        self.used_at(remote).into_iter().all(|secret| self.keyring.admits(secret, peer))
    }

    /// Returns the fingerprint of the current secret.
    pub fn current(&self) -> Fingerprint {
        self.keyring.current().fingerprint()
    }
}
