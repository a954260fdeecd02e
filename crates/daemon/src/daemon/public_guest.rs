//! A host that joins the public IPFS network for one errand. It has a new ID, listens nowhere and holds nothing.

use super::public;
use cluster_config::{Config, EmbeddedConfig};
use cluster_core::{Cid, ports::ipfs_connector::IpfsError};
use cluster_datastore::MemoryStore;
use cluster_ipns::Denylist;
use cluster_public_net::{AnnouncedKeys, Holdings, PublicConfig, PublicNetwork, PublicParts};
use libp2p_identity::Keypair;
use std::{error::Error, path::Path, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};

/// How long to wait for a server of the DHT.
const JOIN_LIMIT: Duration = Duration::from_secs(10);

/// Dropping it stops the host.
pub(crate) struct PublicGuest {
    pub(crate) network: PublicNetwork,
    _stop: DropGuard,
}

impl PublicGuest {
    /// Returns the settings of `node`, without those for listening.
    pub(crate) fn config(config: &Config, node: &EmbeddedConfig, base: &Path) -> PublicConfig {
        let (listen, announce) = Default::default();
        PublicConfig { listen, announce, port_mapping: false, ..public::config(config, node, base) }
    }

    pub(crate) async fn start(config: PublicConfig) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let stop = CancellationToken::new();
        let _stop = stop.clone().drop_guard();
        let parts = PublicParts {
            key: Keypair::generate_ed25519(),
            holdings: Arc::new(Nothing),
            denylist: Denylist::default(),
            keys: Arc::new(AnnouncedKeys::open(Arc::new(MemoryStore::new()))?),
            records: None,
            stop,
        };
        Ok(Self { network: PublicNetwork::start(config, parts).await?.0, _stop })
    }

    /// Returns whether a server of the DHT has answered in time.
    pub(crate) async fn joined(&self) -> bool {
        let joined = async {
            while self.network.figures().servers == 0 {
                sleep(Duration::from_millis(50)).await;
            }
        };
        timeout(JOIN_LIMIT, joined).await.is_ok()
    }
}

/// The holdings of a host that only fetches.
struct Nothing;

impl Holdings for Nothing {
    fn read(&self, _: &Cid) -> Result<Option<Vec<u8>>, IpfsError> {
        Ok(None)
    }

    fn has(&self, _: &Cid) -> Result<bool, IpfsError> {
        Ok(false)
    }

    fn blocks_after(&self, _: Option<&Cid>) -> Result<Vec<Cid>, IpfsError> {
        Ok(Vec::new())
    }

    fn roots_after(&self, _: Option<&Cid>) -> Result<Vec<Cid>, IpfsError> {
        Ok(Vec::new())
    }
}
