//! `init --join`: reads an invitation, and takes the cluster's settings from the peer that made it
//! (reference/access.md#invitations).

use super::prompt::{self, PromptError};
use crate::visiting::{VisitError, visit};
use cluster_config::{Config, ConsensusConfig, ConsensusKind, TrustedPeers};
use cluster_config::{DOMAINS_VARIABLE, Environment};
use cluster_coordination::{PeerQuery, PeerSettings};
use cluster_core::{
    ClusterSecret, Multiaddr, Named, PeerId,
    invitation::{Invitation, WordError},
    ports::rpc::CallError,
    text,
};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// While this file is in the base folder, the peer starts as with `--bootstrap` and the address in it.
pub(crate) const FILE: &str = "join-through";

/// The value of `--join`: the token, the path of a file with it, or `-` for standard input. `Debug` hides it.
#[derive(Clone)]
pub struct JoinArgument(pub String);

impl std::fmt::Debug for JoinArgument {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("JoinArgument([hidden])")
    }
}

/// Why a peer cannot join. No message has the token in it.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The token is wrong.
    #[error(transparent)]
    Word(#[from] WordError),
    /// Its file cannot be read, or nothing was typed.
    #[error("cannot read the invitation: {0}")]
    Read(#[from] PromptError),
    /// The peer cannot be visited from this process.
    #[error("cannot start threads: {0}")]
    Runtime(#[from] io::Error),
    /// The address of the peer that invited was not kept.
    #[error("{} cannot be read, or has no address that ends in /p2p/<peer ID>: correct it, or remove it", .0.display())]
    File(PathBuf),
    /// The peer that invited does not answer.
    #[error(
        "the invitation is from the peer {0}, but {1}. Check that it runs, and that no firewall is in the way. If it is \
         behind a router or in a container, set its cluster.announce_multiaddress and invite again"
    )]
    Visit(Box<PeerId>, VisitError),
    /// It refuses.
    #[error(transparent)]
    Refused(#[from] CallError),
}

/// What a newcomer knows once the cluster expects it.
pub(super) struct Welcome {
    secret: Option<ClusterSecret>,
    is_follower: bool,
    settings: PeerSettings,
    has_console: bool,
    pub(super) users: Option<zeroize::Zeroizing<String>>,
    /// The address of the peer that invited, with its ID.
    pub(super) address: Multiaddr,
}

#[derive(serde::Deserialize)]
struct Answer {
    #[serde(flatten)]
    settings: PeerSettings,
    users: Option<String>,
    console_users: Option<String>,
}

impl JoinArgument {
    pub(crate) fn read(&self) -> Result<Invitation, JoinError> {
        let path = Path::new(&self.0);
        if self.0 != "-" && !path.exists() {
            return Ok(Invitation::read(&self.0)?);
        }
        let is_complete =
            |text: &str| !matches!(Invitation::read(text), Err(WordError::Damaged | WordError::NoInvitation));
        Ok(Invitation::read(&prompt::secret_from(
            path,
            "Paste the invitation: ",
            text::decode_lossy,
            is_complete,
        )?)?)
    }
}

/// Returns the address in the [`FILE`] of `base`, if there is one.
pub(crate) fn address(base: &Path) -> Result<Option<Multiaddr>, JoinError> {
    let path = base.join(FILE);
    match fs::read_to_string(&path).map(|text| text.trim().parse()) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Ok(Ok(address)) if Named::by(&address).is_some() => Ok(Some(address)),
        _ => Err(JoinError::File(path)),
    }
}

/// Has the cluster trust `newcomer`, unless it is to follow.
pub(super) fn accept(invitation: Invitation, newcomer: PeerId) -> Result<Welcome, JoinError> {
    let Invitation { secret, peer, addresses, pass } = invitation;
    let redeem = |pass: &[u8; 16]| PeerQuery::Redeem { pass: *pass, peer: newcomer.to_string() };
    let question = pass.as_deref().map_or(PeerQuery::Settings, redeem);
    crate::daemon::runtime()?.block_on(async {
        let visited = visit(secret.as_ref(), peer, &addresses).await;
        let (calls, address) = visited.map_err(|error| JoinError::Visit(peer.into(), error))?;
        let Answer { settings, users, console_users } = question.ask(newcomer, &*calls).await?;
        let address = address.with(multiaddr::Protocol::P2p(peer));
        Ok(Welcome {
            secret,
            is_follower: pass.is_none(),
            settings,
            has_console: console_users.is_some(),
            users: console_users.or(users).map(Into::into),
            address,
        })
    })
}

