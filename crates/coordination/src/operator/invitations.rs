//! Makes invitations, and trusts the peers that come with one (reference/access.md#invitations).

use crate::{SyncStatus, Tables, roster::Roster};
use cluster_core::{
    ClusterSecret, Multiaddr, PeerId, UnixMillis, access,
    invitation::Invitation,
    keyring::Keyring,
    ports::{Network, cluster_api::ApiError, membership_api::Invited},
    tables::{Invitations, Rows, Write},
};
use cluster_runtime::{now, steady_now};
use multiaddr::Protocol;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::{sleep, timeout};
use zeroize::Zeroizing;

/// How long the pass in an invitation makes newcomers trusted.
const PASS_LIFETIME: Duration = Duration::from_hours(24);

/// How long a newcomer waits for a peer that has just started to meet the others.
const CONTACT_LIMIT: Duration = Duration::from_secs(5);

/// More addresses make the word too long to handle.
const MAX_ADDRESSES: usize = 8;
const MAX_PRIVATE_ADDRESSES: usize = 6;
const MAX_CIRCUITS: usize = 4;

pub(crate) struct InvitationService {
    pub(crate) keyring: Option<Arc<Keyring>>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) sync_status: Arc<SyncStatus>,
    /// The passes that this process has made, by key.
    pub(crate) own_passes: Mutex<BTreeMap<String, OwnPass>>,
}

/// Which writers this peer was in contact with when it made a pass.
#[derive(Clone)]
pub(crate) struct OwnPass {
    /// By the steady clock.
    made: UnixMillis,
    confirmed_by: Vec<PeerId>,
}

impl InvitationService {
    /// Fails if this peer cannot make such an invitation.
    pub(super) async fn check(&self, follower: bool) -> Result<(), ApiError> {
        let impossible = |cause: &str| Err(ApiError::Impossible { what: "invite", cause: cause.to_owned() });
        self.roster.may_write().await?;
        if self.own_addresses().is_empty() {
            return impossible("this peer has no address: see its setting cluster.listen_multiaddress");
        } else if follower && self.roster.is_raft {
            return impossible(
                "with Raft, whoever has the cluster secret can change the pinset, so nobody can only follow",
            );
        }
        self.secret().map(drop)
    }

    fn secret(&self) -> Result<Option<ClusterSecret>, ApiError> {
        self.keyring.as_deref().map(|keyring| newest_secret(keyring, "invite")).transpose()
    }

    /// For a `follower`, the cluster must be [open](super::opening) already.
    pub(super) async fn make(&self, follower: bool) -> Result<Invited, ApiError> {
        let addresses = self.own_addresses();
        let mut notes = Vec::new();
        if addresses.iter().all(is_loopback) {
            notes.push("This peer listens only on loopback, so only this machine can join.".to_owned());
        } else if !addresses.iter().any(|address| may_be_public(address) && self.is_confirmed(address)) {
            notes.push(
                    "This peer has no public relay, and its addresses are private or may be a router's. So perhaps only machines in its \
                     network can reach it. For others, invite on a peer with a public address, or \
                     forward this peer's port in the router and set cluster.announce_multiaddress."
                        .to_owned(),
                );
        }
        let rotation = self.keyring.as_ref().and_then(|keyring| keyring.rotation());
        let recipients = rotation.iter().filter(|last| !last.is_retired).flat_map(|last| &last.recipients);
        let lacks_secret =
            |peer: &&PeerId| self.roster.is_foreign(peer) && !self.network.uses_current_secret(peer);
        notes.extend(recipients.filter(lacks_secret).map(|peer| {
            let peer = self.roster.name_of(peer);
            format!("The new peer cannot reach {peer} until that has the new secret: see `secret status`.")
        }));
        let pass = (!follower).then(|| Zeroizing::new(rand::random::<[u8; 16]>()));
        if let Some(pass) = pass.as_ref().filter(|_| !self.roster.is_raft) {
            let write = Write::put::<Invitations>(&key_of(&pass[..]), &now().plus(PASS_LIFETIME));
            let with_ended = |known: &Rows| {
                let ended = known.list::<Invitations>().filter(|(_, end)| *end < now());
                Ok(ended.map(|(key, _)| Write::delete::<Invitations>(&key)).chain([write]).collect())
            };
            let made = steady_now();
            let confirmed_by = self.tables.write_confirmed(with_ended).await?;
            self.own_passes.lock().insert(key_of(&pass[..]), OwnPass { made, confirmed_by });
        }
        let invitation = Invitation { secret: self.secret()?, peer: self.roster.local, addresses, pass };
        Ok(Invited { word: invitation.word(), notes })
    }

    /// Lists the writers that this peer knows of, running or not.
    pub(super) async fn writers(&self) -> Result<BTreeSet<PeerId>, ApiError> {
        let mut writers = self.roster.known_writers(self.tables.pinset.holders().await?);
        writers.retain(|peer| !self.roster.is_visitor(peer));
        Ok(writers)
    }

