//! HTTP towards the authority. It trusts the same roots and uses the same proxy as the rest of the peer, and notes `Retry-After`.

use bytes::Bytes;
use cluster_core::ports::BoxFuture;
use http::{
    HeaderMap,
    header::{CONTENT_TYPE, RETRY_AFTER},
};
use http_body_util::BodyExt;
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use parking_lot::Mutex;
use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

const REQUEST_LIMIT: Duration = Duration::from_secs(30);

/// The longest limit of Let's Encrypt.
const MAX_RETRY_AFTER: Duration = Duration::from_hours(7 * 24);

#[derive(Clone)]
pub(crate) struct Transport {
    pub(crate) client: reqwest::Client,
    /// That of the last response.
    pub(crate) status: Arc<Mutex<http::StatusCode>>,
    /// That of the last response, if it was an error.
    pub(crate) retry_after: Arc<Mutex<Option<Duration>>>,
}

impl Transport {
    pub(crate) fn new() -> Result<Self, Box<Error>> {
        cluster_runtime::choose_tls_cryptography();
        let client = reqwest::Client::builder()
            .proxy(cluster_http_proxy::from_environment())
            .user_agent(cluster_runtime::USER_AGENT)
            .timeout(REQUEST_LIMIT)
            .build()
            .map_err(other)?;
        Ok(Self { client, status: Arc::default(), retry_after: Arc::default() })
    }
}

pub(crate) fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    let until_date = || httpdate::parse_http_date(text).ok()?.duration_since(SystemTime::now()).ok();
    Some(text.parse().map(Duration::from_secs).ok().or_else(until_date)?.min(MAX_RETRY_AFTER))
}

impl HttpClient for Transport {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let this = self.clone();
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let request = http::Request::from_parts(head, body.to_bytes()).try_into().map_err(other)?;
            let mut response = this.client.execute(request).await.map_err(other)?;
            *this.status.lock() = response.status();
            *this.retry_after.lock() =
                retry_after(response.headers()).filter(|_| !response.status().is_success());
            // The page of a load balancer would be reported as malformed JSON.
            if !response
                .headers()
                .get(CONTENT_TYPE)
                .is_some_and(|kind| kind.as_bytes().starts_with(b"application/problem+json"))
            {
                response = response.error_for_status().map_err(other)?;
            }
            Ok(http::Response::from(response).into())
        })
    }
}

fn other(error: reqwest::Error) -> Error {
    Error::Other(error.into())
}
