//! Makes peers. Every [`TestPeer`] comes from here, alone or as a member of a cluster.

use super::{LIMIT, TestPeer, client_of};
use crate::{kubo::Kubo, mock_kubo::MockKubo, programs::Programs, service::Service};
use anyhow::Result;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};
use tempfile::TempDir;

/// What a peer uses as its IPFS node.
pub trait Ipfs {
    /// Returns the multiaddress of the daemon's RPC API, if there is a daemon.
    fn rpc_address(&self) -> Option<String>;

    /// Returns the arguments of `init` that select it.
    fn init_arguments(&self) -> &[&str] {
        &[]
    }
}

impl Ipfs for Kubo {
    fn rpc_address(&self) -> Option<String> {
        Some(self.api().to_owned())
    }
}

impl Ipfs for MockKubo {
    fn rpc_address(&self) -> Option<String> {
        Some(self.api())
    }
}

/// No daemon answers.
impl Ipfs for () {
    fn rpc_address(&self) -> Option<String> {
        None
    }
}

/// What the peers of one cluster have in common.
#[derive(Debug, Clone)]
pub struct PeerTemplate {
    /// Their `cluster-service`.
    pub program: PathBuf,
    /// `crdt` or `raft`.
    pub consensus: &'static str,
    /// Further arguments of `init`.
    pub init: Vec<&'static str>,
    /// The cluster secret. Without one, `init` generates a secret for each peer.
    pub secret: Option<String>,
    environment: Vec<(String, String)>,
}

impl PeerTemplate {
    /// Describes peers of this workspace. `environment` sets variables for each of them.
    ///
    /// # Errors
    /// When the programs cannot be built.
    pub fn new(consensus: &'static str, environment: &[(&str, &str)]) -> Result<Self> {
        Ok(Self::of_program(Programs::build()?.service, consensus, environment))
    }

    /// Describes peers that run another `cluster-service`.
    pub fn of_program(program: PathBuf, consensus: &'static str, environment: &[(&str, &str)]) -> Self {
        let environment =
            environment.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
        Self { program, consensus, init: Vec::new(), secret: None, environment }
    }

    /// Makes a peer in a new temporary folder, without starting it. `more` sets variables for it alone.
    ///
    /// # Errors
    /// When `init` fails.
    pub fn make<D: Ipfs>(&self, ipfs: D, more: &[(&str, &str)]) -> Result<TestPeer<D>> {
        let folder = Arc::new(tempfile::tempdir()?);
        self.make_in(&folder.path().join("peer"), folder, ipfs, more)
    }

    pub(crate) fn make_in<D: Ipfs>(
        &self,
        base: &Path,
        folder: Arc<TempDir>,
        ipfs: D,
        more: &[(&str, &str)],
    ) -> Result<TestPeer<D>> {
        let mut variables = Vec::from_iter(self.secret.as_deref().map(|secret| ("CLUSTER_SECRET", secret)));
        variables.extend(self.environment.iter().map(|(name, value)| (&**name, &**value)));
        variables.extend(more);
        let arguments = [ipfs.init_arguments(), &["--consensus", self.consensus], &self.init].concat();
        let api = ipfs.rpc_address().unwrap_or_else(|| "/ip4/127.0.0.1/tcp/1".to_owned());
        let peer = Service::init_with(&self.program, &arguments, base, &api, &variables)?;
        Ok(TestPeer { client: client_of(&peer)?, peer, ipfs, limit: LIMIT, template: self.clone(), folder })
    }
}
