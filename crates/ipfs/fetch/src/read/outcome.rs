//! What has become of reading one block.

use bytes::Bytes;
use cluster_core::ports::{ContentSource, content::SourceError, ipfs_connector::IpfsError};
use std::{sync::Arc, time::Duration};

pub(crate) type Outcome = Result<Found, ReadFailure>;

#[derive(Clone)]
pub(crate) struct Found {
    pub(crate) data: Bytes,
    pub(crate) origin: Origin,
}

/// Where a block came from, with the round-trip time to there.
#[derive(Clone)]
pub(crate) enum Origin {
    Local,
    Cache,
    Peer(Duration),
    Outside(Duration, Arc<dyn ContentSource>),
}

/// Why a block was not read.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ReadFailure {
    /// All sources lack it.
    #[error("no source has the block")]
    Missing,
    /// A source that may have it has failed.
    #[error(transparent)]
    Source(SourceError),
    /// The local store has failed, and no other source has sent it.
    #[error(transparent)]
    Store(Box<IpfsError>),
}
