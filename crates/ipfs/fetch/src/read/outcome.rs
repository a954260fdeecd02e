//! What has become of reading one block.

use bytes::Bytes;
use cluster_core::{
    PeerId,
    ports::{
        ContentSource,
        content::SourceError,
        ipfs_connector::{FetchSource, IpfsError},
    },
};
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
    Peer(Duration, PeerId),
    Outside(Duration, Arc<dyn ContentSource>),
}

impl Origin {
    /// Returns `None` if the block was not fetched.
    pub(crate) fn source(&self) -> Option<FetchSource> {
        match self {
            Self::Local | Self::Cache => None,
            Self::Peer(_, peer) => Some(FetchSource::Peer(*peer)),
            Self::Outside(_, source) => Some(FetchSource::Outside(source.to_string())),
        }
    }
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
