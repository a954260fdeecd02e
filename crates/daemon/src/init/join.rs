//! `init --join`: reads an invitation, and takes the cluster's settings from the peer that made it
//! (reference/access.md#invitations).

use super::prompt::{self, PromptError};
use crate::visiting::{VisitError, visit};
use cluster_config::{Config, ConsensusConfig, ConsensusKind, TrustedPeers};
use cluster_coordination::{PeerSettings, Question};
use cluster_core::{
    ClusterSecret, Multiaddr, PeerId,
    invitation::{Invitation, WordError},
    ports::rpc::CallError,
    text,
};
use std::{
    fs,
    io::{self, IsTerminal, Read},
    path::{Path, PathBuf},
};
use zeroize::Zeroizing;

/// While this file is in the base folder, the peer starts as with `--bootstrap` and the address in it.
pub(crate) const FILE: &str = "join-through";

/// The value of `--join`: the word, the path of a file with it, or `-` for standard input. `Debug` hides it.
#[derive(Clone)]
pub struct JoinArgument(pub String);

impl std::fmt::Debug for JoinArgument {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("JoinArgument([hidden])")
    }
}

/// Why a peer cannot join. No message has the word in it.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The word is wrong.
    #[error(transparent)]
    Word(#[from] WordError),
    /// Its file or standard input cannot be read.
    #[error("cannot read the invitation: {0}")]
    Read(#[from] io::Error),
    /// Nothing was typed.
    #[error(transparent)]
    Prompt(#[from] PromptError),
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
    /// The address of the peer that invited, with its ID.
    pub(super) address: Multiaddr,
}

impl JoinArgument {
    pub(super) fn read(&self) -> Result<Invitation, JoinError> {
        let mut bytes = Zeroizing::new(Vec::new());
        match Path::new(&self.0) {
            _ if self.0 == "-" && io::stdin().is_terminal() => {
                return Ok(Invitation::read(&prompt::hidden_on_terminal("Paste the invitation: ")?)?);
            }
            _ if self.0 == "-" => io::stdin().read_to_end(&mut bytes)?,
            path if path.exists() => fs::File::open(path)?.read_to_end(&mut bytes)?,
            _ => return Ok(Invitation::read(&self.0)?),
        };
        Ok(Invitation::read(&text::decode(&bytes).map_err(|_| WordError::NoInvitation)?)?)
    }
}

/// Has the cluster trust `newcomer`, unless it is to follow.
pub(super) fn accept(invitation: Invitation, newcomer: PeerId) -> Result<Welcome, JoinError> {
    let Invitation { secret, peer, addresses, pass } = invitation;
    let redeem = |pass: &[u8; 16]| Question::Redeem { pass: *pass, peer: newcomer.to_string() };
    let question = pass.as_deref().map_or(Question::Settings, redeem);
    crate::daemon::runtime()?.block_on(async {
        let visited = visit(secret.as_ref(), peer, &addresses).await;
        let (calls, address) = visited.map_err(|error| JoinError::Visit(peer.into(), error))?;
        let settings = question.ask(newcomer, &*calls).await?;
        let address = address.with(multiaddr::Protocol::P2p(peer));
        Ok(Welcome { secret, is_follower: pass.is_none(), settings, address })
    })
}

impl Welcome {
    pub(super) fn consensus(&self) -> ConsensusKind {
        if self.settings.cluster_name.is_some() { ConsensusKind::Crdt } else { ConsensusKind::Raft }
    }

    pub(super) fn apply(&self, config: &mut Config) {
        let (cluster, settings) = (&mut config.cluster, &self.settings);
        (cluster.secret, cluster.secret_file) = (self.secret.clone(), None::<PathBuf>);
        (cluster.replication_factor_min, cluster.replication_factor_max) = settings.replication;
        cluster.follower_mode = self.is_follower;
        config.allocator.allocate_by.clone_from(&settings.allocate_by);
        if let (ConsensusConfig::Crdt(crdt), Some(name)) = (&mut config.consensus, &settings.cluster_name) {
            crdt.cluster_name.clone_from(name);
            crdt.trusted_peers = settings.trusted.as_ref().map_or(TrustedPeers::Everyone, |peers| {
                TrustedPeers::Only(peers.iter().filter_map(|peer| peer.parse().ok()).collect())
            });
        }
    }

    pub(super) fn report(&self) {
        let role = if self.is_follower { "follow" } else { "join" };
        eprintln!("`cluster-service daemon` will {role} the cluster of {:?}.", self.settings.peername);
    }
}
