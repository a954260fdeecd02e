//! The delegated routing API, `/routing/v1` (reference/gateway.md#routing-api).

use crate::{
    Gateway,
    conditions::Version,
    error::GatewayError,
    headers::{RECORD_TYPE, cache_for, set},
    request::{invalid, text},
};
use axum::body::Body;
use cluster_api_server::{
    reply::{Reply, empty},
    request_body::{BodyError, BodyTimeout},
};
use cluster_core::{Cid, PeerId, parse_cid};
use cluster_ipns::{FoundPeer, IpnsName, IpnsRecord, NameError, RecordError};
use cluster_runtime::{now, spawn};
use cluster_unixfs::cid_format::lengthen;
use data_encoding::HEXLOWER;
use futures_util::{
    StreamExt,
    stream::{self, BoxStream},
};
use http::{Method, StatusCode, header, request::Parts};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use std::{convert::Infallible, time::Duration};
use tokio::time::{sleep, timeout};

/// How long a request waits for the public network.
const PATIENCE: Duration = Duration::from_secs(20);

const MAX_PEERS: usize = 100;

/// How many records are being sent to the public network at once. Further ones get status 429.
pub(crate) const MAX_PUBLISHING: usize = 8;

const LINES_TYPE: &str = "application/x-ndjson";

impl Gateway {
    pub(crate) async fn routing(
        &self,
        head: &Parts,
        names: &[String],
        body: Body,
    ) -> Result<Reply, GatewayError> {
        let [kind, text] = names else { return Err(GatewayError::NoEndpoint) };
        let key = || IpnsName::key(text).ok_or_else(|| invalid("key", text));
        match (kind.as_str(), head.method == Method::PUT) {
            ("ipns", true) => self.put_record(head, key()?, body).await,
            ("ipns", false) => match self.parts.names.record(key()?).await {
                Err(NameError::NoRecord(_)) => Err(GatewayError::NoRecord),
                found => record(head, &found?),
            },
            (_, true) => Err(GatewayError::Method),
            ("providers", _) => {
                let cid = parse_cid(text).map_err(|_| invalid("CID", text))?;
                Ok(peers(head, "Providers", self.providers(cid).await?).await)
            }
            ("peers", _) => Ok(peers(head, "Peers", self.peer(key()?)).await),
            _ => Err(GatewayError::NoEndpoint),
        }
    }

    async fn providers(&self, cid: Cid) -> Result<BoxStream<'static, FoundPeer>, GatewayError> {
        let Some(public) = self.parts.public.as_ref().filter(|_| !self.parts.denylist.denies_block(&cid))
        else {
            return Ok(stream::empty().boxed());
        };
        let this = public.this_peer();
        let others = self.parts.strangers.is_some().then(|| public.providers(cid));
        let others =
            stream::iter(others).flatten().filter(move |other| std::future::ready(other.id != this.id));
        Ok(stream::iter(self.parts.local.has_block(lengthen(&cid)).await?.then_some(this))
            .chain(others)
            .boxed())
    }

    fn peer(&self, id: PeerId) -> BoxStream<'static, FoundPeer> {
        let asks = self.parts.strangers.is_some();
        let found = stream::iter(self.parts.public.clone()).filter_map(move |public| async move {
            match public.this_peer() {
                this if this.id == id => Some(this),
                _ if asks => public.peer(id).await,
                _ => None,
            }
        });
        found.boxed()
    }

    async fn put_record(&self, head: &Parts, key: PeerId, body: Body) -> Result<Reply, GatewayError> {
        if !text(head, header::CONTENT_TYPE).starts_with(RECORD_TYPE) {
            return Err(GatewayError::NotARecord);
        }
        let read =
            timeout(BodyTimeout::of(&head.extensions), Limited::new(body, IpnsRecord::MAX_BYTES).collect());
        let bytes = read.await.map_err(|_| BodyError::Late)?.map_err(|error| {
            match error.is::<LengthLimitError>() {
                true => GatewayError::from(RecordError::TooLarge),
                false => BodyError::Broken.into(),
            }
        })?;
        let record = IpnsRecord::verify(key, &bytes.to_bytes(), now())?;
        let name = IpnsName::Key(key);
        if self.parts.denylist.denies_name(&name, b"") {
            return Err(NameError::Denied(name).into());
        }
        let turn = self.publishing.clone().try_acquire_owned().map_err(|_| GatewayError::Busy)?;
        self.parts.names.keep(record.clone()).await?;
        if let Some(public) = self.parts.public.clone() {
            // It may take longer than a client waits, so it goes on by itself.
            let publishing = spawn(async move { (public.publish(record).await, turn).0 });
            if let Ok(Ok(Err(error))) = timeout(PATIENCE, publishing).await {
                return Err(GatewayError::NotPublished(error));
            }
        }
        Ok(empty(StatusCode::OK))
    }
}

/// Sends a record as it is, so that the client can verify it.
pub(crate) fn record(head: &Parts, record: &IpnsRecord) -> Result<Reply, GatewayError> {
    let etag = format!("\"{}\"", HEXLOWER.encode(&digest(&SHA256, record.bytes()).as_ref()[..16]));
    let fresh = || Ok::<_, GatewayError>(Reply::new(record.bytes().clone().into()));
    let mut reply = Version::tagged(etag).answer(&head.headers, fresh)?;
    set(&mut reply, header::CONTENT_TYPE, RECORD_TYPE);
    set(&mut reply, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    set(&mut reply, header::VARY, "Accept");
    cache_for(&mut reply, record.ttl(now()));
    Ok(reply)
}

/// Sends each peer as a line when it is found, or all in one object under `field`.
async fn peers(head: &Parts, field: &str, found: BoxStream<'static, FoundPeer>) -> Reply {
    let found = found.take(MAX_PEERS).take_until(sleep(PATIENCE)).map(|peer| {
        let addresses: Vec<_> = peer.addresses.iter().map(ToString::to_string).collect();
        json!({ "Schema": "peer", "ID": peer.id.to_string(), "Addrs": addresses })
    });
    let (body, media_type) = match text(head, header::ACCEPT).contains(LINES_TYPE) {
        true => (Body::from_stream(found.map(|peer| Ok::<_, Infallible>(format!("{peer}\n")))), LINES_TYPE),
        false => {
            (json!({ field: found.collect::<Vec<Value>>().await }).to_string().into(), "application/json")
        }
    };
    let mut reply = Reply::new(body);
    set(&mut reply, header::CONTENT_TYPE, media_type);
    set(&mut reply, header::VARY, "Accept");
    cache_for(&mut reply, Duration::from_secs(15));
    reply
}
