//! Reads one file from the public IPFS network, with a host that lives only for that. A follower's own node cannot do it,
//! because it needs the configuration to start (reference/cluster-follow.md#without-kubo).

use super::{PublicGuest, names};
use cluster_config::{Config, PublicFile};
use cluster_core::ports::ContentSource;
use cluster_ipns::Resolved;
use cluster_unixfs::{
    LongCid, cid_format,
    read::{FileReader, PathReader, Step},
};
use futures_util::{TryFutureExt, future::LocalBoxFuture};
use std::{error::Error, path::Path, sync::Arc};
use tokio_util::bytes::Bytes;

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
    let guest = PublicGuest::start(PublicGuest::config(config, node, base)).await?;
    // Without the DHT, the delegated routers may still know the file.
    guest.joined().await;
    let network = &guest.network;
    let (root, path) = if file.namespace == "ipns" {
        let resolver = names::resolver(config.fixed_links.parse()?, Some(Arc::new(network.clone())));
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
