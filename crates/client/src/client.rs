//! The client, and its failover between hosts.

mod add;
mod backup;
mod blocks;
mod browse;
mod disks;
mod files;
mod followers;
mod health;
mod history;
mod hosting;
mod names;
mod operator;
mod page;
mod peers;
mod pins;
mod placement;
mod repairs;
mod settings;
mod shards;
mod tenants;
mod trust;

pub use add::AddOptions;
pub use backup::BackupDownload;
pub use blocks::BlockStream;

pub use history::PruneOptions;
pub use names::{KeyFormat, NameSettings, Names};
pub use operator::AuditFilter;
pub use page::Page;
pub use tenants::UsageFilter;

use crate::{
    AnswerProblem, BodyFrames, ClientError, Connector, Credentials, Host, Lines, lines::read_whole, percent,
};
use bytes::Bytes;
use cluster_api_types::{Error, PinEdit, StoredPin, StreamEnd, core::tenant::TOO_MANY_REQUESTS, json};
use http::{HeaderValue, Method, StatusCode, header};
use serde::{Serialize, de::DeserializeOwned};
use std::{sync::Arc, time::Duration};

/// The header with the cursor of the next page of a list.
const NEXT_CURSOR: &str = "x-next-cursor";

/// How often a call waits a second for a tenant's limit on requests.
const MAX_WAITS: u32 = 60;

/// A typed client of the REST API.
///
/// Hosts are tried in their order. The client moves on to the next one only when a host cannot be reached or its
/// connection fails before a response. The failed host may have carried out the request already; sending it again is
/// harmless, because pinning, unpinning, adding or removing twice has the same effect as once.
///
/// A call that passes a tenant's limit on requests is sent again each second, for up to a minute. An upload waits before it begins.
#[derive(Clone)]
pub struct Client {
    pub(crate) hosts: Vec<Host>,
    pub(crate) credentials: Option<Credentials>,
    pub(crate) connector: Arc<dyn Connector>,
    /// Whether `GET` requests ask for strong consistency.
    pub(crate) is_strong: bool,
    /// Whether statuses include the size of each copy, and when it was verified.
    pub(crate) is_verbose: bool,
    /// What stands before each path.
    pub(crate) prefix: String,
}

pub(crate) struct Call {
    method: Method,
    target: String,
    body: Bytes,
    body_type: &'static str,
    /// Whether the answer is to name the options that a replaced pin has lost.
    reports_dropped: bool,
    /// For [`PinEdit::LIFETIME_HEADER`].
    lifetime: Option<std::time::Duration>,
}

impl Call {
    fn new(method: Method, path: &str) -> Self {
        let mut target = String::with_capacity(path.len() + 16);
        percent::push_path(&mut target, path);
        Self {
            method,
            target,
            body: Bytes::new(),
            body_type: "application/json",
            reports_dropped: false,
            lifetime: None,
        }
    }

    fn segment(mut self, text: &str) -> Self {
        percent::push_segment(&mut self.target, text);
        self
    }

    fn query<'a>(mut self, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        percent::push_query(&mut self.target, pairs);
        self
    }

    fn json<T: Serialize>(mut self, value: &T) -> Self {
        let mut body = Vec::new();
        // Serializing these structs cannot fail. If it did, the server would refuse the empty body.
        if json::to_line(value, &mut body).is_ok() {
            self.body = body.into();
        }
        self
    }
}

/// A response whose body has not been read yet. `host` and `request` are kept for error messages.
struct Answer {
    host: Host,
    request: String,
    status: StatusCode,
    headers: http::HeaderMap,
    /// Whether the server has promised to end the body with a [`StreamEnd`].
    has_end_line: bool,
    body: BodyFrames,
}

impl Client {
    /// Returns a client that uses only `host`. Needed for [`Client::events`]: a cursor is valid only at the peer that
    /// issued it.
    #[must_use]
    pub fn only(&self, host: Host) -> Self {
        Self { hosts: vec![host], ..self.clone() }
    }

    /// Returns a client whose statuses include the size of each copy, when it was last verified, and the
    /// [activity](Client::status_with_activity) of the peers. Go peers ignore this.
    #[must_use]
    pub fn verbose(&self) -> Self {
        Self { is_verbose: true, ..self.clone() }
    }

    /// Sends a request and reads the response as one JSON object.
    async fn object<T: DeserializeOwned>(&self, call: Call) -> Result<T, ClientError> {
        self.send(call).await?.into_object().await
    }

    /// Sends a request whose successful response has no body.
    async fn nothing(&self, call: Call) -> Result<(), ClientError> {
        self.send(call).await.map(drop)
    }

    /// Sends a request and reads the response as a stream of JSON objects, one per line.
    async fn stream<T: DeserializeOwned>(&self, call: Call) -> Result<Lines<T>, ClientError> {
        let answer = self.send(call).await?;
        match answer.status {
            StatusCode::OK | StatusCode::NO_CONTENT => Ok(answer.into_lines()),
            other => Err(answer.fail(AnswerProblem::Status(other))),
        }
    }

