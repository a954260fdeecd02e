//! Reads blocks that the daemon has, without letting it ask its network.

use super::Kubo;
use crate::rpc::{Deadline, MAX_BODY};
use bytes::Bytes;
use cluster_core::ports::{content::MAX_BLOCK, ipfs_connector::IpfsError};
use cluster_unixfs::LongCid;
use cluster_unixfs::cid_format;
use std::time::Duration;

/// How long the daemon may take to answer for one block.
const BLOCK_DEADLINE: Duration = Duration::from_secs(10);

pub(super) fn is_denial<T>(answer: &Result<T, IpfsError>) -> bool {
    matches!(answer, Err(IpfsError::Api { message, .. }) if message.contains("is blocked"))
}

impl Kubo {
    /// Returns whether a denylist of the daemon has the block. To every other call here, such a block is missing.
    pub async fn denies(&self, cid: LongCid) -> bool {
        let path = format!("block/stat?arg={cid}&offline=true");
        let answer = self.rpc.open(&path, Deadline::within(BLOCK_DEADLINE)).await;
        is_denial(&answer)
    }

    pub(super) async fn holds_block(&self, cid: LongCid) -> Result<bool, IpfsError> {
        Ok(self.call_offline("block/stat", cid, MAX_BODY).await?.is_some())
    }

    pub(super) async fn read_block(&self, cid: LongCid) -> Result<Option<Bytes>, IpfsError> {
        self.call_offline("block/get", cid, MAX_BLOCK).await
    }

    /// Lets the daemon search the network for the block.
    pub(super) async fn search_block(&self, cid: LongCid) -> Result<Bytes, IpfsError> {
        let deadline = Deadline::within(self.request_timeout);
        self.rpc.open(&format!("block/get?arg={cid}"), deadline).await?.whole(deadline, MAX_BLOCK).await
    }

    /// Returns the daemon's answer of at most `limit` bytes; `None` if it lacks the block.
    async fn call_offline(
        &self,
        command: &str,
        cid: LongCid,
        limit: usize,
    ) -> Result<Option<Bytes>, IpfsError> {
        if let Some(inlined) = cid_format::inlined(&cid) {
            return Ok(Some(Bytes::copy_from_slice(inlined)));
        }
        let path = format!("{command}?arg={cid}&offline=true");
        let deadline = Deadline::within(self.request_timeout.min(BLOCK_DEADLINE));
        match async { self.rpc.open(&path, deadline).await?.whole(deadline, limit).await }.await {
            Ok(answer) => Ok(Some(answer)),
            Err(IpfsError::Api { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }
}
