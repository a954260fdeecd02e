//! Reads blocks from wherever in the cluster they are, with the errors of the API.

use bytes::Bytes;
use cluster_core::ports::{BoxStream, cluster_api::ApiError, content::DagScope};
use cluster_fetch::{ReadFailure, ReadSession};
use cluster_unixfs::{
    LongCid,
    read::{FileReader, ReadError, Step},
};
use futures_util::stream;
use std::{collections::HashSet, hash::BuildHasher};

/// The stream of a DAG ends after so many blocks, because each takes memory. The client then asks for the rest.
const MAX_DAG_BLOCKS: usize = 400_000;

pub(crate) async fn read_block(session: &ReadSession, cid: LongCid) -> Result<Bytes, ApiError> {
    session.get(cid).await.map_err(not_read(cid))
}

pub(crate) fn not_read(cid: LongCid) -> impl FnOnce(ReadFailure) -> ApiError {
    move |failure| match failure {
        ReadFailure::Store(error) => (*error).into(),
        ReadFailure::Source(error) => ApiError::NotFound(format!(
            "no running peer has the block {cid}, but one could not be asked: {error}"
        )),
        ReadFailure::Missing => ApiError::NotFound(format!("no running peer has the block {cid}")),
    }
}

/// Streams the first `length` bytes of a file.
pub(crate) fn read_file(
    session: &ReadSession,
    root: &LongCid,
    length: u64,
    denied: cluster_core::takedown::Takedowns,
) -> BoxStream<'static, Result<Bytes, ApiError>> {
    let start =
        (FileReader::new(root, ..length), session.read_ahead(root, DagScope::Bytes(0..length)), denied);
    Box::pin(stream::try_unfold(start, |(mut file, mut blocks, denied)| async move {
        let invalid = |error: ReadError| ApiError::BadImport(error.to_string());
        loop {
            match file.step().map_err(invalid)? {
                Step::Need(cid) => {
                    denied.check(&cid)?;
                    file.supply(blocks.get(cid).await.map_err(not_read(cid))?).map_err(invalid)?
                }
                Step::Ready(bytes) => return Ok(Some((bytes, (file, blocks, denied)))),
                Step::End => return Ok(None),
            }
        }
    }))
}

/// Streams the blocks of a file or folder, as far as they can be read.
pub(crate) fn read_tree(session: &ReadSession, root: &LongCid) -> BoxStream<'static, (LongCid, Bytes)> {
    Box::pin(stream::unfold(session.read_ahead(root, DagScope::Files), |mut blocks| async move {
        let cid = blocks.peek()?;
        Some(((cid, blocks.get(cid).await.ok()?), blocks))
    }))
}

/// Streams the blocks below `root` in the order of the links, each once, as far as they can be read.
pub(crate) fn read_dag(session: &ReadSession, root: &LongCid) -> BoxStream<'static, (LongCid, Bytes)> {
    // Short hashes save memory. If two are equal, the client misses a block, and asks for it.
    let start = (session.read_ahead(root, DagScope::All), HashSet::<u64>::new());
    Box::pin(stream::unfold(start, |(mut blocks, mut sent)| async move {
        loop {
            let cid = blocks.peek().filter(|_| sent.len() < MAX_DAG_BLOCKS)?;
            if sent.insert(sent.hasher().hash_one(cid)) {
                return Some(((cid, blocks.get(cid).await.ok()?), (blocks, sent)));
            }
            blocks.skip_next();
        }
    }))
}
