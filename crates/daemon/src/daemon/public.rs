//! Ties the embedded node to the public IPFS network.

use super::{DaemonError, node_metrics, settings};
use cluster_blockstore::{Node, PublicHost};
use cluster_config::{Config, EmbeddedConfig, Prepared};
use cluster_coordination::{Topic, TopicRpc};
use cluster_core::{
    Cid, Multiaddr, PeerId,
    ports::{
        Datastore,
        datastore::StoreError,
        ipfs_connector::{IpfsError, IpfsId},
    },
    tables::Audience,
};
use cluster_datastore::FjallStore;
use cluster_ipns::{Denylist, FoundPeer, PublicRouting};
use cluster_public_net::{
    AnnouncedKeys, DhtRecords, Holdings, PublicConfig, PublicNetwork, PublicParts, public_key,
};
use cluster_runtime::{OnEnd, Tasks, WorkerThread};
use prometheus::Registry;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::{num::NonZeroU64, path::Path, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};
use tokio_util::sync::{CancellationToken, DropGuard};

/// The folders of the keys to announce and of the records of others, below the peer's.
pub(crate) const KEYS_FOLDER: &str = "announced";
pub(crate) const DHT_FOLDER: &str = "dht-records";

const SERVERS_FILE: &str = "dht-servers";

/// Memory for the caches and buffers of each of their stores, in bytes.
const STORE_MEMORY: u64 = 16 << 20;

/// Answered with [`PublicState`], for other peers and the doctor.
pub(crate) const STATE_TOPIC: Topic = Topic { name: "public", audience: Audience::Open };

/// How often the other peers are asked for servers of the DHT: while this one knows none, and otherwise.
const WHILE_ALONE: Duration = Duration::from_secs(5);
const OTHERWISE: Duration = Duration::from_mins(10);

/// What a public host says of itself.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PublicState {
    pub(crate) id: String,
    pub(crate) announced: Vec<Multiaddr>,
    /// The addresses that other peers have dialled, and whether they got through.
    pub(crate) checked: Vec<(Multiaddr, bool)>,
    /// Servers of the DHT.
    pub(crate) servers: Vec<Multiaddr>,
    /// The root of one of its pins.
    pub(crate) root: Option<String>,
    /// How many roots wait to be announced.
    pub(crate) waiting: u64,
}

impl PublicState {
    fn of(network: &PublicNetwork) -> Self {
        let FoundPeer { id, addresses: announced } = network.this_peer();
        Self {
            id: id.to_string(),
            announced,
            checked: network.checked_addresses(),
            servers: network.servers(),
            root: network.some_root().map(|root| root.to_string()),
            waiting: network.figures().backlog.new_roots,
        }
    }
}

/// A running public host. Dropping it stops the host.
pub(super) struct Public {
    pub(super) key: cluster_core::Keypair,
    face: Arc<Face>,
    records: Option<Arc<DhtRecords>>,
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
        let base = &prepared.base;
        let max_bytes = embedded.public_dht_storage_max.bytes();
        let keys = open_store(base, KEYS_FOLDER, AnnouncedKeys::open)?;
        let records = || open_store(base, DHT_FOLDER, |store| Ok(DhtRecords::new(store, max_bytes)));
        let records = embedded.public_dht_server.then(records).transpose()?;
        let stop = CancellationToken::new();
        let adopted =
            cluster_admin::adopted_key(base).map_err(|error| DaemonError::AdoptedKey(error.into()))?;
        let key = adopted.map_or_else(|| public_key(prepared.identity.keypair()), Ok)?;
        let parts = PublicParts {
            key: key.clone(),
            holdings: Arc::new(NodeHoldings(node.clone())),
            denylist,
            keys: keys.clone(),
            records: records.clone(),
            stop: stop.clone(),
        };
        let stop = stop.drop_guard();
        let (network, thread) = PublicNetwork::start(config(&prepared.config, embedded, base), parts).await?;
        node_metrics::register_public(registry, &network)?;
        let face = Arc::new(Face { network, keys });
        node.go_public(Arc::<Face>::downgrade(&face));
        Ok(Self { key, face, records, thread, stop })
    }

    pub(super) fn network(&self) -> &PublicNetwork {
        &self.face.network
    }

    /// Has the peer stop if the host fails, and share the servers of the DHT with the other peers.
    pub(super) fn start_jobs(&self, others: Arc<TopicRpc>, jobs: &Tasks) {
        jobs.run_until_stop("public network", OnEnd::Stop, self.thread.ended().cancelled_owned());
        let answering = self.network().clone();
        let network = self.network().clone();
        others.answer_with(STATE_TOPIC, move |_| json!(PublicState::of(&answering)));
        jobs.run_until_stop("dht servers", OnEnd::Stop, async move {
            let mut asked = Instant::now();
            loop {
                if network.figures().servers == 0 || asked.elapsed() > OTHERWISE {
                    for state in others
                        .ask(STATE_TOPIC, json!(null))
                        .await
                        .into_iter()
                        .flat_map(serde_json::from_value::<PublicState>)
                    {
                        network.add_servers(state.servers).await;
                    }
                    asked = Instant::now();
                }
                sleep(WHILE_ALONE).await;
            }
        });
    }

    /// Returns whether all went well.
    pub(super) async fn stop(self) -> bool {
        let Self { face, records, thread, stop, .. } = self;
        drop(stop);
        let close = move || face.keys.close().and(records.map_or(Ok(()), |records| records.close()));
        thread.wait().await & matches!(cluster_runtime::blocking(close).await, Ok(Ok(())))
    }
}

pub(super) fn config(config: &Config, embedded: &EmbeddedConfig, base: &Path) -> PublicConfig {
    let limits = &config.cluster.resource_manager;
    PublicConfig {
        listen: embedded.public_listen_multiaddress.clone(),
        announce: embedded.public_announce_multiaddress.clone(),
        bootstrap: embedded.public_bootstrap.clone(),
        servers_file: Some(base.join(SERVERS_FILE)),
        routers: embedded.public_routers.clone(),
        max_connections: embedded.public_max_connections,
        memory_bytes: if limits.enabled { limits.memory_limit_bytes.unwrap_or(0) } else { u64::MAX },
        store_bytes: settings::cache_bytes(config),
        upload_max: NonZeroU64::new(embedded.public_upload_max.bytes()),
        port_mapping: config.cluster.enable_port_mapping,
        agent: settings::AGENT.to_owned(),
    }
}

/// A damaged store is begun anew: the node knows all keys, and others renew their records.
fn open_store<T>(
    base: &Path,
    name: &'static str,
    make: impl Fn(Arc<dyn Datastore>) -> Result<T, StoreError>,
) -> Result<Arc<T>, DaemonError> {
    let folder = base.join(name);
    let open = || make(Arc::new(FjallStore::open_with_whole_keys(&folder, STORE_MEMORY)?));
    let opened = open().or_else(|error| match error {
        StoreError::Damaged { .. } if std::fs::remove_dir_all(&folder).is_ok() => open(),
        error => Err(error),
    });
    opened.map(Arc::new).map_err(|error| DaemonError::PublicStore(name, error))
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