/// Asks the inviting peer for the cluster's settings, and returns the configuration of a follower.
pub(crate) fn follow(
    invitation: Invitation,
    newcomer: PeerId,
) -> Result<zeroize::Zeroizing<String>, JoinError> {
    let peer = invitation.peer;
    let others = invitation.addresses.clone();
    let Welcome { secret, mut settings, address, .. } = accept(invitation, newcomer)?;
    settings.trusted.get_or_insert_with(|| vec![peer.to_string()]);
    let others =
        others.into_iter().filter_map(|other| other.with_p2p(peer).ok()).filter(|other| *other != address);
    let addresses = Vec::from_iter([address.clone()].into_iter().chain(others));
    Ok(cluster_coordination::follower_config(secret.as_ref(), &addresses, &settings))
}

impl Welcome {
    /// Adds the cluster's domain and its authority, unless the user has named others. A follower gets no keys, so it cannot serve it.
    pub(super) fn with_domain(&self, environment: &Environment) -> Environment {
        let acme = self
            .settings
            .acme
            .clone()
            .filter(|_| !self.is_follower && environment.get(DOMAINS_VARIABLE).is_none());
        let variables = acme.into_iter().flat_map(|(domain, directory)| {
            [(DOMAINS_VARIABLE, domain), ("CLUSTER_HTTPS_ACMEDIRECTORY", directory)]
        });
        environment.clone().with(variables.filter(|(name, _)| environment.get(name).is_none()))
    }

    /// A follower has nothing to protect but its own machine.
    pub(super) fn needs_password(&self) -> bool {
        !self.is_follower && !self.settings.protected_apis.is_empty()
    }

    pub(super) fn consensus(&self) -> ConsensusKind {
        if self.settings.cluster_name.is_some() { ConsensusKind::Crdt } else { ConsensusKind::Raft }
    }

    pub(super) fn apply(&self, config: &mut Config) {
        let cluster = &mut config.cluster;
        let settings = &self.settings;
        cluster.secret = self.secret.clone();
        cluster.secret_file = None::<PathBuf>;
        (cluster.replication_factor_min, cluster.replication_factor_max) = settings.replication;
        cluster.follower_mode = self.is_follower;
        cluster.follower_volunteer = self.is_follower;
        if cluster.gateway_url.is_none() && config.https.is_none() {
            cluster.gateway_url.clone_from(&settings.gateway_url);
        }
        config.allocator.allocate_by.clone_from(&settings.allocate_by);
        if let (ConsensusConfig::Crdt(crdt), Some(name)) = (&mut config.consensus, &settings.cluster_name) {
            crdt.cluster_name.clone_from(name);
            crdt.trusted_peers = settings.trusted.as_ref().map_or(TrustedPeers::Everyone, |peers| {
                TrustedPeers::Only(peers.iter().filter_map(|peer| peer.parse().ok()).collect())
            });
        }
    }

    pub(super) fn report(&self, config: &Config) {
        let role = if self.is_follower { "follow" } else { "join" };
        eprintln!("`cluster-service daemon` will {role} the cluster of {:?}.", self.settings.peername);
        if config.https.as_ref().is_some_and(|https| https.acme_eab_id.is_none())
            && self
                .settings
                .acme
                .as_ref()
                .is_some_and(|(_, directory)| !directory.contains("letsencrypt.org"))
        {
            eprintln!(
                "if the authority needs external account binding, set acme_eab_id and acme_eab_key here too: they are not handed on."
            );
        }
        if self.has_console && config.https.is_some() && !config.has_https("restapi") {
            eprintln!(
                "warning: that peer serves the console and the APIs under the domain, but this one does not. To change that, repeat the command with --force --console"
            );
        }
    }
}
