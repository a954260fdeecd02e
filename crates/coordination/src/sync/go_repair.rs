//! Finds pins that Go peers have merged wrongly or missed, and publishes them again.

mod anti_entropy;
mod contested;
mod marking;

use crate::{pinset_reader::PinsetReader, roster::Roster};
use cluster_core::{PeerId, ports::Consensus};
use std::{path::PathBuf, sync::Arc};

/// The background jobs that repair the pinsets of Go peers.
#[derive(Clone)]
pub struct GoRepair {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) consensus: Arc<dyn Consensus>,
    /// The folder in which long answers of Go peers are sorted.
    pub(crate) scratch: PathBuf,
}

impl GoRepair {
    fn is_trusted_go_peer(&self, peer: &PeerId) -> bool {
        self.roster.is_go_peer(peer) && self.roster.is_trusted(peer)
    }

    /// Says whether this is the peer with the lowest ID among those that run ipfs-cluster-rs.
    fn has_lowest_id(&self) -> bool {
        !self.roster.members().iter().any(|peer| *peer < self.roster.local && self.roster.is_rust_peer(peer))
    }
}
