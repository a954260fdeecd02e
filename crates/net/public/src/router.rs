//! A client of one delegated router: a server that answers questions about the network over HTTP.

use crate::host::of_stranger;
use cid::Cid;
use cluster_core::{
    ErrorChain, PeerId,
    ports::{BoxFuture, BoxStream},
};
use cluster_ipns::{FoundPeer, IpnsName, IpnsRecord};
use cluster_kubo::GatewayUrl;
use futures_util::{FutureExt, StreamExt, stream};
use reqwest::{
    Client, Method, RequestBuilder, Response,
    header::{ACCEPT, CONTENT_TYPE},
};
use serde::Deserialize;
use std::{sync::Arc, time::Duration};
use tokio::sync::{Semaphore, watch};

const REQUEST_LIMIT: Duration = Duration::from_secs(30);

/// No more of a list of peers is read, in bytes.
const MAX_LIST: usize = 512 << 10;

const IPNS_RECORD: &str = "application/vnd.ipfs.ipns-record";

#[derive(Debug, Clone)]
pub(crate) struct Router {
    url: GatewayUrl,
    client: Client,
    /// Whether the last request that has ended got no answer.
    is_dead: watch::Sender<bool>,
    /// Held by a request that goes on after its search. Otherwise quick searches would never show whether the router lives.
    probe: Arc<Semaphore>,
}

/// A record of a peer, or a list of such records.
#[derive(Deserialize)]
struct Json {
    #[serde(rename = "ID")]
    id: Option<String>,
    #[serde(rename = "Addrs")]
    addresses: Option<Vec<String>>,
    #[serde(rename = "Providers", alias = "Peers")]
    list: Option<Vec<Json>>,
}

/// Takes the complete JSON values from the beginning of `text`, and returns the peers in them.
pub(crate) fn take_peers(text: &mut Vec<u8>) -> Vec<FoundPeer> {
    let mut values = serde_json::Deserializer::from_slice(text).into_iter::<Json>();
    let mut records = Vec::new();
    while let Some(Ok(mut value)) = values.next() {
        records.extend(value.list.take().unwrap_or_else(|| vec![value]));
    }
    let read = values.byte_offset();
    text.drain(..read);
    let peer = |record: Json| {
        let addresses = record.addresses.into_iter().flatten().filter_map(|text| text.parse().ok());
        Some(of_stranger(IpnsName::key(&record.id?)?, addresses))
    };
    records.into_iter().filter_map(peer).collect()
}

impl Router {
    pub(crate) fn new(url: GatewayUrl) -> Option<Self> {
        let client = url.client();
        let client =
            client.inspect_err(|error| tracing::warn!(target: "public", %url, %error, "cannot use a router"));
        Some(Self {
            client: client.ok()?,
            url,
            is_dead: watch::Sender::new(false),
            probe: Arc::new(Semaphore::new(1)),
        })
    }

    pub(crate) async fn until_dead(self) {
        _ = self.is_dead.subscribe().wait_for(|is_dead| *is_dead).await;
    }

    pub(crate) fn providers(&self, cid: &Cid) -> BoxStream<'static, FoundPeer> {
        self.list(&format!("providers/{cid}"))
    }

    pub(crate) async fn peer(self, id: PeerId) -> Option<FoundPeer> {
        let mut found = self.list(&format!("peers/{}", IpnsName::Key(id)));
        found.next().await.filter(|peer| peer.id == id && !peer.addresses.is_empty())
    }

    /// Returns the router's record of a name, unverified.
    pub(crate) async fn record(self, name: PeerId) -> Option<Vec<u8>> {
        let request = self.request(Method::GET, &format!("ipns/{}", IpnsName::Key(name)));
        let mut response = self.send(request.header(ACCEPT, IPNS_RECORD)).await?;
        let mut bytes = Vec::new();
        while let Some(piece) =
            response.chunk().await.ok().filter(|_| bytes.len() <= IpnsRecord::MAX_BYTES)?
        {
            bytes.extend_from_slice(&piece);
        }
        Some(bytes)
    }

    pub(crate) async fn publish(&self, record: &IpnsRecord) -> bool {
        let request = self.request(Method::PUT, &format!("ipns/{}", IpnsName::Key(record.name())));
        self.send(request.header(CONTENT_TYPE, IPNS_RECORD).body(record.bytes().clone())).await.is_some()
    }

    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.client.request(method, format!("{}/routing/v1/{path}", self.url)).timeout(REQUEST_LIMIT)
    }

    fn list(&self, path: &str) -> BoxStream<'static, FoundPeer> {
        let request =
            self.request(Method::GET, path).header(ACCEPT, "application/x-ndjson, application/json");
        let read = |response: Option<Response>| {
            stream::unfold((response, Vec::new(), 0), async |(response, mut text, read)| {
                let mut response = response.filter(|_| read < MAX_LIST)?;
                let piece = response.chunk().await.ok()??;
                text.extend_from_slice(&piece);
                Some((stream::iter(take_peers(&mut text)), (Some(response), text, read + piece.len())))
            })
        };
        self.send(request).map(read).flatten_stream().flatten().boxed()
    }

    fn send(&self, request: RequestBuilder) -> BoxFuture<'static, Option<Response>> {
        let is_dead = self.is_dead.clone();
        let sending = async move {
            let response = request.send().await;
            is_dead.send_replace(response.is_err());
            let log = |error: &reqwest::Error| tracing::debug!(target: "public", error = %ErrorChain(error), "no answer from a router");
            response.and_then(Response::error_for_status).inspect_err(log).ok()
        };
        match self.probe.clone().try_acquire_owned() {
            Ok(turn) => tokio::spawn(async { (sending.await, turn).0 }).map(|sent| sent.ok()?).boxed(),
            Err(_) => sending.boxed(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_and_lines_are_read_as_they_arrive() {
        let id = PeerId::random();
        let one = format!(
            r#"{{"Schema":"peer","ID":"{id}","Addrs":["/ip4/10.0.0.1/tcp/1","/dns/a.example/tcp/1","?"]}}"#
        );
        let expected = FoundPeer { id, addresses: vec!["/dns/a.example/tcp/1".parse().unwrap()] };
        for text in
            [format!("{one}\n{{\"Schema\":\"new\"}}\n{one}\n"), format!("{{\"Providers\":[\n{one},{one}]}}")]
        {
            let mut arrived = Vec::new();
            let mut peers = Vec::new();
            for piece in text.as_bytes().chunks(7) {
                arrived.extend_from_slice(piece);
                peers.extend(take_peers(&mut arrived));
            }
            assert_eq!(peers, [expected.clone(), expected.clone()]);
        }
    }
}
