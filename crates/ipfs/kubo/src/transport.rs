//! Carries HTTP requests to the daemon.

mod clients;
mod part;

pub(crate) use part::Part;

use crate::{
    config::{KuboConfig, KuboConfigError},
    endpoint::Route,
};
use clients::Clients;
use cluster_core::ErrorChain;
use http::{
    HeaderMap, HeaderValue, Method, StatusCode,
    header::{CONTENT_LENGTH, TE},
};
use http_body_util::BodyExt;
use part::STREAM_ERROR;
use reqwest::{Body, Url};
use std::{error::Error, io};

/// An HTTP client for one daemon.
#[derive(Debug)]
pub(crate) struct Transport {
    clients: Clients,
    /// Ends in `/api/v0/`.
    base: Url,
    /// Whether the daemon is reached by TCP, with neither TLS nor a proxy.
    is_plain: bool,
}

/// The body of a response. Dropping it before its end closes the connection, which cancels the call.
#[derive(Debug)]
pub(crate) struct ResponseBody {
    body: Body,
    describe: fn(reqwest::Error) -> String,
}

impl Transport {
    /// Sets up the client; opens no connection.
    pub(crate) fn new(config: &KuboConfig) -> Result<Self, KuboConfigError> {
        let endpoint = config.endpoint()?;
        let is_plain = endpoint.route == Route::Direct && !endpoint.is_tls();
        Ok(Self { base: endpoint.base.clone(), is_plain, clients: Clients::new(endpoint, config)? })
    }

    /// Sends a request and waits for the response headers. `path` is everything after `/api/v0/`, with its arguments
    /// already encoded. An error is returned as text, without the URL.
    pub(crate) async fn post(
        &self,
        path: &str,
        mut headers: HeaderMap,
        body: Option<Body>,
    ) -> Result<(StatusCode, ResponseBody), String> {
        // Only with a proxy, TLS or an upload does it matter which step failed.
        let describe = if self.is_plain && body.is_none() { root_cause } else { all_causes };
        let (name, query) = path.split_once('?').map_or((path, None), |(name, query)| (name, Some(query)));
        let mut url = self.base.clone();
        url.set_path(&[self.base.path(), name].concat());
        url.set_query(query);
        // Ask for trailers, which carry streaming errors. Kubo always sends them, but other servers need this header.
        headers.insert(TE, HeaderValue::from_static("trailers"));
        if body.is_none() {
            // Some reverse proxies refuse a POST without a length.
            headers.insert(CONTENT_LENGTH, HeaderValue::from_static("0"));
        }
        let mut request = reqwest::Request::new(Method::POST, url);
        *request.headers_mut() = headers;
        *request.body_mut() = body;
        let client = self.clients.current().map_err(describe)?;
        let response = client.execute(request).await.map_err(describe)?;
        Ok((response.status(), ResponseBody { body: response.into(), describe }))
    }
}

impl ResponseBody {
    /// Reads the next part of the body. An error is returned as text.
    ///
    /// # Cancel safety
    /// Dropping the future loses nothing.
    pub(crate) async fn next(&mut self) -> Result<Part, String> {
        let Some(frame) = self.body.frame().await else { return Ok(Part::End) };
        Ok(match frame.map_err(self.describe)?.into_data() {
            Ok(data) => Part::Data(data),
            Err(frame) => {
                let error = frame.trailers_ref().and_then(|trailers| trailers.get(STREAM_ERROR));
                Part::last(error.map(HeaderValue::as_bytes))
            }
        })
    }
}

/// Describes an error with its chain of causes, but without the URL, which the caller adds.
fn all_causes(error: reqwest::Error) -> String {
    ErrorChain(&error.without_url()).to_string()
}

/// Describes only the root cause of an error. Operators read this text in the status of a pin.
fn root_cause(error: reqwest::Error) -> String {
    if error.is_timeout() {
        return "timed out".to_owned();
    }
    let mut root: &(dyn Error + 'static) = &error.without_url();
    while let Some(source) = root.source() {
        root = source;
    }
    let http = root.downcast_ref::<hyper::Error>();
    let kind = root.downcast_ref().map(io::Error::kind);
    if http.is_some_and(hyper::Error::is_incomplete_message) || kind == Some(io::ErrorKind::UnexpectedEof) {
        "the connection was closed before the response was complete".to_owned()
    } else if http.is_some_and(hyper::Error::is_parse)
        || matches!(kind, Some(io::ErrorKind::InvalidData | io::ErrorKind::InvalidInput))
    {
        format!("the response is not valid HTTP: {root}")
    } else {
        root.to_string()
    }
}

#[cfg(test)]
mod tests;
