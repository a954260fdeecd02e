//! Makes the peers of a cluster.

use super::{Daemon, Ipfs as _, Network, Program, TestPeer, client_of};
use crate::service::Service;
use anyhow::Result;
use std::{
    collections::BTreeMap,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
    time::Duration,
};

/// What the peers of one cluster have in common.
#[derive(Debug, Clone)]
pub struct PeerTemplate {
    /// Their `cluster-service`.
    pub program: Program,
    /// `crdt` or `raft`.
    pub consensus: &'static str,
    /// Where they run.
    pub network: Network,
    /// Further arguments of `init`.
    pub init: Vec<&'static str>,
    /// The cluster secret. Without one, `init` generates a secret for each peer.
    pub secret: Option<String>,
    /// How long the methods that wait do so.
    pub limit: Duration,
    pub(crate) environment: Vec<(String, String)>,
    /// Counts the peers, so that each gets another namespace.
    pub(crate) made: Arc<AtomicU8>,
}

impl PeerTemplate {
    /// Makes a peer without starting it. Its folder is `base`, or else `peer` in its temporary folder.
    pub(crate) fn make<D: Daemon>(
        &self,
        base: Option<&Path>,
        daemon: D,
        more: &[(&str, &str)],
    ) -> Result<TestPeer<D::Running>> {
        let namespace = self.network.namespace(self.made.fetch_add(1, Ordering::Relaxed));
        let ipfs = daemon.start(namespace.as_ref())?;
        let folder = Arc::new(tempfile::tempdir()?);
        let listeners = namespace.as_ref().map(|namespace| {
            [
                ("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", format!("/ip4/{}/tcp/9094", namespace.control)),
                ("CLUSTER_LISTENMULTIADDRESS", format!("/ip4/{}/tcp/9096", namespace.address)),
            ]
        });
        // A later value replaces an earlier one.
        let mut variables = BTreeMap::from_iter(ipfs.variables());
        variables.extend(listeners.iter().flatten().map(|(name, value)| (*name, &**value)));
        variables.extend(self.secret.as_deref().map(|secret| ("CLUSTER_SECRET", secret)));
        variables.extend(self.environment.iter().map(|(name, value)| (&**name, &**value)));
        variables.extend(more.iter().copied());

        let arguments = [ipfs.init_arguments(), &["--consensus", self.consensus], &self.init].concat();
        let api = ipfs.rpc_address().unwrap_or_else(|| "/ip4/127.0.0.1/tcp/1".to_owned());
        let base = base.map_or_else(|| folder.path().join("peer"), Path::to_owned);
        let mut peer = Service::init_with(
            &self.program.service()?,
            &arguments,
            &base,
            &api,
            &Vec::from_iter(variables),
        )?;
        if let Some(namespace) = namespace {
            peer.launch_by(&namespace.launcher);
            if self.program != Program::Go {
                peer.set_arguments(&["--allow-open-api"]);
            }
        }
        Ok(TestPeer {
            client: client_of(&peer)?,
            peer,
            ipfs,
            limit: self.limit,
            template: self.clone(),
            folder,
        })
    }
}
