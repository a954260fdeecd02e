//! How the servers of the DHT are reached.

use super::message::{Reply, Request, add_provider};
use crate::host::{Host, NamedBy};
use cluster_core::ports::BoxFuture;
use cluster_ipns::FoundPeer;
use cluster_net_common::{
    bitswap::FrameReader,
    open_streams::{BoxedStream, OpenStreams},
    stream_io::write_all,
};
use futures_util::io::AsyncWriteExt;
use libp2p::StreamProtocol;
use std::time::Duration;
use tokio::{sync::Semaphore, time::timeout};

pub(crate) const PROTOCOL: &[StreamProtocol] = &[StreamProtocol::new("/ipfs/kad/1.0.0")];

/// How long a server may take to answer, or to read on.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// How long a server may take for all records of a page.
const PROVIDE_LIMIT: Duration = Duration::from_secs(45);

/// By then, the host has noticed that a connection is closed.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// How many records are encoded at once.
const RECORDS_PER_WRITE: usize = 128;

/// Hundreds of providers fit into a reply of this many bytes.
const USUAL_REPLY: usize = 512 << 10;

/// Only a few longer replies are read at once, because every request of every lookup could get one.
static LARGE_REPLIES: Semaphore = Semaphore::const_new(4);

/// The servers of the DHT: real ones, or those of a simulation. Every call ends by itself.
pub(crate) trait Servers: Send + Sync + 'static {
    /// Sends a request; `None` if no reply comes.
    fn ask<'a>(&'a self, server: FoundPeer, request: &'a Request) -> BoxFuture<'a, Option<Reply>>;

    /// Tells a server that this host has these blocks. Returns whether the server has read all of it.
    fn provide<'a>(&'a self, server: &'a FoundPeer, multihashes: Vec<&'a [u8]>) -> BoxFuture<'a, bool>;

    /// Returns whether this host has an address. Servers drop records without one.
    fn has_address(&self) -> bool;
}

/// Reaches real servers, with a stream for each call.
pub(crate) struct StreamServers(pub(crate) Host);

impl StreamServers {
    /// Runs `work` on a new stream. The wait for a dial slot does not count against `limit`.
    async fn call<F: Future<Output = Option<Reply>>>(
        &self,
        server: &FoundPeer,
        limit: Duration,
        work: impl Fn(BoxedStream) -> F,
    ) -> Option<Reply> {
        // Either side may trim the connection at any time, and that must not pass for a dead server.
        for _ in 0..2 {
            self.0.connect(server, NamedBy::Stranger).await.ok()?;
            let attempt = async { work(self.0.open(server.id, PROTOCOL).await.ok()?.1).await };
            if let Some(reply) = timeout(limit, attempt).await.ok()? {
                return Some(reply);
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        None
    }
}

/// Sends a last request on a stream, and reads its reply. Like a message of Bitswap, that may have 4 MiB.
async fn finish(mut stream: BoxedStream, request: &Request) -> Option<Reply> {
    write_all(&mut stream, &request.encode(), ANSWER_LIMIT).await.ok()?;
    let room =
        |length| async move { if length > USUAL_REPLY { LARGE_REPLIES.acquire().await.ok() } else { None } };
    let (bytes, _room) = FrameReader::new(&mut stream).next(room).await.ok()??;
    _ = stream.close().await;
    Reply::decode(&bytes)
}

impl Servers for StreamServers {
    fn ask<'a>(&'a self, server: FoundPeer, request: &'a Request) -> BoxFuture<'a, Option<Reply>> {
        Box::pin(async move { self.call(&server, ANSWER_LIMIT, |stream| finish(stream, request)).await })
    }

    fn provide<'a>(&'a self, server: &'a FoundPeer, multihashes: Vec<&'a [u8]>) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let own = &self.0.announced();
            let multihashes = &multihashes;
            let send = |mut stream: BoxedStream| async move {
                for some in multihashes.chunks(RECORDS_PER_WRITE) {
                    write_all(&mut stream, &add_provider(own, some), ANSWER_LIMIT).await.ok()?;
                }
                // A server takes the messages of a stream in order, so this reply confirms the records.
                finish(stream, &Request::FindNode(own.id.to_bytes())).await
            };
            self.call(server, PROVIDE_LIMIT, send).await.is_some()
        })
    }

    fn has_address(&self) -> bool {
        !self.0.announced().addresses.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt as _;
    use tokio_util::compat::TokioAsyncReadCompatExt;

    #[tokio::test]
    async fn a_reply_may_have_four_mebibytes() {
        let request = Request::GetValue(b"key".to_vec());
        for (length, is_read) in [((4 << 20) - 100, true), (4 << 20, false)] {
            let (near, mut far) = tokio::io::duplex(5 << 20);
            far.write_all(&Reply { value: Some(vec![0; length]), ..Reply::default() }.encode(&request))
                .await
                .unwrap();
            assert_eq!(finish(Box::pin(near.compat()), &request).await.is_some(), is_read);
        }
    }
}
