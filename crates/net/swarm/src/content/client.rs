//! Asks other peers for blocks of content.

use super::{STALL_LIMIT, frame};
use crate::{OpenError, OpenStreams, host::CONTENT_PROTOCOL, stream_io::write_all};
use bytes::Bytes;
use cluster_core::ports::content::LongCid;
use cluster_core::{
    PeerId,
    ports::{BoxFuture, ContentExchange, ContentSource, content::SourceError},
};
use futures_util::io::BufReader;
use libp2p::StreamProtocol;
use std::{fmt, sync::Arc};

const PROTOCOLS: &[StreamProtocol] = &[CONTENT_PROTOCOL];

/// Opens one stream for each request.
pub(crate) struct ContentClient(pub(crate) Arc<dyn OpenStreams>);

impl ContentExchange for ContentClient {
    fn source(&self, peer: PeerId) -> Box<dyn ContentSource> {
        Box::new(OtherPeer { opener: self.0.clone(), peer })
    }
}

struct OtherPeer {
    opener: Arc<dyn OpenStreams>,
    peer: PeerId,
}

impl fmt::Display for OtherPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.peer.fmt(f)
    }
}

impl ContentSource for OtherPeer {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(async move {
            let cids = &cids[..cids.len().min(frame::MAX_CIDS)];
            let mut stream = match self.opener.open(self.peer, PROTOCOLS).await {
                Ok((_, stream)) => stream,
                Err(OpenError::Unsupported(_)) => {
                    return Err(SourceError(
                        "the peer runs an older release, which sends no content".to_owned(),
                    ));
                }
                Err(error) => return Err(SourceError(error.to_string())),
            };
            let exchange = async {
                write_all(&mut stream, &frame::request(cids), STALL_LIMIT).await?;
                frame::read_reply(&mut BufReader::new(stream), cids.len()).await
            };
            exchange.await.map_err(|error| SourceError(error.to_string()))
        })
    }
}
