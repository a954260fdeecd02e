//! Reads one file from the public IPFS network, with a host that lives only for that. A follower's own node cannot do it,
//! because it needs the configuration to start (reference/cluster-follow.md#without-kubo).

use super::{names, public};
use cluster_config::{Config, PublicFile};
use cluster_core::{
    Cid,
    ports::{ContentSource, ipfs_connector::IpfsError},
};
use cluster_datastore::MemoryStore;
use cluster_names::{Denylist, Resolved};
use cluster_public_net::{AnnouncedKeys, Holdings, PublicConfig, PublicNetwork, PublicParts};
use cluster_unixfs::{
    LongCid, cid_format,
    read::{FileReader, PathReader, Step},
};
use futures_util::{TryFutureExt, future::LocalBoxFuture};
use libp2p_identity::Keypair;
use std::{error::Error, path::Path, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};
use tokio_util::{bytes::Bytes, sync::CancellationToken};

/// How long to wait for a server of the DHT. Without one, the delegated routers may still know the file.
const JOIN_LIMIT: Duration = Duration::from_secs(10);

type Failure = Box<dyn Error + Send + Sync>;

/// Reads `file`, with the settings of the node in `config`. `base` is the peer's folder.
pub(crate) fn read_public_file<'a>(
    file: PublicFile<'a>,
    config: &'a Config,
    base: &'a Path,
) -> LocalBoxFuture<'a, Result<Vec<u8>, String>> {
    Box::pin(read(file, config, base).map_err(|error| error.to_string()))
}

async fn read(file: PublicFile<'_>, config: &Config, base: &Path) -> Result<Vec<u8>, Failure> {
    let node = config.embedded.as_ref().filter(|node| node.public).ok_or(PublicFile::NO_NODE)?;
    let stop = CancellationToken::new();
    let _stop = stop.clone().drop_guard();
    let parts = PublicParts {
        peer_key: Keypair::generate_ed25519(),
        holdings: Arc::new(Nothing),
        denylist: Denylist::default(),
        keys: Arc::new(AnnouncedKeys::open(Arc::new(MemoryStore::new()))?),
        stop,
    };
    let (listen, announce) = Default::default();
    let only_dials = PublicConfig { listen, announce, port_mapping: false, ..public::config(config, node) };
    let (network, _thread) = PublicNetwork::start(only_dials, parts).await?;
    let joined = async {
        while network.figures().servers == 0 {
            sleep(Duration::from_millis(50)).await;
        }
    };
    _ = timeout(JOIN_LIMIT, joined).await;
    let (root, path) = if file.namespace == "ipns" {
        let resolver = names::Stored::read(config, base)?.resolver(Some(Arc::new(network.clone())));
        let Resolved { root, path, .. } = resolver.resolve(&file.root.parse()?, file.path.as_bytes()).await?;
        (root, path)
    } else {
        (file.root.parse()?, file.path.into())
    };
    content(&*network.session(&[]), PathReader::new(&root, path), file.limit).await
}

async fn content(source: &dyn ContentSource, mut path: PathReader, limit: u64) -> Result<Vec<u8>, Failure> {
    let mut content = Vec::new();
    let mut file = loop {
        match path.step()? {
            Step::Need(cid) => path.supply(block(source, cid).await?)?,
            Step::Ready(cid) => break FileReader::new(&cid, ..limit),
            Step::End => return Ok(content),
        }
    };
    loop {
        match file.step()? {
            Step::Need(cid) => file.supply(block(source, cid).await?)?,
            Step::Ready(bytes) => content.extend(bytes),
            Step::End => return Ok(content),
        }
    }
}

async fn block(source: &dyn ContentSource, cid: LongCid) -> Result<Bytes, Failure> {
    let block = source.fetch(&[cid]).await?.pop().flatten();
    let block = block.filter(|block| cid_format::matches(&cid, block) == Some(true));
    Ok(block.ok_or_else(|| format!("nobody on the public IPFS network has sent the block {cid}"))?)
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
