//! API operations that read content (reference/rest-api.md#content).

use super::{
    BoxFuture, BoxStream,
    cluster_api::{Answer, ApiError},
    content::LongCid,
};
use bytes::Bytes;

/// Reads blocks and files from the cluster, except those that are taken down.
pub trait ContentApi: Send + Sync + 'static {
    /// Reads a block from this peer, or else from another.
    fn block(&self, cid: LongCid) -> Answer<'_, Bytes>;

    /// Reads the first few of `cids` that this peer stores, without hashing them. It stops before one that it cannot read.
    fn stored_blocks(&self, cids: Vec<LongCid>) -> BoxFuture<'_, Vec<Bytes>>;

    /// Like `stored_blocks`, but also asks other peers. `cids` are among the blocks below `root`.
    fn blocks_below(&self, root: LongCid, cids: Vec<LongCid>) -> BoxFuture<'_, Vec<Bytes>>;

    /// Streams the blocks of a file or folder below `root`, in the order of reading them. It ends before one that cannot be read.
    fn tree(&self, root: LongCid, cid: LongCid) -> BoxStream<'static, (LongCid, Bytes)>;

    /// Like `tree`, for any codec: streams the blocks in the order of the links, each once.
    fn dag(&self, root: LongCid, cid: LongCid) -> BoxStream<'static, (LongCid, Bytes)>;

    /// Streams the first `length` bytes of a file.
    fn file(&self, root: LongCid, length: u64) -> BoxStream<'static, Result<Bytes, ApiError>>;
}
