//! HTTP over libp2p (reference/rest-api.md#over-libp2p). Each request opens its own stream.

use bytes::Bytes;
use cluster_client::{
    BodyFrames, BoxFuture, Connector, Host, ReqwestConnector, TransportError, UploadBody,
    api_types::core::ClusterSecret,
};
use cluster_transport::HttpHost;
use futures_util::{StreamExt, TryStreamExt};
use http_body::{Body, Frame};
use http_body_util::{BodyStream, Full, StreamBody};
use hyper_util::rt::TokioIo;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::compat::FuturesAsyncReadCompatExt;

/// How long opening a stream may take, including the connection to the peer.
const OPEN_LIMIT: Duration = Duration::from_secs(15);

/// Used in place of an infinite timeout, since timers need a finite duration.
const NEVER: Duration = Duration::from_secs(100 * 365 * 24 * 3600);

/// A connector that uses libp2p for `Host::Libp2p` addresses and reqwest for all other hosts.
pub(crate) struct AnyConnector {
    tcp: ReqwestConnector,
    libp2p: HttpHost,
    limit: Duration,
}

impl AnyConnector {
    /// Creates a connector. `secret` is the cluster secret, if any, for connecting to libp2p hosts.
    pub(crate) async fn new(
        tcp: ReqwestConnector,
        secret: Option<ClusterSecret>,
        limit: Option<Duration>,
    ) -> Result<Self, String> {
        let libp2p = HttpHost::client(secret).await.map_err(|error| error.to_string())?;
        Ok(Self { tcp, libp2p, limit: limit.unwrap_or(NEVER) })
    }

    async fn over_libp2p<B>(
        &self,
        host: &Host,
        mut request: http::Request<B>,
    ) -> Result<http::Response<BodyFrames>, TransportError>
    where
        B: Body<Data = Bytes, Error: std::error::Error + Send + Sync> + Send + Unpin + 'static,
    {
        let Host::Libp2p { address, peer } = host else {
            return Err(TransportError::new("not a libp2p host"));
        };
        let deadline = Instant::now() + self.limit;
        let opened = timeout(OPEN_LIMIT, self.libp2p.open(**peer, address.clone())).await;
        let stream = opened.map_err(|_| timed_out())?.map_err(TransportError::new)?;
        let io = TokioIo::new(stream.compat());
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(io).await.map_err(TransportError::new)?;
        // Drive the connection in the background. Its errors can be ignored here, as they also surface when the
        // response is read.
        tokio::spawn(async move { drop(connection.await) });
        if let Ok(name) = http::HeaderValue::try_from(peer.to_base58()) {
            request.headers_mut().insert(http::header::HOST, name);
        }
        let answered = timeout_at(deadline, sender.send_request(request)).await;
        let response = answered.map_err(|_| timed_out())?.map_err(TransportError::new)?;
        Ok(response.map(|body| {
            let frames = futures_util::stream::unfold(BodyStream::new(body), move |mut body| async move {
                let frame = match timeout_at(deadline, body.next()).await {
                    Ok(frame) => frame?.map_err(TransportError::new),
                    Err(_) => Err(timed_out()),
                };
                Some((frame, body))
            });
            Box::pin(frames) as BodyFrames
        }))
    }
}

fn timed_out() -> TransportError {
    TransportError::new("the peer did not answer in time")
}

impl Connector for AnyConnector {
    fn send<'a>(
        &'a self,
        host: &'a Host,
        request: http::Request<Bytes>,
    ) -> BoxFuture<'a, Result<http::Response<BodyFrames>, TransportError>> {
        match host {
            Host::Libp2p { .. } => Box::pin(self.over_libp2p(host, request.map(Full::new))),
            _ => self.tcp.send(host, request),
        }
    }

    fn upload<'a>(
        &'a self,
        host: &'a Host,
        request: http::Request<UploadBody>,
    ) -> BoxFuture<'a, Result<http::Response<BodyFrames>, TransportError>> {
        match host {
            Host::Libp2p { .. } => {
                let request = request.map(|body| StreamBody::new(body.map_ok(Frame::data)));
                Box::pin(self.over_libp2p(host, request))
            }
            _ => self.tcp.upload(host, request),
        }
    }
}
