//! A running peer's Kubo or embedded node, and its ties to the other peers.

use super::{
    DaemonError, names::PublicRecords, node_metrics, public::Public, shown_migration::ShownMigration,
};
use cluster_admin::content;
use cluster_blockstore::Node;
use cluster_config::Prepared;
use cluster_core::ports::{ContentSource, Datastore, IpfsConnector, RecordRouting};
use cluster_core::shown_blocks::ShownBlocks;
use cluster_fetch::{
    ContentPeers, ContentReader, FetchingConnector, LocalSource, ReaderConfig, Strangers, VolunteerSource,
};
use cluster_ipns::Denylist;
use cluster_kubo::KuboMetrics;
use cluster_net::{Readers, Swarm, Trusted};
use prometheus::Registry;
use std::{io::ErrorKind, path::Path, sync::Arc};

pub(super) struct OpenedContent {
    own: Arc<dyn IpfsConnector>,
    /// Set for a volunteer with Kubo.
    shown: Option<ShownBlocks>,
    pub(super) shown_migration: Option<Arc<ShownMigration>>,
    pub(super) node: Option<Node>,
    pub(super) public: Option<Public>,
    pub(super) records: Option<Arc<dyn RecordRouting>>,
    pub(super) gateways: Vec<Arc<dyn ContentSource>>,
}

impl OpenedContent {
    pub(super) async fn open(
        prepared: &Prepared,
        store: &Arc<dyn Datastore>,
        denylist: Denylist,
        gateways: Vec<Arc<dyn ContentSource>>,
        registry: &Registry,
    ) -> Result<Self, DaemonError> {
        let Some(embedded) = &prepared.config.embedded else {
            return Self::beside_kubo(prepared, store, gateways, registry);
        };
        let node = content::node(prepared, embedded, &**store).map_err(|error| {
            let folder = prepared.base.join(&embedded.folder);
            if is_read_only(&folder) {
                DaemonError::ReadOnlyContent(folder)
            } else {
                DaemonError::Node(error)
            }
        })?;
        node_metrics::register(registry, &node)?;
        super::disks::register_metrics(registry, &node)?;
        let public = match embedded.public {
            true => Some(Public::start(prepared, embedded, &node, denylist, registry).await?),
            false => None,
        };
        let records =
            public.as_ref().map(|public| Arc::new(PublicRecords(Arc::new(public.network().clone()))) as _);
        Ok(Self {
            own: Arc::new(node.clone()),
            shown: None,
            shown_migration: None,
            node: Some(node),
            public,
            records,
            gateways,
        })
    }

    fn beside_kubo(
        prepared: &Prepared,
        store: &Arc<dyn Datastore>,
        gateways: Vec<Arc<dyn ContentSource>>,
        registry: &Registry,
    ) -> Result<Self, DaemonError> {
        let cluster = &prepared.config.cluster;
        let mut kubo = content::kubo(prepared)?
            .with_takedowns(prepared.base.join(super::kubo_denylist::FILE))
            .with_metrics(KuboMetrics::register(registry)?);
        if cluster.follower_mode {
            kubo = kubo.naming_pins(prepared.identity.id());
        }
        let shown = (cluster.follower_mode && cluster.follower_volunteer).then(|| ShownBlocks(store.clone()));
        if let Some(shown) = &shown {
            kubo = kubo.noting_shown(shown.clone());
        }
        let kubo = Arc::new(kubo);
        let shown_migration = match &shown {
            Some(shown) => ShownMigration::plan(kubo.clone(), shown.clone())
                .map_err(cluster_admin::StateError::from)?
                .map(Arc::new),
            None => None,
        };
        // A follower has lent its Kubo's disk, and no more.
        let records = (!cluster.follower_mode).then(|| kubo.clone() as _);
        Ok(Self { own: kubo, shown, shown_migration, node: None, public: None, records, gateways })
    }

    /// Serves the content to other peers, and returns a connector whose pins get content from them, and its reader.
    pub(super) fn connect(
        &self,
        prepared: &Prepared,
        swarm: &Swarm,
        peers: ContentPeers,
        trusted: Trusted,
        denylist: Denylist,
    ) -> (Arc<dyn IpfsConnector>, Arc<ContentReader>) {
        let cluster = &prepared.config.cluster;
        let source: Arc<dyn ContentSource> = match self.shown.clone() {
            Some(shown) => {
                Arc::new(VolunteerSource::new(self.own.clone(), shown, peers.clone(), trusted.clone()))
            }
            None => Arc::new(LocalSource(self.own.clone())),
        };
        // Followers are not trusted, but need the content. Without a secret, though, anybody can connect.
        let has_secret = cluster.secret.is_some();
        let is_trusted = trusted.clone();
        let readers = Readers {
            may_read: Arc::new(move |peer| has_secret || trusted(peer)),
            // The trusted peers keep their copies of denied content, so that `deny rm` can bring it back.
            withholds: Box::new(move |peer, cid| !is_trusted(peer) && denylist.denies_block(cid)),
        };
        swarm.serve_content(source, readers, cluster.max_send_rate.bytes());
        let cache_bytes = usize::try_from(cluster.content_cache_size.bytes()).unwrap_or(usize::MAX);
        let config = ReaderConfig { cache_bytes, receive_rate: cluster.max_receive_rate.bytes() };
        let reader = ContentReader::new(Some(self.own.clone()), Some(Arc::new(peers.clone())), config);
        let strangers = self.public.as_ref().map(|public| -> Strangers {
            let network = public.network().clone();
            Box::new(move |origins| network.session(origins))
        });
        if let Some(node) = self.node.clone().filter(|_| cache_bytes > 0) {
            reader.cache_hot_blocks(Box::new(move || node.epoch()));
        }
        let connector = match &self.node {
            Some(node) => FetchingConnector::node(
                self.own.clone(),
                reader.clone(),
                peers,
                self.gateways.clone(),
                prepared.config.ipfshttp.pin_timeout,
                super::settings::tracker(&prepared.config).concurrent_pins,
            )
            .with_store_for_verified(Arc::new(node.for_verified_blocks()))
            .with_strangers(strangers),
            None => FetchingConnector::kubo(self.own.clone(), reader.clone(), peers),
        };
        (Arc::new(connector), reader)
    }
}

/// Returns whether `folder`, which need not exist yet, is on a read-only file system.
fn is_read_only(folder: &Path) -> bool {
    let tried = folder.ancestors().find(|folder| folder.exists()).map(tempfile::tempfile_in);
    matches!(tried, Some(Err(error)) if error.kind() == ErrorKind::ReadOnlyFilesystem)
}