    /// Tries the hosts in turn until one answers. Returns an error if the response has an error status.
    async fn send(&self, call: Call) -> Result<Answer, ClientError> {
        self.until_admitted(&call).await?.1
    }

    /// Waits out a tenant's limit on requests. Returns the host that has answered, and its answer.
    async fn until_admitted(&self, call: &Call) -> Result<(&Host, Result<Answer, ClientError>), ClientError> {
        let mut waits = 0..MAX_WAITS;
        loop {
            let (host, response) = self.exchange(call).await?;
            match Answer::read(host, call, response).await {
                Err(ClientError::Server(error))
                    if error.message.starts_with(TOO_MANY_REQUESTS) && waits.next().is_some() =>
                {
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                answer => return Ok((host, answer)),
            }
        }
    }

    /// Returns the first host that answers, and its response, whatever the status.
    async fn exchange(&self, call: &Call) -> Result<(&Host, http::Response<BodyFrames>), ClientError> {
        let mut failure = None;
        for host in &self.hosts {
            match self.connector.send(host, self.request(call)?).await {
                Ok(response) => return Ok((host, response)),
                Err(source) => failure = Some(ClientError::Transport { host: host.clone(), source }),
            }
        }
        // `failure` is always `Some` here, because the builder requires at least one host.
        Err(failure.unwrap_or_else(|| Error::new(0, "no host to connect to".into()).into()))
    }

    fn request(&self, call: &Call) -> Result<http::Request<Bytes>, ClientError> {
        let mut target = format!("{}{}", self.prefix, call.target);
        if self.is_strong && call.method == Method::GET {
            percent::push_query(&mut target, [("consistency", "strong")]);
        }
        if self.is_verbose && call.method == Method::GET {
            percent::push_query(&mut target, [("verbose", "true")]);
        }
        let mut request = http::Request::builder()
            .method(call.method.clone())
            .uri(target)
            // Without `TE: trailers`, an HTTP/1 server omits the trailer that reports an error in a streamed response.
            .header(header::TE, HeaderValue::from_static("trailers"))
            .header(StreamEnd::HEADER, HeaderValue::from_static("line"));
        if let Some(credentials) = &self.credentials {
            request = request.header(header::AUTHORIZATION, credentials.header());
        }
        if call.reports_dropped {
            request = request.header(StoredPin::HEADER, HeaderValue::from_static("true"));
        }
        if let Some(lifetime) = call.lifetime {
            request = request.header(PinEdit::LIFETIME_HEADER, format!("{}s", lifetime.as_secs()));
        }
        if !call.body.is_empty() {
            request = request.header(header::CONTENT_TYPE, HeaderValue::from_static(call.body_type));
        }
        Ok(request.body(call.body.clone())?)
    }
}

impl Answer {
    fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// Reads a response's status and headers. A status of 400 or above is returned as an error.
    async fn read(
        host: &Host,
        call: &Call,
        response: http::Response<BodyFrames>,
    ) -> Result<Self, ClientError> {
        let status = response.status();
        let path = call.target.split('?').next().unwrap_or_default();
        let answer = Self {
            host: host.clone(),
            request: format!("{} {path}", call.method),
            status,
            headers: response.headers().clone(),
            has_end_line: response.headers().contains_key(StreamEnd::HEADER),
            body: response.into_body(),
        };
        if status.as_u16() < 400 { Ok(answer) } else { Err(answer.into_error().await) }
    }

    fn if_ok(self) -> Result<Self, ClientError> {
        if self.status == StatusCode::OK {
            Ok(self)
        } else {
            Err(self.fail(AnswerProblem::Status(self.status)))
        }
    }

    async fn into_object<T: DeserializeOwned>(self) -> Result<T, ClientError> {
        let Self { host, request, body, .. } = self.if_ok()?;
        let bytes = read_whole(body, &host, &request).await?;
        crate::lines::parse(&bytes).map_err(|problem| ClientError::Answer { host, request, problem })
    }

    fn into_lines<T: DeserializeOwned>(self) -> Lines<T> {
        Lines::new(self.body, self.has_end_line, self.host, self.request)
    }

    fn fail(&self, problem: AnswerProblem) -> ClientError {
        ClientError::Answer { host: self.host.clone(), request: self.request.clone(), problem }
    }

    /// Reads the server's error from the body. If the body is not an error object, its text becomes the message.
    async fn into_error(self) -> ClientError {
        let code = i32::from(self.status.as_u16());
        let bytes = match read_whole(self.body, &self.host, &self.request).await {
            Ok(bytes) => bytes,
            Err(error) => return error,
        };
        match json::from_slice::<Error>(&bytes) {
            Ok(error) if error.code != 0 => error.into(),
            Ok(mut error) if !error.message.is_empty() => {
                error.code = code;
                error.into()
            }
            _ => {
                let text = String::from_utf8_lossy(&bytes).trim().to_owned();
                let message = if text.is_empty() {
                    self.status.canonical_reason().unwrap_or("").to_owned()
                } else {
                    text
                };
                Error::new(code, message).into()
            }
        }
    }
}
