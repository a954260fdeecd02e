//! The interface for managing uploaded blocks that are protected from garbage collection until their content is pinned
//! (reference/behaviour.md#blocks-on-their-way).

use super::{BoxFuture, content::LongCid, ipfs_error::IpfsError, kept_roots::KeptRoots};
use crate::{UnixMillis, inventory::KuboState};

/// A finished upload, whose blocks are protected from garbage collection until it is released.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptStream {
    /// The upload's unique ID.
    pub id: String,
    /// When the upload ended.
    pub ended: UnixMillis,
    /// The roots of its content. An interrupted upload has none.
    pub roots: Vec<LongCid>,
}

/// Manages uploaded blocks that are protected from garbage collection while awaiting their pin.
pub trait KeptBlocks: Send + Sync + 'static {
    /// Lists the finished uploads that have not been released, including those from before a restart.
    fn ended(&self) -> BoxFuture<'_, Result<Vec<KeptStream>, IpfsError>>;

    /// Lists the roots of these uploads, each with its upload's end. Only the multihash of a root is sure to be right.
    fn ended_roots(&self) -> BoxFuture<'_, Result<Vec<(LongCid, UnixMillis)>, IpfsError>> {
        Box::pin(async move {
            let ended = self.ended().await?;
            Ok(ended
                .iter()
                .flat_map(|upload| upload.roots.iter().map(|root| (*root, upload.ended)))
                .collect())
        })
    }

    /// Releases an upload's blocks, so that garbage collection may remove any that are not pinned. Retry on error.
    fn release<'a>(&'a self, stream: &'a KeptStream) -> BoxFuture<'a, Result<(), IpfsError>>;

    /// If the list of uploads may have been deleted, finds what they protect, and lists that as one interrupted upload.
    fn find_unlisted(&self) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Returns the roots of the file systems. Kubo keeps its own.
    fn roots(&self) -> Option<&dyn KeptRoots> {
        None
    }

    /// Reads Kubo's own MFS root and keys. The embedded node has none.
    fn kubo_state(&self) -> BoxFuture<'_, Result<KuboState, IpfsError>> {
        Box::pin(std::future::ready(Ok(KuboState::default())))
    }

    /// Returns whether a garbage collection would have to wait for a running pin. In Kubo, every new `ipfs add` then waits too.
    fn would_block_collection(&self) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(false))
    }

    /// Runs a follower's garbage `collection` so that it takes only blocks which this peer has given up. A volunteer's Kubo
    /// has others too; the embedded node has not. `collection` returns whether it has succeeded.
    fn spare_foreign_blocks<'a>(
        &'a self,
        collection: BoxFuture<'a, bool>,
    ) -> BoxFuture<'a, Result<(), IpfsError>> {
        Box::pin(async move {
            collection.await;
            Ok(())
        })
    }

    /// Returns whether a pin of the daemon is there only to protect an upload.
    fn is_guard(&self, _pin: LongCid) -> BoxFuture<'_, Result<bool, IpfsError>> {
        Box::pin(std::future::ready(Ok(false)))
    }

    /// Releases the newest finished upload whose last root is `root`, if there is one.
    fn release_newest(&self, root: LongCid) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(async move {
            let ended = self.ended().await?.into_iter().filter(|stream| stream.roots.last() == Some(&root));
            match ended.max_by_key(|stream| stream.ended) {
                Some(newest) => self.release(&newest).await,
                None => Ok(()),
            }
        })
    }
}