    /// Has the whole cluster trust `peer`, if `pass` is from a recent invitation.
    pub(super) async fn redeem(&self, pass: &[u8], peer: PeerId) -> Result<(), ApiError> {
        if self.roster.is_raft {
            return Ok(());
        }
        let check = |known: &Rows| match known.get::<Invitations>(&key_of(pass)) {
            Some(end) if now() < end => Ok(()),
            _ => {
                let cause =
                    "it is more than 24 hours old, or the secret has been rotated since; ask for a new one"
                        .to_owned();
                Err(ApiError::Impossible { what: "use the invitation", cause })
            }
        };
        // Strangers may ask, so they get no further than this cheap check.
        check(&self.roster.rows())?;
        self.check_not_cancelled(pass).await?;
        self.tables.write(|known| check(known).map(|()| vec![self.tables.vouch(peer)])).await
    }

    /// Fails if a rotation that this peer has missed may have cancelled `pass`. Any one writer can rotate behind a broken link.
    async fn check_not_cancelled(&self, pass: &[u8]) -> Result<(), ApiError> {
        let own = self.own_passes.lock().get(&key_of(pass)).cloned();
        let in_touch = async {
            while !self.reaches_all_who_could_cancel(own.as_ref()).await {
                sleep(Duration::from_millis(200)).await;
            }
        };
        let cause = "the inviting peer is out of touch with another writer, and a rotation of the secret may have \
                     cancelled the invitation; ask that peer for a new one";
        let refusal = |_| ApiError::Impossible { what: "use the invitation", cause: cause.to_owned() };
        timeout(CONTACT_LIMIT, in_touch).await.map_err(refusal)
    }

    async fn reaches_all_who_could_cancel(&self, own: Option<&OwnPass>) -> bool {
        let mut writers = BTreeSet::from_iter(self.sync_status.writers().await.into_keys());
        writers.retain(|writer| !self.roster.is_foreign(writer));
        match own {
            // The operator has made the invitation while the other writers were silent already.
            Some(OwnPass { made, confirmed_by }) => {
                let returned = self.sync_status.writers_reached_since(*made);
                writers.retain(|writer| confirmed_by.contains(writer) || returned.contains(writer));
            }
            None if self.tables.trust.may_have_missed_rotation() => return false,
            None => {}
        }
        self.sync_status.is_answered_by_all(&writers).await
    }

    fn is_confirmed(&self, address: &Multiaddr) -> bool {
        !self
            .network
            .unconfirmed_addresses()
            .contains(&address.clone().with(Protocol::P2p(self.roster.local)))
    }

    fn own_addresses(&self) -> Vec<Multiaddr> {
        let without_id =
            |address: Multiaddr| address.iter().filter(|part| !matches!(part, Protocol::P2p(_))).collect();
        let is_direct = |address: &Multiaddr| !address.iter().any(|part| part == Protocol::P2pCircuit);
        let mut addresses: Vec<Multiaddr> =
            self.network.local_addresses().into_iter().filter(is_direct).map(without_id).collect();
        addresses.sort_by_key(is_loopback);
        // A machine with Docker can have more private addresses than fit.
        let mut private = 0;
        addresses.retain(|address| {
            private += usize::from(!may_be_public(address));
            may_be_public(address) || private <= MAX_PRIVATE_ADDRESSES
        });
        addresses.truncate(MAX_ADDRESSES);
        let is_trusted = |circuit: &Multiaddr| {
            circuit.iter().any(|part| matches!(part, Protocol::P2p(relay) if self.roster.is_writer(&relay)))
        };
        addresses.extend(self.network.circuit_addresses().into_iter().filter(is_trusted).take(MAX_CIRCUITS));
        addresses
    }
}

fn key_of(pass: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(&access::hash(pass)[..16])
}

pub(super) fn is_loopback(address: &Multiaddr) -> bool {
    match address.iter().next() {
        Some(Protocol::Ip4(ip)) => ip.is_loopback(),
        Some(Protocol::Ip6(ip)) => ip.is_loopback(),
        _ => false,
    }
}

fn may_be_public(address: &Multiaddr) -> bool {
    match address.iter().next() {
        Some(Protocol::Ip4(ip)) => !(ip.is_loopback() || ip.is_private() || ip.is_link_local()),
        Some(Protocol::Ip6(ip)) => !(ip.is_loopback() || ip.is_unique_local()),
        _ => true,
    }
}

/// Returns the secret that a newcomer needs.
pub(super) fn newest_secret(keyring: &Keyring, what: &'static str) -> Result<ClusterSecret, ApiError> {
    let cause = "this peer has not got the secret of the last rotation yet. If no peer has it, run `secret rotate` again";
    keyring.missing().map_or_else(
        || Ok(keyring.current()),
        |_| Err(ApiError::Impossible { what, cause: cause.to_owned() }),
    )
}
