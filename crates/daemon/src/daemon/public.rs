//! Ties the embedded node to the public IPFS network.

use super::{DaemonError, node_metrics, settings};
use cluster_blockstore::{Node, PublicHost};
use cluster_config::{Config, EmbeddedConfig, Prepared};
use cluster_core::{
    Cid, PeerId,
    ports::{
        datastore::StoreError,
        ipfs_connector::{IpfsError, IpfsId},
    },
};
use cluster_datastore::FjallStore;
use cluster_names::Denylist;
use cluster_public_net::{AnnouncedKeys, Holdings, PublicConfig, PublicNetwork, PublicParts};
use cluster_runtime::WorkerThread;
use prometheus::Registry;
use std::{num::NonZeroU64, path::Path, sync::Arc};
use tokio_util::sync::{CancellationToken, DropGuard};

/// The folder of the keys to announce, below the peer's.
pub(crate) const KEYS_FOLDER: &str = "announced";

/// Memory for the caches and buffers of their store, in bytes.
const KEYS_MEMORY: u64 = 16 << 20;

/// A running public host. Dropping it stops the host.
pub(super) struct Public {
    face: Arc<Face>,
    thread: WorkerThread,
    stop: DropGuard,
}

struct Face {
    network: PublicNetwork,
    keys: Arc<AnnouncedKeys>,
}

impl Public {
    pub(super) async fn start(
        prepared: &Prepared,
        embedded: &EmbeddedConfig,
        node: &Node,
        denylist: Denylist,
        registry: &Registry,
    ) -> Result<Self, DaemonError> {
        let keys = Arc::new(open_keys(&prepared.base.join(KEYS_FOLDER)).map_err(DaemonError::AnnouncedKeys)?);
        let stop = CancellationToken::new();
        let parts = PublicParts {
            peer_key: prepared.identity.keypair().clone(),
            holdings: Arc::new(NodeHoldings(node.clone())),
            denylist,
            keys: keys.clone(),
            stop: stop.clone(),
        };
        let stop = stop.drop_guard();
        let (network, thread) = PublicNetwork::start(config(&prepared.config, embedded), parts).await?;
        node_metrics::register_public(registry, &network)?;
        let face = Arc::new(Face { network, keys });
        node.go_public(Arc::<Face>::downgrade(&face));
        Ok(Self { face, thread, stop })
    }

    pub(super) fn network(&self) -> &PublicNetwork {
        &self.face.network
    }

    /// Returns a token that is cancelled when the host has ended, also by a failure.
    pub(super) fn ended(&self) -> CancellationToken {
        self.thread.ended()
    }

    /// Returns whether all went well.
    pub(super) async fn stop(self) -> bool {
        let Self { face, thread, stop } = self;
        drop(stop);
        thread.wait().await & matches!(cluster_runtime::blocking(move || face.keys.close()).await, Ok(Ok(())))
    }
}

pub(super) fn config(config: &Config, embedded: &EmbeddedConfig) -> PublicConfig {
    PublicConfig {
        listen: embedded.public_listen_multiaddress.clone(),
        announce: embedded.public_announce_multiaddress.clone(),
        bootstrap: embedded.public_bootstrap.clone(),
        routers: embedded.public_routers.clone(),
        max_connections: embedded.public_max_connections,
        memory_bytes: config.cluster.resource_manager.memory_limit_bytes.unwrap_or(0),
        store_bytes: config.datastore.memory_budget.bytes(),
        upload_max: NonZeroU64::new(embedded.public_upload_max.bytes()),
        port_mapping: config.cluster.enable_port_mapping,
        agent: settings::AGENT.to_owned(),
    }
}

/// A damaged store is begun anew, because the node knows all that it held.
fn open_keys(folder: &Path) -> Result<AnnouncedKeys, StoreError> {
    let open = || AnnouncedKeys::open(Arc::new(FjallStore::open_with_whole_keys(folder, KEYS_MEMORY)?));
    open().or_else(|error| match error {
        StoreError::Damaged { .. } if std::fs::remove_dir_all(folder).is_ok() => open(),
        error => Err(error),
    })
}

impl PublicHost for Face {
    fn id(&self) -> IpfsId {
        self.network.id()
    }

    fn peers(&self) -> Vec<PeerId> {
        self.network.peers()
    }

    fn on_stored(&self, cids: &[Cid]) {
        self.keys.on_stored(cids);
    }

    fn on_pinned(&self, root: &Cid) {
        self.keys.on_pinned(root);
        self.network.on_pinned(*root);
    }
}

struct NodeHoldings(Node);

impl Holdings for NodeHoldings {
    fn read(&self, cid: &Cid) -> Result<Option<Vec<u8>>, IpfsError> {
        Ok(self.0.read_here(cid)?.map(Vec::from))
    }

    fn has(&self, cid: &Cid) -> Result<bool, IpfsError> {
        self.0.has_here(cid)
    }

    fn blocks_after(&self, last: Option<&Cid>) -> Result<Vec<Cid>, IpfsError> {
        self.0.blocks_after(last)
    }

    fn roots_after(&self, last: Option<&Cid>) -> Result<Vec<Cid>, IpfsError> {
        self.0.roots_after(last)
    }
}
